package main

import "context"

// measureDelegation compares lookups by plain tokens with those by narrowed tokens at two depths, on
// one cluster.
func measureDelegation(ctx context.Context, l *lab) (*table, error) {
	c, err := l.startCluster(ctx, l.grove, 3)
	if err != nil {
		return nil, err
	}
	rows := []struct{ workload, name string }{
		{"lookup", "plain"}, {"narrowed", "narrowed, at depth 10"}, {"narrowed-deep", "narrowed, at depth 10,000"},
	}
	rates := make([]samples, len(rows))
	for turn := range len(rows) * l.rounds {
		i := (turn + turn/len(rows)) % len(rows) // no workload is always the first
		r, err := l.benchRound(ctx, targetOf(c), load{rows[i].workload, 32})
		if err != nil {
			return nil, err
		}
		rates[i].add(r.Rate)
	}
	t := &table{
		header: []string{"3 nodes, 32 clients", "lookups per second", "ratio to plain"}, caption: l.roundsCaption(),
	}
	for i, row := range rows {
		t.add(row.name, medianWithRange(rates[i]), ratio(rates[i], rates[0]))
	}
	return t, nil
}

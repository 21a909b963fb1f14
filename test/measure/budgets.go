package main

import "context"

// measureBudgets compares requests that spend a budget with those that consume a use, on one cluster.
func measureBudgets(ctx context.Context, l *lab) (*table, error) {
	c, err := l.startCluster(ctx, l.grove, 3)
	if err != nil {
		return nil, err
	}
	var rates [2]samples
	for turn := range 2 * l.rounds {
		i := (turn + turn/2) % 2 // no workload is always the first
		r, err := l.benchRound(ctx, targetOf(c), load{[]string{"use", "budget"}[i], 32})
		if err != nil {
			return nil, err
		}
		rates[i].add(r.Rate)
	}
	t := &table{header: []string{"3 nodes, 32 clients", "`use`", "`budget`", "ratio"}, caption: l.roundsCaption()}
	t.add("lookups per second", medianWithRange(rates[0]), medianWithRange(rates[1]), ratio(rates[1], rates[0]))
	return t, nil
}

package main

import "context"

// measureTransit compares encryptions with reads of secrets, on one cluster.
func measureTransit(ctx context.Context, l *lab) (*table, error) {
	c, err := l.startCluster(ctx, l.grove, 3)
	if err != nil {
		return nil, err
	}
	var rates [2]samples
	for turn := range 2 * l.rounds {
		i := (turn + turn/2) % 2 // no workload is always the first
		workload := []string{"kv-read", "encrypt"}[i]
		err := l.profiled(ctx, targetOf(c), workload, func() error {
			r, err := l.benchRound(ctx, targetOf(c), load{workload, 32})
			rates[i].add(r.Rate)
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	t := &table{header: []string{"3 nodes, 32 clients", "`kv-read`", "`encrypt`", "ratio"}, caption: l.roundsCaption()}
	t.add("requests per second", medianWithRange(rates[0]), medianWithRange(rates[1]), ratio(rates[1], rates[0]))
	return t, nil
}

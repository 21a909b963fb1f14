package main

import (
	"context"
	"fmt"
)

// measureQuotas compares clusters with a global rate limit quota to one without quotas.
func measureQuotas(ctx context.Context, l *lab) (*table, error) {
	t := &table{header: []string{"3 nodes, 32 clients", "no quota, requests a second"}, caption: l.roundsCaption()}
	var targets []target
	for _, grouping := range []string{"", "ip", "token_then_ip"} {
		c, err := l.startCluster(ctx, l.grove, 3)
		if err != nil {
			return nil, err
		}
		if targets = append(targets, targetOf(c)); grouping == "" {
			continue
		}
		write := l.client(ctx, targetOf(c), "quota", "rate-limit", "write", "all", "rate=1000000", "group_by="+grouping)
		if _, err := output(write); err != nil {
			return nil, err
		}
		t.header = append(t.header, fmt.Sprintf("`%s`", grouping))
	}
	for _, workload := range []string{"lookup", "gateway"} {
		r, err := l.alternate(ctx, load{workload, 32}, targets)
		if err != nil {
			return nil, err
		}
		t.add(workload, count(r[0].rate.median()), ratio(r[1].rate, r[0].rate), ratio(r[2].rate, r[0].rate))
	}
	return t, nil
}

package main

import (
	"context"
	"fmt"
	"slices"
)

// measureIdentities measures a cluster that has many entities and groups.
func measureIdentities(ctx context.Context, l *lab) (*table, error) {
	c, err := l.startUserCluster(ctx)
	if err != nil {
		return nil, err
	}
	entities, groups := l.size, l.size/100
	heap, err := c.addIdentities(ctx, entities, groups)
	if err != nil {
		return nil, err
	}
	if err := c.logIn(ctx); err != nil {
		return nil, err
	}
	rate := func(name string, w userWorkload) func() (float64, error) {
		return func() (rate float64, err error) {
			err = l.profiled(ctx, targetOf(c.Cluster), name+"-identities", func() error {
				rate, err = c.rate(ctx, w, l.duration)
				return err
			})
			return rate, err
		}
	}
	failover := func() (float64, error) {
		r, err := l.killLeaderOf(ctx, c.Cluster)
		return r.Failover.LongestGap, err
	}
	t := &table{header: []string{"3 nodes, 32 clients", "measured"}, caption: fmt.Sprintf(
		"The state has %s entities and %s groups, which take %d bytes of heap for each entity. "+
			"The figures are medians of %d rounds of %v.",
		count(entities), count(groups), heap/uint64(entities), l.rounds, l.duration)}
	for _, row := range []struct {
		name    string
		measure func() (float64, error)
	}{
		{"lookups per second", rate("lookup", lookUpSelf)},
		{"checks of the own folder per second", rate("check", checkFolder)},
		{"AppRole logins per second", rate("login", logInWithSecretID)},
		{"write gap of a failover in ms", failover},
	} {
		var results samples
		for range l.rounds {
			value, err := row.measure()
			if err != nil {
				return nil, fmt.Errorf("%s: %w", row.name, err)
			}
			results.add(value)
		}
		t.add(row.name, medianWithRange(results))
	}
	return t, nil
}

func medianWithRange(s samples) string {
	return fmt.Sprintf("%s (%s–%s)", count(s.median()), count(slices.Min(s)), count(slices.Max(s)))
}

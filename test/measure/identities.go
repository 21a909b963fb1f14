package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// measureIdentities compares a cluster that has many entities and groups with one of a build
// without identities.
func measureIdentities(ctx context.Context, l *lab) (*table, error) {
	if l.previous == "" {
		return nil, errors.Join(errNoBinary, errors.New("-previous must name a release without identities"))
	}
	without, err := l.startUserCluster(ctx, l.previous, "+")
	if err != nil {
		return nil, err
	}
	with, err := l.startUserCluster(ctx, l.grove, "{{identity.entity.name}}")
	if err != nil {
		return nil, err
	}
	entities, groups := l.size, l.size/100
	heap, err := with.addIdentities(ctx, entities, groups)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(without.logIn(ctx), with.logIn(ctx)); err != nil {
		return nil, err
	}
	rate := func(name string, w userWorkload) func(*userCluster) (float64, error) {
		return func(c *userCluster) (rate float64, err error) {
			err = l.profiled(ctx, targetOf(c.Cluster), fmt.Sprintf("%s-identities-%t", name, c == with), func() error {
				rate, err = c.rate(ctx, w, l.duration)
				return err
			})
			return rate, err
		}
	}
	failover := func(c *userCluster) (float64, error) {
		r, err := l.killLeaderOf(ctx, c.Cluster)
		return r.Failover.LongestGap, err
	}
	t := &table{header: []string{"", "without identities", "with identities", "ratio"}, caption: fmt.Sprintf(
		"The state has %s entities and %s groups, which take %d bytes of heap for each entity. %s",
		count(entities), count(groups), heap/uint64(entities), l.roundsCaption())}
	for _, row := range []struct {
		name    string
		measure func(*userCluster) (float64, error)
	}{
		{"lookups per second", rate("lookup", lookUpSelf)},
		{"checks of the own folder per second", rate("check", checkFolder)},
		{"AppRole logins per second", rate("login", logInWithSecretID)},
		{"write gap of a failover in ms", failover},
	} {
		var results [2]samples
		for turn := range 2 * l.rounds {
			i := (turn + turn/2) % 2 // no cluster is always the first
			value, err := row.measure([]*userCluster{without, with}[i])
			if err != nil {
				return nil, fmt.Errorf("%s: %w", row.name, err)
			}
			results[i].add(value)
		}
		t.add(row.name, medianWithRange(results[0]), medianWithRange(results[1]), ratio(results[1], results[0]))
	}
	return t, nil
}

func medianWithRange(s samples) string {
	return fmt.Sprintf("%s (%s–%s)", count(s.median()), count(slices.Min(s)), count(slices.Max(s)))
}

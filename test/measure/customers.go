package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/tokengrove/grove/test/grovetest"
)

const keysPerCustomer = 10

// measureCustomers imports the keys of many customers. It compares their checks with those of keys that
// have a budget each, and then times the lists.
func measureCustomers(ctx context.Context, l *lab) (*table, error) {
	c, err := l.startCluster(ctx, l.grove, 3)
	if err != nil {
		return nil, err
	}
	const plenty = 1_000_000_000
	if err := errors.Join(
		writeAsRoot(ctx, c, "sys/grove/plans/pro", map[string]any{"requests": plenty, "rate": plenty, "rate_interval": "1h"}),
		writeKeyRole(ctx, c, "customers", map[string]any{"key_plan": "pro"}),
		writeKeyRole(ctx, c, "keys", map[string]any{"token_budget_requests": plenty}),
	); err != nil {
		return nil, err
	}
	if _, err := l.importKeys(ctx, c, "customers", keysPerCustomer); err != nil {
		return nil, err
	}
	single, err := createKeyUsers(ctx, c, false)
	if err != nil {
		return nil, err
	}
	var rates [2]samples
	for turn := range 2 * l.rounds {
		i := (turn + turn/2) % 2 // no kind is always the first
		rate, err := []*userCluster{single, l.importedUsers(c)}[i].rate(ctx, checkFolder, l.duration)
		if err != nil {
			return nil, err
		}
		rates[i].add(rate)
	}
	t := &table{
		header:  []string{fmt.Sprintf("3 nodes, %s customers", count(l.size/keysPerCustomer)), "measured"},
		caption: l.roundsCaption(),
	}
	t.add("checks per second with a budget for each key", medianWithRange(rates[0]))
	t.add("checks per second with the budget of a customer", medianWithRange(rates[1]))
	t.add("ratio", ratio(rates[1], rates[0]))
	return t, l.timeCustomerLists(ctx, c, t)
}

// timeCustomerLists exhausts the customers that have sent requests, and adds the times of commands to t.
func (l *lab) timeCustomerLists(ctx context.Context, c *grovetest.Cluster, t *table) error {
	if err := writeAsRoot(ctx, c, "sys/grove/plans/pro", map[string]any{"requests": 1}); err != nil {
		return err
	}
	for _, args := range [][2]string{{"list", "-exhausted"}, {"list", "-sort=-used_percent"}, {"usage", "-csv"}} {
		var times samples
		for range l.rounds {
			ms, err := timed(func() error {
				_, err := output(l.client(ctx, targetOf(c), "customer", args[0], args[1]))
				return err
			})
			if err != nil {
				return err
			}
			times.add(ms)
		}
		t.add(fmt.Sprintf("`grove customer %s %s`", args[0], args[1]), millis(times.median()))
	}
	return nil
}

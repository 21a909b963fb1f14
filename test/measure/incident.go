package main

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strconv"

	"github.com/tokengrove/grove/test/grovetest"
)

// measureIncident fills one node, of whose tokens a tenth descend from a stolen one, and times the steps of
// an incident.
func measureIncident(ctx context.Context, l *lab) (*table, error) {
	c, err := l.startCluster(ctx, l.grove, 1)
	if err != nil {
		return nil, err
	}
	stolen, err := l.fillWithTheft(ctx, c)
	if err != nil {
		return nil, err
	}
	t := &table{
		header:  []string{fmt.Sprintf("%s of %s tokens", count(l.size/10), count(l.size)), "request", "longest lookup of another client"},
		caption: fmt.Sprintf("The ending is one request; the other rows are medians of %d.", l.rounds),
	}
	for _, step := range []struct {
		name, path string
		rounds     int
	}{
		{"show", "sys/grove/descendants", l.rounds},
		{"contain", "sys/grove/incidents/bench", l.rounds},
		{"end", "sys/grove/incidents/bench/end", 1},
	} {
		var times, lookups samples
		for range step.rounds {
			ms, lookup, err := timeBesideLookups(ctx, c, step.path, map[string]string{"token": stolen})
			if err != nil {
				return nil, err
			}
			times.add(ms)
			lookups.add(lookup)
		}
		t.add(step.name, millis(times.median()), millis(lookups.median()))
	}
	return t, nil
}

// fillWithTheft returns the token that has made a tenth of the others.
func (l *lab) fillWithTheft(ctx context.Context, c *grovetest.Cluster) (stolen string, err error) {
	if err := fillByRestore(ctx, c, l.size-l.size/10); err != nil {
		return "", err
	}
	r, err := c.Nodes[0].Call(ctx, http.MethodPost, "auth/token/create-orphan", c.Root, nil)
	if r.Status != http.StatusOK {
		return "", fmt.Errorf("creating a token: %s (%v)", r.Raw, err)
	}
	thief := targetOf(c)
	thief.token = r.Text("auth", "client_token")
	_, err = l.bench(ctx, thief, "fill", "-clients=256", "-count="+strconv.Itoa(l.size/10))
	return thief.token, err
}

// timeBesideLookups returns the milliseconds of a POST, and of the longest lookup meanwhile.
func timeBesideLookups(ctx context.Context, c *grovetest.Cluster, path string, body map[string]string) (ms, longest float64, _ error) {
	call := func(path string, body map[string]string) (float64, error) {
		return timed(func() error {
			if r, err := c.Nodes[0].Call(ctx, http.MethodPost, path, c.Root, body); r.Status != http.StatusOK {
				return fmt.Errorf("%s: %s (%v)", path, r.Raw, err)
			}
			return nil
		})
	}
	done := make(chan error, 1)
	go func() {
		var err error
		ms, err = call(path, body)
		done <- err
	}()
	for {
		lookup, err := call("auth/token/lookup-self", map[string]string{})
		if longest = max(longest, lookup); err != nil || len(done) > 0 {
			err = cmp.Or(<-done, err)
			return ms, longest, err
		}
	}
}

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/tokengrove/grove/test/grovetest"
)

const busyLoops = 4

// measureElections runs a cluster beside busy loops, and counts its elections. The cluster alternates
// between a steady load and idle periods, in which it quiesces.
func measureElections(ctx context.Context, l *lab) (*table, error) {
	c, err := l.startCluster(ctx, l.grove, 3)
	if err != nil {
		return nil, err
	}
	for range busyLoops {
		if _, err := l.startProcess("sh", "-c", "while :; do :; done"); err != nil {
			return nil, err
		}
	}
	const periods = 10
	period := 30 * l.duration
	first, err := termOf(ctx, c)
	if err != nil {
		return nil, err
	}
	var writes int64
	for range periods {
		r, err := l.bench(ctx, targetOf(c), "create", "-clients=4", "-rate=100", "-warmup=0",
			"-duration="+period.String())
		if err != nil {
			return nil, err
		}
		writes += r.Count
		if err := sleep(ctx, period); err != nil {
			return nil, err
		}
	}
	last, err := termOf(ctx, c)
	t := &table{header: []string{"elections", "acknowledged writes"}, caption: fmt.Sprintf(
		"Three nodes ran for %v beside %d busy loops, with writes in every other period of %v.",
		2*periods*period, busyLoops, period)}
	t.add(count(last-first), count(writes))
	return t, err
}

// termOf returns the highest Raft term of the nodes.
func termOf(ctx context.Context, c *grovetest.Cluster) (term float64, err error) {
	r, err := c.Nodes[0].Call(ctx, http.MethodGet, "sys/storage/raft/autopilot/state", c.Root, nil)
	var state struct {
		Data struct {
			Servers map[string]struct {
				Term float64 `json:"last_term"`
			}
		}
	}
	if err == nil {
		err = json.Unmarshal([]byte(r.Raw), &state)
	}
	for _, s := range state.Data.Servers {
		term = max(term, s.Term)
	}
	if term == 0 {
		return 0, fmt.Errorf("the state of the autopilot has no term: %s (%v)", r.Raw, err)
	}
	return term, nil
}

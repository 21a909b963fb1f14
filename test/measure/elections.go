package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync"

	"github.com/tokengrove/grove/test/grovetest"
)

const busyLoops = 4

// measureElections runs both builds at the same time beside busy loops, and counts their elections.
// Each cluster alternates between a steady load and idle periods, in which it quiesces.
func measureElections(ctx context.Context, l *lab) (*table, error) {
	if l.previous == "" {
		return nil, errNoBinary
	}
	builds, err := l.startBuilds(ctx)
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
	t := &table{
		header:  []string{"3 nodes", "elections", "acknowledged writes"},
		rows:    make([][]string, len(builds)),
		caption: fmt.Sprintf("Both clusters ran for %v beside %d busy loops, with writes in every other period of %v.", 2*periods*period, busyLoops, period),
	}
	errs := make([]error, len(builds))
	var running sync.WaitGroup
	for i, b := range builds {
		running.Go(func() {
			first, err := termOf(ctx, b.cluster)
			var writes int64
			for n := 0; n < periods && err == nil; n++ {
				var r result
				r, err = l.bench(ctx, targetOf(b.cluster), "create", "-clients=4", "-rate=100", "-warmup=0", "-duration="+period.String())
				writes += r.Count
				err = errors.Join(err, sleep(ctx, period))
			}
			last, lastErr := termOf(ctx, b.cluster)
			t.rows[i], errs[i] = []string{b.name, count(last - first), count(writes)}, errors.Join(err, lastErr)
		})
	}
	running.Wait()
	return t, errors.Join(errs...)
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

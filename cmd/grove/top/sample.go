package top

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"time"

	"github.com/tokengrove/grove/cmd/grove/client"
)

const (
	// requestTimeout keeps the display current while a cluster without a quorum delays reads.
	requestTimeout = 3 * time.Second
	historyLength  = 240 // rates kept per counter
)

// stats is the response of sys/grove/stats.
type stats struct {
	NodeID                       string `json:"node_id"`
	Time                         time.Time
	Index, Tokens, Leases, Locks uint64
	Revocations                  struct{ Pending, Retrying, Parked uint64 }
	Counters                     map[string]uint64
	Quorum                       *quorum // nil while the node has a leader
}

// quorum describes the members that a node without a leader reaches.
type quorum struct {
	Voters, Needed, Answering int
	Silent                    []silentNode
}

type silentNode struct {
	ID      string `json:"node_id"`
	Address string
}

// health is the autopilot's state.
type health struct {
	Servers map[string]struct {
		Status, Address, Version string
		Healthy                  bool
		Cause                    string `json:"unhealthy_cause"`
		LastContact              string `json:"last_contact"`
		LastIndex                uint64 `json:"last_index"`
	}
}

// result is the outcome of one request.
type result[T any] struct {
	value  T
	fields map[string]any // the same data, for JSON and YAML
	err    error
}

func (r *result[T]) read(ctx context.Context, c *client.Client, path string, query url.Values) {
	var a *client.Response
	if a, r.err = c.Call(ctx, http.MethodGet, path, query, nil); r.err == nil {
		r.fields, r.err = a.Data(), a.DecodeData(&r.value)
	}
}

// sample is the state of the cluster at one time. Its parts fail separately: without a quorum, a
// node still reports its stats.
type sample struct {
	stats  result[stats]
	health result[health]
	recent result[struct{ Events []json.RawMessage }]
}

// readSample asks for the most recent events instead of following their stream, because a busy
// cluster has far more events than a screen can show.
func readSample(ctx context.Context, c *client.Client, filter string, events int) (s sample) {
	query := url.Values{"follow": {"false"}, "last": {strconv.Itoa(events)}, "filter": {filter}}
	var wg sync.WaitGroup
	wg.Go(func() { s.stats.read(ctx, c, "sys/grove/stats", nil) })
	wg.Go(func() { s.health.read(ctx, c, "sys/storage/raft/autopilot/state", nil) })
	wg.Go(func() { s.recent.read(ctx, c, "sys/grove/events", query) })
	wg.Wait()
	return s
}

// dashboard holds the last sample and the rates of its counters.
type dashboard struct {
	last sample
	// previous has the last stats of each node, because a load balancer may switch between nodes.
	previous map[string]stats
	rates    map[string][]float64 // per second, oldest first
}

func newDashboard() *dashboard {
	return &dashboard{previous: map[string]stats{}, rates: map[string][]float64{}}
}

func (d *dashboard) add(s sample) {
	d.last = s
	if s.stats.err != nil {
		return
	}
	now := s.stats.value
	before, known := d.previous[now.NodeID]
	d.previous[now.NodeID] = now
	if !known || !now.Time.After(before.Time) {
		return
	}
	for name, n := range now.Counters {
		increase := n - min(n, before.Counters[name]) // a restart resets the counters
		rates := append(d.rates[name], float64(increase)/now.Time.Sub(before.Time).Seconds())
		d.rates[name] = rates[max(0, len(rates)-historyLength):]
	}
}

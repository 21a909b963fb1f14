package clusterapi

import (
	"context"
	"sync"
	"time"

	"github.com/tokengrove/grove/fsm"
)

// Prober finds out which members answer.
type Prober interface {
	// SilentServers returns the other members that do not answer this node before ctx ends.
	SilentServers(ctx context.Context) []fsm.Server
}

const (
	// probeTimeout lets the statistics arrive within the three seconds that `grove top` waits, even
	// after a failed read barrier.
	probeTimeout = 700 * time.Millisecond
	// probeLifetime is the time for which all requests share the result of one probe.
	probeLifetime = 2 * time.Second
)

// quorum explains why a node has no leader.
type quorum struct {
	Voters    int          `json:"voters"`
	Needed    int          `json:"needed"`
	Answering int          `json:"answering"`
	Silent    []silentNode `json:"silent"`
}

type silentNode struct {
	ID      string `json:"node_id"`
	Address string `json:"address"`
	Voter   bool   `json:"voter"`
}

// quorumProbe caches the result of asking the other members.
type quorumProbe struct {
	mu     sync.Mutex // held during a probe
	ended  time.Time
	silent []fsm.Server
}

// addQuorum names the silent members in the statistics of a node without a leader.
func (a *API) addQuorum(data map[string]any) {
	st := a.Cluster.Status()
	if st.Leader.ID != "" || a.Prober == nil {
		return
	}
	q := quorum{Silent: []silentNode{}}
	for _, s := range st.Servers {
		if s.Voter {
			q.Voters++
		}
	}
	q.Needed, q.Answering = q.Voters/2+1, q.Voters
	for _, s := range a.probe.get(a.Prober) {
		if q.Silent = append(q.Silent, silentNode{s.ID, s.Address, s.Voter}); s.Voter {
			q.Answering--
		}
	}
	data["quorum"] = q
}

// get does not use the context of a request, whose end would make all members seem silent to others.
func (p *quorumProbe) get(prober Prober) []fsm.Server {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.ended) > probeLifetime {
		ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
		defer cancel()
		p.silent = prober.SilentServers(ctx)
		p.ended = time.Now()
	}
	return p.silent
}

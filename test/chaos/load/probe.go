package load

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/test/chaos/history"
)

const (
	// toleranceEvery is the number of rounds of probes from one read of the failure tolerance to the next.
	toleranceEvery = 8
	// readEvery is the same for a read without a write, which shows the service of a node while all disks are full.
	readEvery = 4
)

// probeNode observes a node until ctx ends, except in idle phases.
func (l *Load) probeNode(ctx context.Context, node int) {
	var running sync.WaitGroup
	defer running.Wait()
	start := func(kind history.ProbeKind, requests ...request) {
		running.Go(func() { l.probe(kind, node, requests) })
	}
	read := request{method: "GET", path: "sys/policies/acl/chaos"}
	for round := 0; ctx.Err() == nil; round++ {
		if l.idle.Load() {
			l.awaitActivity()
		}
		start(history.ServiceProbe, post("cubbyhole/probe", map[string]any{"node": node, "round": round}), read)
		if round%readEvery == 0 {
			start(history.ReadProbe, read)
		}
		start(history.HealthProbe, request{method: "GET", path: "sys/health"})
		if l.cfg.Nodes[node].LocalURL != "" {
			start(history.LocalHealthProbe, request{method: "GET", path: "sys/health", local: true})
		}
		if round%toleranceEvery == node {
			start(history.ToleranceProbe, request{method: "GET", path: "sys/storage/raft/autopilot/state"})
		}
		task.Sleep(ctx, history.ProbeInterval)
	}
}

// probe sends requests with the root token until one fails, and records them as one probe.
func (l *Load) probe(kind history.ProbeKind, node int, requests []request) {
	p := history.Probe{Kind: kind, Node: node, Invoke: l.cfg.Clock.Now()}
	for _, a := range requests {
		a.token = l.cfg.Root
		r := l.transport.send(context.Background(), node, a)
		if r.outcome != history.Applied {
			p.Failure = fmt.Sprintf("%s: %d %s%s", a.path, r.answer.Status, r.answer.Error, r.body.UnhealthyCause)
			break
		}
		p.Tolerance = r.body.Data.FailureTolerance
		p.Term = r.body.Data.Servers[r.body.Data.Leader].LastTerm
		for i, n := range l.cfg.Nodes {
			if slices.Contains(r.body.Data.Voters, n.Name) {
				p.Voters = append(p.Voters, i)
			}
		}
	}
	p.Return = l.cfg.Clock.Now()
	l.cfg.Writer.Probe(p)
}

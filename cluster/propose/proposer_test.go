package propose

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
)

// TestOverload: the queue is bounded, and a refused command is reported as not applied.
func TestOverload(t *testing.T) {
	t.Parallel()
	cfg := ForwarderConfig{Tasks: task.NewGroup(), Raft: localraft.New(localraft.Config{Multiplier: 1})}
	// Run is not called, so the queue is never drained.
	e := &Forwarder{cfg: cfg, queue: make(chan *proposal, 1), session: newTestSession(t)}
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	var refused *fsm.Error
	if _, err := e.Propose(ctx, &fsm.Tick{}); !errors.As(err, &refused) || refused.Code != fsm.Unavailable {
		t.Errorf("a caller that left before anything was sent: %v, want Unavailable", err)
	}
	if _, err := e.Propose(ctx, &fsm.Tick{}); !errors.As(err, &refused) || !strings.Contains(refused.Message, "overloaded") {
		t.Errorf("a full queue: %v", err)
	}
	e.queue = make(chan *proposal, 10)
	e.queuedBytes.Store(queueBytes)
	if _, err := e.Propose(ctx, &fsm.Tick{}); !errors.As(err, &refused) || !strings.Contains(refused.Message, "overloaded") {
		t.Errorf("too many bytes: %v", err)
	}
	if _, err := e.Propose(ctx, &fsm.RevokePrefix{Prefix: strings.Repeat("x", maxCommand)}); !errors.As(err, &refused) || refused.Code != fsm.Invalid {
		t.Errorf("a command over the limit: %v", err)
	}
}

// TestStuckTransferIsDetected: only uninterrupted refusals for more than two election timeouts stop
// the node.
func TestStuckTransferIsDetected(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	type step struct {
		after   time.Duration
		refused bool
	}
	for name, c := range map[string]struct {
		steps []step
		stops bool
	}{
		"two election time-outs": {[]step{{0, true}, {300 * ms, true}, {300 * ms, true}, {100 * ms, true}}, false},
		"longer":                 {[]step{{0, true}, {300 * ms, true}, {300 * ms, true}, {300 * ms, true}}, true},
		"an entry between":       {[]step{{0, true}, {300 * ms, true}, {0, false}, {300 * ms, true}, {300 * ms, true}}, false},
		"another term":           {[]step{{0, true}, {time.Hour, true}, {300 * ms, true}}, false},
	} {
		t.Run(name, func(t *testing.T) {
			n := NewProposer(ProposerConfig{
				Raft:    localraft.New(localraft.Config{Multiplier: 1}),
				Replica: replica.New(replica.Config{Logger: hclog.NewNullLogger()}),
			})
			now := time.Now()
			for _, s := range c.steps {
				now = now.Add(s.after)
				n.detectStuckTransfer(s.refused, now)
			}
			if stopped := n.cfg.Replica.Err() != nil; stopped != c.stops {
				t.Errorf("stopped: %t, want %t", stopped, c.stops)
			}
		})
	}
}

package propose

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cluster/localraft"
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

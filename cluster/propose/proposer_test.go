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

func TestEachCommandOfProposeAllHasItsOwnOutcome(t *testing.T) {
	t.Parallel()
	cfg := ForwarderConfig{Tasks: task.NewGroup(), Raft: localraft.New(localraft.Config{Multiplier: 1000})}
	f := &Forwarder{cfg: cfg, queue: make(chan *proposal, 3), session: newTestSession(t)}
	ctx, cancel := context.WithCancel(context.Background())
	go func() { // sends two commands, and answers the second
		defer cancel()
		sent, _ := f.session.prepareBatch([]*proposal{<-f.queue, <-f.queue}, fsm.SessionID{})
		f.session.finish(sent[1], proposalResult{result: fsm.Result{Index: 7}})
	}()
	results, errs := f.ProposeAll(ctx, []fsm.Command{&fsm.Tick{}, &fsm.Tick{}, &fsm.Tick{}})
	if errs[1] != nil || results[1].Index != 7 {
		t.Errorf("the answered command: got the index %d and %v, want 7", results[1].Index, errs[1])
	}
	for i, want := range map[int]fsm.Code{0: fsm.OutcomeUnknown, 2: fsm.Unavailable} {
		if e, ok := errors.AsType[*fsm.Error](errs[i]); !ok || e.Code != want {
			t.Errorf("command %d: got %v, want the code %v", i, errs[i], want)
		}
	}
}

package replica

import (
	"context"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/snapshot/derived"
)

// VerifyInvariants checks the invariants of the state machine, and holds the lock only for bounded steps. It
// needs the memory of a second state. If ctx ends first, it returns ctx's error.
func (r *Replica) VerifyInvariants(ctx context.Context) error {
	if err := r.verifyCopy(ctx); err != nil {
		return err
	}
	if err := verifyInSteps(ctx, r, (*fsm.Machine).CheckTokenIndexes); err != nil {
		return err
	}
	return verifyInSteps(ctx, r, func(m *fsm.Machine, from int) (int, error) { return m.Identities().CheckIndexes(from) })
}

// verifyInSteps runs a check of the running machine, and releases the lock between its steps.
func verifyInSteps[T comparable](ctx context.Context, r *Replica, step func(*fsm.Machine, T) (T, error)) (err error) {
	var from, end T
	for ctx.Err() == nil {
		r.View(func(m *fsm.Machine) { from, err = step(m, from) })
		if from == end {
			return err
		}
	}
	return ctx.Err()
}

// verifyCopy restores the state into a second machine, which checks its invariants. That machine derives
// its indexes and counts anew, so a comparison finds those of the replica that have drifted.
func (r *Replica) verifyCopy(ctx context.Context) error {
	if err := r.Err(); err != nil {
		return err
	}
	r.mu.Lock()
	running := derived.Capture(r.visibleMachine())
	r.mu.Unlock()

	restorer := fsm.NewRestorer()
	err := running.Frozen.Encoded(func(kind fsm.RowKind, body []byte) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		return restorer.Add(kind, body)
	})
	if err != nil {
		return err
	}
	restored, err := restorer.Finish()
	if err != nil {
		return err
	}
	return running.Compare(restored)
}

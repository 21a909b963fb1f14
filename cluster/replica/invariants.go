package replica

import (
	"context"
	"fmt"
	"maps"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/forest"
)

// VerifyInvariants checks the invariants of the state machine, and holds the lock only for bounded steps. It
// needs the memory of a second state. If ctx ends first, it returns ctx's error.
func (r *Replica) VerifyInvariants(ctx context.Context) error {
	if err := r.verifyCopy(ctx); err != nil {
		return err
	}
	var err error
	for from := forest.Ref(0); ctx.Err() == nil; {
		r.View(func(m *fsm.Machine) { from, err = m.CheckTokenIndexes(from) })
		if from == 0 {
			return err
		}
	}
	return ctx.Err()
}

// verifyCopy restores the state into a second machine, which checks its invariants. That machine
// counts its memory anew, and verifyCopy compares the result with the replica's memory counters to
// find those that have drifted.
func (r *Replica) verifyCopy(ctx context.Context) error {
	if err := r.Err(); err != nil {
		return err
	}
	r.mu.Lock()
	frozen := r.visibleMachine().Freeze()
	counted := r.visibleMachine().MemoryByArea()
	r.mu.Unlock()

	restorer := fsm.NewRestorer()
	err := frozen.Encoded(func(kind fsm.RowKind, body []byte) error {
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
	if recounted := restored.MemoryByArea(); !maps.Equal(counted, recounted) {
		return fmt.Errorf("the memory counters are %v, but the state adds up to %v", counted, recounted)
	}
	return nil
}

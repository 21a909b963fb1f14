package undo

import (
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/token"
)

// rehearsal is the Cluster of a dry run. It applies the steps to the private machine, so that a dry run
// meets the same quotas and budgets as the undo.
type rehearsal struct {
	machine *core.Machine
	now     token.Instant
}

func (rehearsal) CatchUp() error { return nil }

func (r rehearsal) Propose(c core.Command) (core.Result, error) {
	kind, body, err := r.machine.Registry.EncodeCommand(c)
	if err != nil {
		return core.Result{}, err
	}
	entry := core.Entry{At: r.now, Groups: []core.Group{{Items: []core.Item{{Kind: kind, Body: body}}}}}
	results, err := r.machine.Apply(r.machine.Index()+1, core.AppendEntry(nil, entry))
	if err != nil {
		return core.Result{}, err
	}
	return results[0], nil
}

// Pause removes dead tokens and deleted namespaces, and finishes the revocations of leases, as the leader would.
func (r rehearsal) Pause() error {
	restore.RemoveDeadTokens(r.machine)
	for r.machine.Namespaces.ReclaimPending() {
		r.machine.Namespaces.Reclaim()
	}
	var due []leases.FinishRevocation
	leases.Of(r.machine).Table.Due(r.machine.Now(r.now), func(l *lease.Lease) bool {
		due = append(due, leases.FinishRevocation{ID: l.ID, Turn: l.Revocation.Turn})
		return true
	})
	for i := range due {
		if _, err := r.Propose(&due[i]); err != nil {
			return err
		}
	}
	return nil
}

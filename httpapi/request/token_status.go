package request

import (
	"net/http"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
)

// UseRecorder is implemented by a Store that replicates the last use of tokens.
type UseRecorder interface {
	// RecordUse collects a use in memory. It must not be called inside Store.View.
	RecordUse(h token.Hash, at token.Instant)
}

// InspectedToken is a live token with its locks and its last use.
type InspectedToken struct {
	Record token.Record
	Status fsm.TokenStatus
	// BatchParent is the accessor of the parent of a batch token.
	BatchParent token.Accessor
	alive       bool
}

// InspectToken looks up a service or batch token by its ID, or by its accessor if id is empty. It
// returns nil if the token is not alive on the local replica.
func (rq *Context) InspectToken(id token.ID, accessor token.Accessor) (*InspectedToken, error) {
	batch, err := rq.Node.openBatch(id)
	if err != nil {
		return nil, err
	}
	t, now := new(InspectedToken), rq.State.Now
	if id != "" {
		t.Record.Hash = rq.Hash(id)
	}
	rq.Node.Store.View(func(m *fsm.Machine) {
		switch {
		case batch != nil:
			t.Record, t.alive = m.BatchRecord(batch, t.Record.Hash), m.BatchAlive(batch, now)
			t.BatchParent = batch.Parent
		case id != "":
			t.Record, t.alive = m.Lookup(t.Record.Hash, now)
		default:
			t.Record, t.alive = m.LookupAccessor(accessor, now)
		}
		t.Status = statusOf(m, t.Record.Hash, batch, now)
	})
	if t.alive {
		rq.LimitToKey(&t.Record, id, &t.Status)
		return t, nil
	}
	if adopted, err := rq.adoptUnknown(id); !adopted {
		return nil, err
	}
	return rq.InspectToken(id, "")
}

// Admit refuses a token that is locked or whose entity is not active, and records the use of any
// other. Authorize calls it for the caller. A handler calls it if it authenticates a token itself.
func (rq *Context) Admit(rec *token.Record, status *fsm.TokenStatus) error {
	if status.Locked() {
		return apierror.New(http.StatusForbidden, "permission denied: "+status.Explain())
	}
	if rec.Type != token.Batch && rq.State.Now.Sub(status.LastUsed) >= fsm.UseResolution {
		if uses, ok := rq.Node.Store.(UseRecorder); ok {
			uses.RecordUse(rec.Hash, rq.State.Now)
		}
	}
	return nil
}

// statusOf returns the status of batch, or of the service token h if batch is nil.
func statusOf(m *fsm.Machine, h token.Hash, batch *fsm.BatchToken, now token.Instant) fsm.TokenStatus {
	if batch != nil {
		return m.Tokens().BatchStatus(batch, now)
	}
	return m.Tokens().Status(h, now)
}

// Exempts reports whether a token may request op in spite of its status. Only locks have
// exemptions. rt may be nil.
func (rt *Route) Exempts(op acl.Operation, status *fsm.TokenStatus) bool {
	return rt.IgnoresLocks(op) && status.Entity == identity.Active
}

// IgnoresLocks reports whether a locked token may request op. rt may be nil.
func (rt *Route) IgnoresLocks(op acl.Operation) bool { return rt != nil && rt.Ops[op].IgnoresLocks }

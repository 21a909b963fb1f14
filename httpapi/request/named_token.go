package request

import (
	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
)

// Subject describes the live token of any namespace whose value or accessor a text is, for an audit record.
// It returns nil for any other text, and for the caller.
func (ts Tokens) Subject(text string) (s *audit.Subject) {
	rq := ts.rq
	id, accessor := token.ID(text), token.Accessor(text)
	if text == "" || id == rq.Input.Token || accessor == rq.Caller.Accessor {
		return nil
	}
	batch, _ := rq.Node.openBatch(id) // a text that cannot be opened names no token
	hash := rq.KeyResolver().TokenHash(id)
	var rec token.Record
	rq.Scope().View(func(v fsm.ScopeView) {
		all := fsm.AcrossNamespaces(v)
		var parent token.Accessor
		var byValue, byAccessor bool
		if batch != nil {
			rec, parent, byValue = all.BatchRecord(batch, hash), batch.Parent, true
		} else if rec, byValue = all.LookupBelow(fsm.Target{Token: hash}, rq.State.Now); !byValue {
			rec, byAccessor = all.LookupBelow(fsm.Target{Accessor: accessor}, rq.State.Now)
		}
		if byValue || byAccessor {
			s = &audit.Subject{ByAccessor: byAccessor, Origin: v.Tokens().Shorten(all.Tokens().TrailOf(&rec, parent))}
		}
	})
	if s == nil {
		return nil
	}
	s.EntityID, s.Origin = rec.Login.Entity, s.Origin.InRealTime(rq.Clock().Calendar())
	if home := rq.State.Namespaces.Get(namespace.Of(rec.Path)); home != nil {
		rq.Inside(home, func() {
			owner := rq.Scope().Owner(rec.Login.Owner()).Brief()
			s.Groups, s.GroupsOmitted = owner.Groups, owner.GroupsOmitted
		})
	}
	return s
}

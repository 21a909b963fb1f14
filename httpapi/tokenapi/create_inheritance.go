package tokenapi

import (
	"cmp"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

var errUnknownIdentity = apierror.BadRequest(
	"the token has too many ancestors from an earlier release to tell which metadata an orphan inherits from it")

// inherit records what the token inherits from its creator; see request.Profile. If the inherited
// values cannot be stored, the profile of a child is derived from its parent at each use. An orphan
// has no parent, so it is refused if its metadata contradicts its creator's.
func (d *tokenDraft) inherit() error {
	rq, rec := d.rq, &d.rec
	if d.role != nil {
		return nil
	}
	storable := rq.Node.SupportsVersion(fsm.InheritanceVersion)
	if rq.Auth.Decision.Sudo {
		rec.Settled = storable && !rec.Orphan()
		return nil
	}
	creator, known := rq.Node.ServiceProfile(&rq.Caller)
	creator, withheld := d.withholdCustomer(creator)
	overridden, inherited := creator.Overrides(rec.Meta), creator.Bequest(rec)
	switch {
	case rec.Orphan() && !known:
		return errUnknownIdentity
	case rec.Orphan() && !storable && len(overridden) > 0:
		return apierror.BadRequest("field meta: an orphan with another value for its creator's key %.64q needs sudo, "+
			"a role or cluster version %d: "+
			"finish the upgrade of all servers first", overridden[0], fsm.InheritanceVersion)
	case len(overridden) > 0:
		rq.Warn("gateways, introspection and identity tokens show the creator's metadata instead of the key %.64q: "+
			"another value needs sudo or a token role", overridden[0])
	}
	if !storable || !known {
		return nil
	}
	// A batch child must stay small, so it stores no inherited values and depends on its parent. The
	// exception is a withheld customer, which the parent's profile would not hide.
	isBatchChild := rec.Type == token.Batch && !rec.Orphan()
	if inherited != nil && isBatchChild && !withheld {
		return nil
	}
	rec.Settled = !rec.Orphan()
	rec.Inherited = inherited
	return checkInheritedSize(rec, creator)
}

// checkInheritedSize keeps metadata from growing with each generation.
func checkInheritedSize(rec *token.Record, creator request.Profile) error {
	size, grows := 0, false
	for key, value := range rec.Meta {
		if _, ok := creator.Meta[key]; !ok {
			size += len(key) + len(value)
			grows = true
		}
	}
	for key, value := range creator.Meta {
		size += len(key) + len(value)
	}
	if grows && size > request.MaxMetaBytes {
		return apierror.BadRequest("field meta: at most %d bytes are allowed, "+
			"including the metadata that the token inherits from its creator", request.MaxMetaBytes)
	}
	return nil
}

// settleChildren stores what the children of a token inherit, before revoke-orphan separates them
// from it. Only children from before fsm.InheritanceVersion need that.
func settleChildren(rq *request.Context, hash token.Hash) error {
	parent, alive := rq.Tokens().Find(fsm.Target{Token: hash})
	switch {
	case alive && rq.Scope().HasSudo(&parent, createPath):
		return nil
	case !rq.State.BarrierPassed:
		return apierror.ErrStale // the replica may lack the token or its children
	case !alive:
		return nil
	}
	identity, known := rq.Node.ServiceProfile(&parent)
	inherited := token.Inherited(identity)
	for after := (token.Hash{}); ; {
		var children []forest.TokenCopy
		rq.Scope().View(func(v fsm.ScopeView) {
			children, after = v.Tokens().UnsettledChildren(hash, after, &inherited)
		})
		if len(children) > 0 && !known {
			return errUnknownIdentity
		}
		if err := settle(rq, children, identity); err != nil || after.IsZero() {
			return err
		}
	}
}

// settle stores the parent's profile in the children whose own values differ from it. Before
// fsm.InheritanceVersion nothing can be stored, so it refuses to orphan a child whose metadata
// contradicts its parent's.
func settle(rq *request.Context, children []forest.TokenCopy, parent request.Profile) error {
	storable := rq.Node.SupportsVersion(fsm.InheritanceVersion)
	c := &fsm.SettleTokens{Inherited: token.Inherited(parent)}
	for i := range children {
		child := children[i].Record()
		if keys := parent.Overrides(child.Meta); !storable && len(keys) > 0 {
			return apierror.BadRequest("the child with the accessor %s has another value for the key %.64q than its "+
				"parent, and would show it as an orphan: "+
				"revoke that child or the whole tree, or finish the upgrade of all servers first",
				child.Accessor, keys[0])
		}
		if storable && parent.Bequest(&child) != nil {
			c.Tokens = append(c.Tokens, child.Accessor)
		}
	}
	if len(c.Tokens) == 0 {
		return nil
	}
	r, err := rq.ProposeAside(rq.Ctx, c)
	if err := cmp.Or(err, r.Err()); err != nil {
		return fsm.Errorf(fsm.Unavailable,
			"nothing was revoked, because the children could not keep their parent's metadata: %v", err)
	}
	return nil
}

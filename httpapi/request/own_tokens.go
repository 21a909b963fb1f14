package request

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
)

// OwnPrefix starts the routes with which a holder acts on its own tokens.
const OwnPrefix = "sys/grove/own/"

// ownEntityPath is the path that a login must be allowed to read to act on the other tokens of its
// entity. Several machines can share one entity, so for the login of a machine a rule must name the
// path without a wildcard. The default policy has no such rule.
const ownEntityPath = OwnPrefix + "entity"

// Holder returns the caller as the holder of its own tokens. It must not be called inside
// a view.
func (rq *Context) Holder() fsm.OwnTrees {
	h := fsm.OwnTrees{Token: rq.Caller.Hash}
	if rq.Caller.FromLogin() && rq.Caller.Login.Entity != "" && isOnlyBoundLogin(&rq.Caller) {
		rules := rq.Scope().TokenACL(&rq.Caller, 0)
		if rules.Allowed(acl.Request{Op: acl.Read, Path: ownEntityPath}).Allowed {
			h.Entity = rules.Names(ownEntityPath) || rq.Node.isSignIn(&rq.Caller) || !rq.Node.Enforces(fsm.SwitchMachines)
		}
	}
	return h
}

// MethodsOfPeople are the types of login methods at which every login counts as that of a person.
var MethodsOfPeople = []string{"userpass", "ldap", "github"}

// isSignIn reports whether the token of a login belongs to a person, as far as its method tells.
func (n *Node) isSignIn(rec *token.Record) bool {
	var mt mount.Mount
	path := namespace.NameOf(rec.Path)
	n.homeOf(rec).View(func(v fsm.ScopeView) { mt, _ = v.MountTable().Containing(path) })
	if mt.Type == "jwt" || mt.Type == "oidc" {
		return strings.HasPrefix(path, mt.Path+"oidc/") // the flow in a browser
	}
	return slices.Contains(MethodsOfPeople, mt.Type)
}

// FindOwn is Find for the caller or one of its tokens. A foreign token is not found.
func (ts Tokens) FindOwn(a token.Accessor) (rec token.Record, ok bool) {
	rq := ts.rq
	h := rq.Holder()
	rec, ok, _ = ts.findFinal(func(v fsm.ScopeView, now token.Instant) (token.Record, bool) {
		if !rq.CallerView(v).Tokens().Holds(h, a, now) {
			return token.Record{}, false
		}
		return v.LookupBelow(fsm.Target{Accessor: a}, now)
	})
	return rec, ok
}

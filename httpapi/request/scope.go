package request

import (
	"slices"

	"github.com/tokengrove/grove/engine/password"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

// Scope reads one namespace on the local replica.
type Scope struct {
	*Node
	in namespace.ID
}

// Scope returns the scope of the request. For a route of the cluster, that is the root scope.
func (rq *Context) Scope() Scope { return Scope{rq.Node, rq.Namespace.ID} }

// CallerView returns the view of the caller's own namespace, which may lie above that of v. The gates have
// admitted the caller, so it reaches that namespace. Without a caller, the result is v.
func (rq *Context) CallerView(v fsm.ScopeView) fsm.ScopeView {
	if !rq.HasToken() {
		return v
	}
	return fsm.AcrossNamespaces(v).HomeOf(&rq.Caller)
}

// CallerMayCreate reports whether the caller may make tokens. That depends on entities, which may belong to a
// namespace above its own.
func (rq *Context) CallerMayCreate(v fsm.ScopeView) bool {
	return fsm.AcrossNamespaces(v).Tokens().MayCreate(rq.Caller.Login)
}

func (n *Node) root() Scope { return Scope{n, namespace.Root} }

// homeOf returns the scope in which a token has its policies and its entity.
func (n *Node) homeOf(rec *token.Record) Scope { return Scope{n, rec.Namespace()} }

// View runs read under the state machine's read lock. read must not block, call View, or keep v.
func (s Scope) View(read func(v fsm.ScopeView)) { s.store.view(s.in, read, nil) }

// Freeze returns an immutable copy, for long reads. It fails with fsm.Unavailable.
func (s Scope) Freeze() (fsm.FrozenScope, error) {
	state, err := s.cluster().Freeze()
	return state.In(s.in), err
}

// Policies returns the stored policies that have not expired.
func (s Scope) Policies() []policy.Policy {
	var all ordered.Map[policy.Policy]
	var now token.Instant
	s.View(func(v fsm.ScopeView) { all, now = v.Rules().PolicyTable(), v.Now(s.LocalInstant()) })
	return slices.DeleteFunc(all.Values(), func(p policy.Policy) bool { return p.Expired(now) })
}

// PasswordPolicies returns the policies that generate passwords.
func (s Scope) PasswordPolicies() (ps password.Policies) {
	s.View(func(v fsm.ScopeView) { ps = password.Stored(v) })
	return ps
}

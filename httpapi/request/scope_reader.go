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

// ScopeReader reads one scope of the local replica. A scope is one namespace, except in the reader
// that Cluster.All returns.
type ScopeReader struct {
	*Node
	in namespace.ID
}

// Scope returns the reader of the request's scope. For a route of the cluster, that is the root scope.
func (rq *Context) Scope() ScopeReader { return ScopeReader{rq.Node, rq.Namespace.ID} }

func (n *Node) root() ScopeReader { return ScopeReader{n, namespace.Root} }

// homeOf returns the scope in which a token has its policies and its entity.
func (n *Node) homeOf(rec *token.Record) ScopeReader { return ScopeReader{n, rec.Namespace()} }

// View runs read under the state machine's read lock. read must not block, call View, or keep v.
func (s ScopeReader) View(read func(v fsm.ScopeView)) { s.store.view(s.in, read, nil) }

// Freeze returns an immutable copy, for long reads. It fails with fsm.Unavailable.
func (s ScopeReader) Freeze() (fsm.FrozenScope, error) {
	state, err := s.cluster().Freeze()
	return state.In(s.in), err
}

// Policies returns the stored policies that have not expired.
func (s ScopeReader) Policies() []policy.Policy {
	var all ordered.Map[policy.Policy]
	var now token.Instant
	s.View(func(v fsm.ScopeView) { all, now = v.Rules().PolicyTable(), v.Now(s.LocalInstant()) })
	return slices.DeleteFunc(all.Values(), func(p policy.Policy) bool { return p.Expired(now) })
}

// PasswordPolicies returns the policies that generate passwords.
func (s ScopeReader) PasswordPolicies() (ps password.Policies) {
	s.View(func(v fsm.ScopeView) { ps = password.Stored(v) })
	return ps
}

// MissingPolicies returns the names for which no unexpired policy exists at the time now. The root
// policy is never missing.
func (s ScopeReader) MissingPolicies(names []string, now token.Instant) (missing []string) {
	s.View(func(v fsm.ScopeView) {
		for _, name := range names {
			if name != policy.Root && !v.Rules().HasLivePolicy(name, now) {
				missing = append(missing, name)
			}
		}
	})
	return missing
}

package request

import (
	"slices"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
)

// effectivePolicies decides what a token may do: it returns the names of the policies that apply to
// rec. Every ACL of a token and every explanation derives from its result, so a new source of
// rights belongs here. A rule in test/arch keeps other files from building an ACL.
//
// The function runs under the state machine's lock for every request. Callers must not modify the
// result.
func effectivePolicies(m *fsm.Machine, rec *token.Record) []string {
	e, ok := m.Identities().OfToken(rec.Login.Entity)
	if !ok || rec.HasPolicy(policy.Root) { // root is never combined with another policy
		return rec.Policies
	}
	return m.Identities().AddPolicies(rec.Policies, &e)
}

// pendingACL is the ACL of a token, or the input for compiling it if it is not cached.
type pendingACL struct {
	cached   *acl.ACL
	names    []string
	anyCase  int
	policies policySet
}

// lookUpACL is the part of TokenACL that needs the state machine's lock. Authorize calls it in the
// same view in which it finds the token. It stores the values for the ACL's templates in values.
func (n *Node) lookUpACL(m *fsm.Machine, rec *token.Record, anyCase int, values *EntityValues) pendingACL {
	names := effectivePolicies(m, rec)
	cached := n.acls.get(m, names, anyCase)
	*values = entityValues(m, rec, cached == nil || cached.ReadsGroups())
	if cached != nil {
		return pendingACL{cached: cached}
	}
	return pendingACL{names: names, anyCase: anyCase, policies: loadPolicies(m, names)}
}

// compileACL completes lookUpACL. It runs outside the state machine's lock, because a long policy
// would block apply.
func (n *Node) compileACL(p *pendingACL) *acl.ACL {
	if p.cached != nil {
		return p.cached
	}
	return n.acls.compileAndStore(p.names, p.anyCase, p.policies)
}

// TokenACL returns the ACL of a token. For anyCase, see acl.CompileCaseInsensitive.
func (n *Node) TokenACL(rec *token.Record, anyCase int) *acl.ACL {
	var p pendingACL
	var values EntityValues
	n.Store.View(func(m *fsm.Machine) { p = n.lookUpACL(m, rec, anyCase, &values) })
	if values.id == "" {
		return n.compileACL(&p)
	}
	return n.compileACL(&p).For(new(values))
}

// HasSudo reports whether a token has sudo on path.
func (n *Node) HasSudo(rec *token.Record, path string) bool {
	return n.TokenACL(rec, 0).Allowed(acl.Request{Op: acl.Update, Path: path}).Sudo
}

// PolicyNames returns the names of the policies that apply to a token, including those that do not
// exist. Callers must not modify the result.
func (n *Node) PolicyNames(rec *token.Record) (names []string) {
	n.Store.View(func(m *fsm.Machine) { names = effectivePolicies(m, rec) })
	return names
}

// TokenPolicies holds the policies that apply to a token at one moment, for explaining decisions.
type TokenPolicies struct {
	Names    []string // includes policies that do not exist
	existing []policy.Policy
	values   EntityValues
}

// TokenPolicies returns the policies from which TokenACL compiles the ACL of a token.
func (n *Node) TokenPolicies(rec *token.Record) (p TokenPolicies) {
	n.Store.View(func(m *fsm.Machine) {
		p.Names = effectivePolicies(m, rec)
		p.existing = loadPolicies(m, p.Names).list
		p.values = entityValues(m, rec, true)
	})
	return p
}

// Exists reports whether the policy with that name, one of Names, exists.
func (p TokenPolicies) Exists(name string) bool {
	return slices.ContainsFunc(p.existing, func(one policy.Policy) bool { return one.Name == name })
}

// Explain decides r as the token's ACL does, and finds the rules behind the decision.
func (p TokenPolicies) Explain(anyCase int, r acl.Request) acl.Explanation {
	return acl.ExplainFor(&p.values, p.existing, anyCase, r)
}

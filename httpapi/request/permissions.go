package request

import (
	"slices"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/wire"
)

// effectivePolicies decides what a token may do: it returns the names of the policies that apply to
// rec. Every ACL of a token and every explanation derives from its result, so a new source of
// rights belongs here, and a new limit in effectiveRights. A rule in test/arch keeps other
// files from building an ACL.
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

// rights names all that decides the requests of a token. Tokens with equal rights share one ACL.
type rights struct {
	names   []string // see effectivePolicies
	anyCase int      // see acl.CompileCaseInsensitive
	// limits is "" unless it has inline rules, or ceilings that are enforced.
	limits   token.PackedLimits
	ceilings bool // they are enforced
	// creator is the entity of ceilings that do not have the token's own, and creatorNames are its
	// identity policies.
	creator      string
	creatorNames []string
}

// effectiveRights adds the limits of a token to its effectivePolicies.
func effectiveRights(m *fsm.Machine, rec *token.Record, anyCase int) rights {
	r := rights{names: effectivePolicies(m, rec), anyCase: anyCase}
	if rec.Limits == "" {
		return r
	}
	has := rec.Limits.Summary()
	if r.ceilings = has.Ceilings > 0 && m.EnforcesCeilings(); r.ceilings || has.RuleSets > 0 {
		r.limits = rec.Limits
	}
	if r.ceilings && has.Creator != "" {
		r.setCreator(m, has.Creator)
	}
	return r
}

func (r *rights) setCreator(m *fsm.Machine, entity string) {
	r.creator, r.creatorNames = entity, effectivePolicies(m, &token.Record{Login: token.Login{Entity: entity}})
}

// creatorValues returns the values for the templates of the creator's ceilings, nil without those.
func (r *rights) creatorValues(m *fsm.Machine) *EntityValues {
	if r.creator == "" {
		return nil
	}
	return new(entityValues(m, &token.Record{Login: token.Login{Entity: r.creator}}, true))
}

// loadedRights holds the contents of rights at one epoch.
type loadedRights struct {
	epoch    uint64
	own      policySet
	rules    []token.RuleSet
	ceilings []loadedCeiling
}

type loadedCeiling struct {
	policySet
	ofCreator bool
}

// load reads the policies of r. A ceiling has all policies of the token, so adding r.names adds
// exactly the identity policies that the creator and the token share.
func (r *rights) load(m *fsm.Machine) *loadedRights {
	limits := r.limits.Unpack()
	l := &loadedRights{epoch: m.Epoch(), own: loadPolicies(m, r.names), rules: limits.Rules}
	for i := 0; r.ceilings && i < len(limits.Ceilings); i++ {
		c, added := limits.Ceilings[i], r.names
		if c.OfCreator {
			added = r.creatorNames
		}
		l.ceilings = append(l.ceilings, loadedCeiling{loadPolicies(m, wire.Union(c.Policies, added)), c.OfCreator})
	}
	return l
}

// pendingACL is the ACL of a token, or the input for compiling it if it is not cached.
type pendingACL struct {
	cached  *acl.ACL
	rights  rights
	loaded  *loadedRights
	creator *EntityValues
}

// lookUpACL is the part of TokenACL that needs the state machine's lock. Authorize calls it in the
// same view in which it finds the token. It stores the values for the ACL's templates in values.
func (n *Node) lookUpACL(m *fsm.Machine, rec *token.Record, anyCase int, values *EntityValues) pendingACL {
	return n.lookUpRights(m, rec, effectiveRights(m, rec, anyCase), values)
}

func (n *Node) lookUpRights(m *fsm.Machine, rec *token.Record, r rights, values *EntityValues) pendingACL {
	p := pendingACL{cached: n.acls.get(m, &r), rights: r, creator: r.creatorValues(m)}
	*values = entityValues(m, rec, p.cached == nil || p.cached.ReadsGroups())
	if p.cached == nil {
		p.loaded = r.load(m)
	}
	return p
}

// compileACL completes lookUpACL. It runs outside the state machine's lock, because a long policy
// would block apply.
func (n *Node) compileACL(p *pendingACL) *acl.ACL {
	compiled := p.cached
	if compiled == nil {
		compiled = n.acls.compileAndStore(&p.rights, p.loaded)
	}
	if p.creator != nil {
		return compiled.ForCreator(p.creator)
	}
	return compiled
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

// CeilingExcess finds a right that the ceilings of a token take away, or would if the cluster
// enforced them. It returns nil if there is none.
func (n *Node) CeilingExcess(rec *token.Record) *acl.Excess {
	var p pendingACL
	values := new(EntityValues)
	n.Store.View(func(m *fsm.Machine) {
		r := rights{names: effectivePolicies(m, rec), limits: rec.Limits, ceilings: true}
		r.setCreator(m, rec.Limits.Summary().Creator)
		p = n.lookUpRights(m, rec, r, values)
	})
	return n.compileACL(&p).For(values).Excess()
}

// TokenPolicies holds the policies that apply to a token at one moment, for explaining decisions.
type TokenPolicies struct {
	Names    []string // includes policies that do not exist
	existing []policy.Policy
	values   EntityValues

	// Rules and Ceilings are the limits that take effect, in the order of token.Limits.
	Rules    []token.RuleSet
	Ceilings []TokenPolicies
}

// TokenPolicies returns the policies from which TokenACL compiles the ACL of a token.
func (n *Node) TokenPolicies(rec *token.Record) (p TokenPolicies) {
	n.Store.View(func(m *fsm.Machine) {
		r := effectiveRights(m, rec, 0)
		loaded, creator := r.load(m), r.creatorValues(m)
		p = TokenPolicies{Names: r.names, existing: loaded.own.list, values: entityValues(m, rec, true), Rules: loaded.rules}
		for _, c := range loaded.ceilings {
			ceiling := TokenPolicies{Names: c.names, existing: c.list, values: p.values}
			if c.ofCreator {
				ceiling.values = *creator
			}
			p.Ceilings = append(p.Ceilings, ceiling)
		}
	})
	return p
}

// Exists reports whether the policy with that name, one of Names, exists.
func (p TokenPolicies) Exists(name string) bool {
	return slices.ContainsFunc(p.existing, func(one policy.Policy) bool { return one.Name == name })
}

// Explain decides r as the token's ACL does without its limits, and finds the rules behind the decision.
func (p TokenPolicies) Explain(anyCase int, r acl.Request) acl.Explanation {
	return acl.ExplainFor(&p.values, p.existing, anyCase, r)
}

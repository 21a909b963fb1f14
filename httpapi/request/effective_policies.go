package request

import (
	"slices"
	"strings"
	"sync"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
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
// withheld lists the policies that restrict the token but grant it nothing: those of the groups that
// fsm.ScopeView.WithholdGroups takes away, those outside of the token's scope, and those of the entity
// of a token with token.Login.NamedOnly. A request must be allowed both with and without the withheld
// policies, so only their denies take effect.
//
// The function runs under the state machine's lock for every request. Callers must not modify the
// results.
func (n *Node) effectivePolicies(v fsm.ScopeView, rec *token.Record) (names, withheld []string) {
	names, withheld = n.unscopedPolicies(v, rec)
	names, outside := splitByScope(names, rec.Constraints.Scope())
	if len(outside) > 0 {
		withheld = wire.Union(withheld, outside)
	}
	return names, withheld
}

// unscopedPolicies is effectivePolicies before the scope of the token is applied.
func (n *Node) unscopedPolicies(v fsm.ScopeView, rec *token.Record) (names, withheld []string) {
	names, withheld = n.heldPolicies(v, rec)
	if !rec.Login.NamedOnly {
		return names, withheld
	}
	withheld = n.PolicyUnion(names, withheld)
	if len(rec.Policies) > 0 { // the record of a creator has none, and an empty scope would withhold nothing
		_, withheld = splitByScope(withheld, rec.Policies)
	}
	return rec.Policies, withheld
}

// heldPolicies is unscopedPolicies as if the token lacked token.Login.NamedOnly.
func (n *Node) heldPolicies(v fsm.ScopeView, rec *token.Record) (names, withheld []string) {
	if rec.Access().Kind == token.SignIn { // it has the person's entity, but none of her rights
		return nil, nil
	}
	entity, ok := v.Identities().OfToken(rec.Login.Entity)
	if !ok || rec.HasPolicy(policy.Root) { // root is never combined with another policy
		return rec.Policies, nil
	}
	// entity gets all groups that restrict the token. proven keeps only those that also grant to it.
	proven := entity
	proof := rec.Login.Proof.Unpack()
	hasPinnedGroups := proof.GroupSource != "" && v.Identities().AddPinned(&entity, proof.Groups)
	if v.WithholdGroups(&proven, rec.Login.Proof) || hasPinnedGroups {
		withheld = v.Identities().Policies(&entity)
	}
	granted := rec.Policies
	if all := v.Identities().AddPolicies(rec.Policies, &proven); all != nil {
		granted = n.acls.union(all)
	}
	return granted, slices.DeleteFunc(withheld, func(name string) bool {
		_, found := slices.BinarySearch(granted, name)
		return found
	})
}

// PolicyUnion returns the names of both lists, sorted and without duplicates. Callers must not modify the result.
func (n *Node) PolicyUnion(a, b []string) []string { return n.acls.union(slices.Concat(a, b)) }

// rights identifies the policies and limits that decide the requests of a token. Tokens with equal
// rights share one ACL.
type rights struct {
	home            namespace.ID // of the policies
	names, withheld []string     // see effectivePolicies
	anyCase         int          // see acl.CompileCaseInsensitive
	// limits is "" unless the token has inline rules, or ceilings that are enforced.
	limits   token.PackedLimits
	ceilings bool // the token has ceilings, and they are enforced
	// scopes holds the scopes of the token's ancestors, and then its own.
	scopes [][]string
	// unscoped holds the policies that would apply without any scope. It is set only with scopes.
	unscoped []string
	// denying holds lists of policies of which only the denies count; see deniesOfLogin and effectiveRights.
	denying [][]string
	// creator is the entity for the ceilings with token.Ceiling.OfCreator, or "". The next fields hold
	// the proof of the login, and the effectivePolicies of that entity.
	creator                       string
	creatorProof                  token.PackedProof
	creatorNamedOnly              bool
	creatorNames, creatorWithheld []string
}

// hasLimits reports whether limits or withheld policies may refuse a request that r.names allows.
func (r *rights) hasLimits() bool { return r.limits != "" || len(r.withheld) > 0 || r.denying != nil }

// effectiveRights adds the limits of a token to its effectivePolicies.
func (n *Node) effectiveRights(v fsm.ScopeView, rec *token.Record, anyCase int) rights {
	r := rights{home: v.Namespace(), anyCase: anyCase, scopes: rec.Constraints.Scopes()}
	if r.scopes != nil {
		r.unscoped, _ = n.unscopedPolicies(v, rec)
	}
	r.names, r.withheld = n.effectivePolicies(v, rec)
	if rec.Login.NamedOnly {
		// Among all withheld policies, the deny of a proven group could yield to the rule of an unproven one.
		if proven, unproven := n.heldPolicies(v, rec); len(unproven) > 0 {
			r.denying = [][]string{proven}
		}
	}
	if rec.Limits == "" {
		return r
	}
	if rec.IsCollected() {
		r.denying = n.deniesOfLogin(v, rec)
	}
	summary := rec.Limits.Summary()
	r.ceilings = summary.Ceilings > 0 && v.EnforcesCeilings()
	if r.ceilings || summary.RuleSets > 0 {
		r.limits = rec.Limits
	}
	if r.ceilings && summary.Creator != "" {
		n.setCreator(&r, v, rec)
	}
	return r
}

// deniesOfLogin returns the lists of policies that decide the requests of the login behind a collected token.
// Merged with the offer's policies, a deny of the login would yield to a rule with a longer path.
func (n *Node) deniesOfLogin(v fsm.ScopeView, rec *token.Record) [][]string {
	login := token.Record{Policies: rec.Limits.Unpack().LoginPolicies, Login: rec.Login, Constraints: rec.Constraints}
	names, withheld := n.effectivePolicies(v, &login)
	if len(withheld) == 0 {
		return [][]string{names}
	}
	return [][]string{names, wire.Union(names, withheld)}
}

func (n *Node) setCreator(r *rights, v fsm.ScopeView, rec *token.Record) {
	r.creator, r.creatorProof = rec.Limits.Summary().Creator, rec.Login.Proof
	r.creatorNamedOnly = rec.Login.NamedOnly
	r.creatorNames, r.creatorWithheld = n.effectivePolicies(v, r.creatorRecord())
}

func (r *rights) creatorRecord() *token.Record {
	return &token.Record{Login: token.Login{Entity: r.creator, Proof: r.creatorProof, NamedOnly: r.creatorNamedOnly}}
}

// creatorValues returns the values for the templates of the creator's ceilings, nil without those.
func (r *rights) creatorValues(v fsm.ScopeView) *EntityValues {
	if r.creator == "" {
		return nil
	}
	return new(entityValues(v, r.creatorRecord(), true))
}

// loadedRights holds the contents of rights at one epoch.
type loadedRights struct {
	epoch    uint64
	own      policySet
	rules    []token.RuleSet
	ceilings []loadedCeiling
	// withheld holds further lists of policies, each of which must allow a request: the token's own
	// policies and each ceiling together with their withheld policies, and the policies of each scope.
	withheld []loadedCeiling
	denying  []loadedCeiling
}

type loadedCeiling struct {
	policySet
	ofCreator bool
}

// load reads the policies of r from the state.
//
// A stored ceiling names only the creator's token policies, so load adds the identity policies. For a
// creator with the token's entity, it adds r.names. That adds only identity policies, because a ceiling
// already has all token policies of the token.
func (r *rights) load(v fsm.ScopeView, local token.Instant) *loadedRights {
	limits := r.limits.Unpack()
	now := v.Now(local)
	l := &loadedRights{epoch: v.Epoch(), own: loadPolicies(v, r.names, now), rules: limits.Rules}
	addWithheld := func(names, withheld []string, ofCreator bool) {
		if len(withheld) > 0 {
			policies := loadPolicies(v, wire.Union(names, withheld), now)
			l.withheld = append(l.withheld, loadedCeiling{policies, ofCreator})
		}
	}
	// addScoped adds the policies that applied to each ancestor with a scope.
	addScoped := func(names []string, ofCreator bool) {
		if r.scopes != nil && !ofCreator {
			names = wire.Union(names, r.unscoped)
		}
		for _, scope := range r.scopes {
			within := WithinScope(names, scope)
			if !ofCreator && slices.Equal(within, r.names) {
				continue // l.own is the same list
			}
			l.withheld = append(l.withheld, loadedCeiling{loadPolicies(v, within, now), ofCreator})
		}
	}
	addWithheld(r.names, r.withheld, false)
	addScoped(nil, false)
	for _, names := range r.denying {
		l.denying = append(l.denying, loadedCeiling{policySet: loadPolicies(v, names, now)})
	}
	if !r.ceilings {
		return l
	}
	for _, c := range limits.Ceilings {
		added, withheld := r.names, r.withheld
		if c.OfCreator {
			added, withheld = r.creatorNames, r.creatorWithheld
		}
		names := wire.Union(c.Policies, added)
		l.ceilings = append(l.ceilings, loadedCeiling{loadPolicies(v, names, now), c.OfCreator})
		addWithheld(names, withheld, c.OfCreator)
		addScoped(names, c.OfCreator)
	}
	return l
}

// pendingACL is the ACL of a token, or the input for compiling it if it is not cached.
type pendingACL struct {
	cached  *acl.ACL
	rights  rights
	loaded  *loadedRights
	creator *EntityValues
	prefix  string // see acl.ACL.Below
	mounts  kvMounts
}

// lookUpACL is the part of TokenACL that needs the state machine's lock. identifyCaller calls it in
// the same view in which it finds the token. It stores the values for the ACL's templates in values.
func (s ScopeReader) lookUpACL(v fsm.ScopeView, rec *token.Record, anyCase int, values *EntityValues) pendingACL {
	prefix := ""
	all := fsm.AcrossNamespaces(v)
	v = all.HomeOf(rec)
	if v.Namespace() != s.in {
		home, requested := all.Namespaces().Get(v.Namespace()), all.Namespaces().Get(s.in)
		if home == nil || requested == nil || !home.Contains(requested) {
			*values = EntityValues{}
			return pendingACL{cached: acl.Compile(nil)}
		}
		prefix = requested.Path[len(home.Path):]
		if anyCase > 0 {
			anyCase += strings.Count(prefix, "/")
		}
	}
	p := s.lookUpRights(v, rec, s.effectiveRights(v, rec, anyCase), values)
	p.prefix = prefix
	if p.cached == nil || p.cached.NeedsMounts() {
		p.mounts = kvMountsOf(v)
	}
	return p
}

func (n *Node) lookUpRights(v fsm.ScopeView, rec *token.Record, r rights, values *EntityValues) pendingACL {
	p := pendingACL{cached: n.acls.get(v, &r, n.LocalInstant), rights: r, creator: r.creatorValues(v)}
	*values = entityValues(v, rec, p.cached == nil || p.cached.ReadsGroups())
	if p.cached == nil {
		p.loaded = r.load(v, n.LocalInstant())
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
		compiled = compiled.ForCreator(p.creator)
	}
	return compiled.Below(p.prefix)
}

// TokenACL returns the ACL of a token for the paths of the namespace that s reads. It allows nothing
// unless that namespace is the token's own or lies below it. For anyCase, see acl.CompileCaseInsensitive.
func (s ScopeReader) TokenACL(rec *token.Record, anyCase int) *acl.ACL {
	return s.tokenACL(rec, anyCase, true)
}

// ExternalACL is TokenACL for the resources outside Grove. They lie in no mount, which saves a gateway's
// check two allocations.
func (s ScopeReader) ExternalACL(rec *token.Record, anyCase int) *acl.ACL {
	return s.tokenACL(rec, anyCase, false)
}

func (s ScopeReader) tokenACL(rec *token.Record, anyCase int, inMounts bool) *acl.ACL {
	l := aclLookups.Get().(*aclLookup)
	defer func() {
		*l = aclLookup{}
		aclLookups.Put(l)
	}()
	s.View(func(v fsm.ScopeView) { l.pending = s.lookUpACL(v, rec, anyCase, &l.values) })
	rules := s.compileACL(&l.pending)
	if inMounts && rules.NeedsMounts() {
		rules = rules.WithMounts(new(l.pending.mounts))
	}
	if l.values.id == "" {
		return rules
	}
	return rules.For(new(l.values))
}

// aclLookup holds the results of the view in TokenACL, which would otherwise allocate a kilobyte for each call.
type aclLookup struct {
	pending pendingACL
	values  EntityValues
}

var aclLookups = sync.Pool{New: func() any { return new(aclLookup) }}

// HasSudo reports whether a token has sudo on path.
func (s ScopeReader) HasSudo(rec *token.Record, path string) bool {
	return s.TokenACL(rec, 0).Allowed(acl.Request{Op: acl.Update, Path: path}).Sudo
}

// PolicyNames returns the names of the policies that apply to a token, including those that do not
// exist. Callers must not modify the result.
func (n *Node) PolicyNames(rec *token.Record) (names []string) {
	n.homeOf(rec).View(func(v fsm.ScopeView) { names, _ = n.effectivePolicies(v, rec) })
	return names
}

// CeilingExcess finds a right that the ceilings of a token take away, or would if the cluster
// enforced them. It returns nil if there is none.
func (n *Node) CeilingExcess(rec *token.Record) *acl.Excess {
	var p pendingACL
	values := new(EntityValues)
	n.homeOf(rec).View(func(v fsm.ScopeView) {
		r := rights{home: v.Namespace(), limits: rec.Limits, ceilings: true}
		r.names, _ = n.effectivePolicies(v, rec)
		n.setCreator(&r, v, rec)
		p = n.lookUpRights(v, rec, r, values)
	})
	return n.compileACL(&p).For(values).Excess()
}

// RightsKey returns a text that is equal for tokens with the same policies and limits.
func (n *Node) RightsKey(rec *token.Record) (key string) {
	n.homeOf(rec).View(func(v fsm.ScopeView) {
		r := n.effectiveRights(v, rec, 0)
		key = string(appendCacheKey(nil, &r))
	})
	return key
}

// TokenPolicies holds the policies that apply to a token at one moment, for explaining decisions.
type TokenPolicies struct {
	Names    []string // includes policies that do not exist
	existing []policy.Policy
	values   EntityValues
	mounts   kvMounts

	// Rules and Ceilings are the limits that take effect, in the order of token.Limits.
	Rules    []token.RuleSet
	Ceilings []TokenPolicies
	// Withheld holds further lists that must allow a request. They add WithheldNames, or those of the
	// creator; see effectivePolicies.
	Withheld      []TokenPolicies
	WithheldNames []string
	// Denying holds lists of the login behind a collected token, or behind one with NamedOnly. Only their
	// denies count.
	Denying []TokenPolicies
	// Scope is that of the token. WithheldNames lacks the policies outside of it.
	Scope []string
	// NamedOnly is that of the token's login. WithheldNames is then empty.
	NamedOnly bool
}

// TokenPolicies returns the policies from which TokenACL compiles the ACL of a token.
func (n *Node) TokenPolicies(rec *token.Record) (p TokenPolicies) {
	n.homeOf(rec).View(func(v fsm.ScopeView) {
		r := n.effectiveRights(v, rec, 0)
		loaded := r.load(v, n.LocalInstant())
		creator := r.creatorValues(v)
		p = TokenPolicies{
			Names: r.names, existing: loaded.own.list, values: entityValues(v, rec, true), Rules: loaded.rules,
		}
		p.mounts = kvMountsOf(v)
		p.Ceilings = p.describe(loaded.ceilings, creator)
		p.Withheld = p.describe(loaded.withheld, creator)
		p.Denying = p.describe(loaded.denying, creator)
		p.Scope = rec.Constraints.Scope()
		p.NamedOnly = rec.Login.NamedOnly
		if !p.NamedOnly {
			p.WithheldNames = WithinScope(r.withheld, p.Scope)
		}
	})
	return p
}

// describe returns the ceilings with the values for their templates.
func (p TokenPolicies) describe(ceilings []loadedCeiling, creator *EntityValues) (all []TokenPolicies) {
	for _, c := range ceilings {
		ceiling := TokenPolicies{Names: c.names, existing: c.list, values: p.values, mounts: p.mounts}
		if c.ofCreator {
			ceiling.values = *creator
		}
		all = append(all, ceiling)
	}
	return all
}

// Holder returns the input for the preview of a policy's change.
func (p TokenPolicies) Holder() acl.Holder {
	h := acl.Holder{Own: acl.PolicyList{Names: p.Names, Existing: p.existing}, Rules: p.Rules}
	for _, limit := range slices.Concat(p.Ceilings, p.Withheld) {
		h.Ceilings = append(h.Ceilings, acl.PolicyList{Names: limit.Names, Existing: limit.existing})
	}
	for _, limit := range p.Denying {
		h.Ceilings = append(h.Ceilings, acl.PolicyList{Names: limit.Names, Existing: limit.existing, OnlyDenies: true})
	}
	return h
}

// Exists reports whether the policy with that name, one of Names, exists.
func (p TokenPolicies) Exists(name string) bool {
	return slices.ContainsFunc(p.existing, func(one policy.Policy) bool { return one.Name == name })
}

// textSize returns the bytes of all policies and inline rules, including those of the ceilings.
func (p TokenPolicies) textSize() (size int) {
	for i := range p.existing {
		size += len(p.existing[i].Text)
	}
	for _, set := range p.Rules {
		for _, rule := range slices.Concat(set.Allow, set.Deny) {
			size += len(rule)
		}
	}
	for _, limit := range slices.Concat(p.Ceilings, p.Withheld, p.Denying) {
		size += limit.textSize()
	}
	return size
}

// Review returns the warnings about the rules and the limits that match one of paths.
func (p TokenPolicies) Review(api acl.API, paths ...string) []string {
	warnings := acl.ReviewPaths(api, &p.values, p.existing, paths...)
	for _, set := range p.Rules {
		warnings = append(warnings, acl.ReviewInline(api, set, paths...)...)
	}
	return warnings
}

// Explain decides r as the token's ACL does without its limits, and finds the rules behind the decision.
func (p TokenPolicies) Explain(anyCase int, r acl.Request) acl.Explanation {
	return acl.ExplainFor(&p.values, &p.mounts, p.existing, anyCase, r)
}

// ExplainInline decides r by one of the sets in Rules.
func (p TokenPolicies) ExplainInline(set token.RuleSet, anyCase int, r acl.Request) acl.InlineExplanation {
	return acl.ExplainInline(set, &p.mounts, anyCase, r)
}

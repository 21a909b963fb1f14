package core

import (
	"slices"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// DelegationVersion is the cluster version from which tokens store token.Limits, and from which
// PutDelegation and AddCeilings are accepted.
const DelegationVersion = 6

// Delegation describes the creation of a token by another one.
type Delegation struct {
	Creator token.Holder
	// Elevated is as in CreateToken.
	Elevated bool
	// Enforced is Machine.EnforcesCeilings.
	Enforced bool
}

// Limits returns the limits of the new token rec. They combine the limits that rec inherits from its
// creator with the narrowing that the creator asks for, which rec.Limits holds on entry. Apply calls
// Limits for a service token, and the proposer calls it for a batch token.
//
// Ceilings are stored even while the cluster does not enforce them, so that they are known when an
// operator turns the enforcement on.
func (d Delegation) Limits(rec *token.Record) (token.PackedLimits, error) {
	if !rec.Limits.Valid() {
		return "", refusal.New(refusal.InvalidLimits)
	}
	inherited, ok := d.Creator.Limits.Unpack().ForChild()
	if !ok {
		return "", refusal.New(refusal.NoGenerationLeft)
	}
	l := inherited.Narrow(rec.Limits.Unpack())
	switch {
	case l.Generations > token.MaxGenerations || (l.Addresses && len(rec.BoundCIDRs) == 0):
		return "", refusal.New(refusal.InvalidLimits)
	case len(l.Rules) > token.MaxRuleSets || l.CountRules() > token.MaxRules:
		return "", refusal.New(refusal.TooManyInlineRules, token.MaxRules, token.MaxRuleSets)
	case !d.derives(rec):
		return l.PackWithinBounds()
	}
	packed, err := l.Below(d.Creator, rec.Policies, rec.Login.Entity).PackWithinBounds()
	if err != nil && !d.Enforced {
		// An upgrade must not refuse a creation that worked before, so the token gets no ceiling.
		// CeilingTokens reports it before the ceilings are enforced.
		return l.PackWithinBounds()
	}
	return packed, err
}

// derives reports whether rec has its rights from its creator, and not from sudo or a role. Only such
// a token gets a ceiling. It is false for a creator with the root policy, which would limit nothing.
func (d Delegation) derives(rec *token.Record) bool {
	ownEntity := rec.Login.Entity != "" && rec.Login.Entity != d.Creator.Entity
	return !d.Elevated && !ownEntity && !slices.Contains(d.Creator.Policies, policy.Root)
}

// BindsOrphan reports whether rec is an orphan that counts for the entities of its creator. The rule
// matters in clusters below CreatorVersion. From that version on, token.Record.BindTo decides.
func (d Delegation) BindsOrphan(rec *token.Record) bool {
	if !d.Enforced || d.Elevated {
		return false
	}
	return rec.Orphan() && rec.Role == ""
}

// assignLimits completes the limits of a token that its caller creates. It returns a refusal and
// false if the limits of the caller forbid the token.
func (m *Machine) assignLimits(c *CreateToken, x *ApplyContext) (r Result, ok bool) {
	rec := &c.Token
	if !m.Meta.Supports(DelegationVersion) || x.Caller == 0 {
		return r, true // see checkLimits
	}
	caller := m.Tokens.Forest.Token(x.Caller)
	login := caller.Login()
	if rec.Limits == "" && caller.Limits() == "" {
		// Without limits, only a ceiling could be added. An elevated token gets none, and a token
		// with the rights of its caller needs none.
		if c.Elevated {
			return r, true
		}
		sameEntities := login.Entity == rec.Login.Entity && login.Creators == rec.Login.Creators
		if sameEntities && caller.HasExactly(rec.Policies) {
			return r, true
		}
	}
	d := Delegation{Creator: caller.Holder(), Elevated: c.Elevated, Enforced: m.EnforcesCeilings()}
	limits, err := d.Limits(rec)
	if err != nil {
		return RefuseFor(Invalid, err), false
	}
	rec.Limits = limits
	if d.BindsOrphan(rec) {
		rec.Login = login.ForOrphan()
	}
	return r, true
}

// checkLimits returns a refusal and false if rec has limits that assignLimits has not checked.
func (ts *Tokens) checkLimits(rec *token.Record, x *ApplyContext) (r Result, ok bool) {
	switch {
	case rec.Limits == "":
	case !ts.Meta.Supports(DelegationVersion):
		return Refuse(Invalid, refusal.DelegationUnsupported, DelegationVersion), false
	case x.Caller == 0 || !rec.Limits.Valid():
		return Refuse(Invalid, refusal.InvalidLimits), false
	}
	return r, true
}

// batchLimits returns the limits of a batch token. A child takes its ceilings from its parent, which
// it cannot outlive. That keeps the token short, and covers the tokens of earlier releases.
func (ts *Tokens) batchLimits(b *BatchToken) token.PackedLimits {
	if b.Parent == "" || b.Elevated || !ts.Meta.Supports(DelegationVersion) {
		return b.Limits
	}
	ref := ts.Forest.FindAccessor(b.Parent)
	if ref == 0 {
		return b.Limits
	}
	parent := ts.Forest.Token(ref)
	if namespace.Of(parent.Path()) != namespace.Of(b.Path) {
		return b.Limits // only sudo creates such a token
	}
	if parent.HasPolicy(policy.Root) {
		return b.Limits // the root policy needs no ceiling
	}
	if parent.Limits().Summary().Ceilings == 0 && parent.HasExactly(b.Policies) {
		return b.Limits // the token has the rights of its parent
	}
	creator := parent.Holder()
	ownEntity := b.Login.Entity != "" && b.Login.Entity != creator.Entity
	if !isSubset(b.Policies, creator.Policies) || ownEntity {
		return b.Limits // an earlier release has issued the token with sudo or a role
	}
	return b.Limits.Unpack().Below(creator, b.Policies, creator.Entity).Pack()
}

// isSubset reports whether every element of names is in all, which must be sorted.
func isSubset(names, all []string) bool {
	return !slices.ContainsFunc(names, func(name string) bool {
		_, found := slices.BinarySearch(all, name)
		return !found
	})
}

// ceilingsChanged reports whether a caller's authorisation at epoch is outdated because of its
// ceilings. That is the case if their enforcement was switched since, or if a policy or the entity of
// a ceiling has changed.
func (m *Machine) ceilingsChanged(packed token.PackedLimits, home namespace.ID, login token.Login, epoch uint64) bool {
	if packed == "" || epoch == m.Rules.Epoch || packed.Summary().Ceilings == 0 {
		return false
	}
	if m.Rules.Changes.Since(delegationKey, epoch) {
		return true
	}
	l := packed.Unpack()
	return slices.ContainsFunc(l.Ceilings, func(c token.Ceiling) bool {
		owner := login
		if c.OfCreator {
			owner = token.Login{Entity: l.Creator}
		}
		keys := home.Keys(c.Policies)
		anyPolicy := func(match func(string) bool) bool { return slices.ContainsFunc(keys, match) }
		return m.Rules.PoliciesChanged(keys, epoch) || m.Entities.callerChanged(owner, epoch, anyPolicy)
	})
}

// LimitSources tells where the limits of a token come from. For each rule set and each ceiling, it
// holds the accessor of the token that introduced it, or "" if that token is no longer an ancestor.
type LimitSources struct {
	Rules, Ceilings []token.Accessor
}

// LimitSources finds the tokens that have passed their limits to rec. start is rec itself, or the
// parent of a batch token. It visits at most token.MaxGenerations ancestors.
func (ts *Tokens) LimitSources(rec *token.Record, start Target) LimitSources {
	limits := rec.Limits.Unpack()
	rules := make([]forest.Ref, len(limits.Rules))
	ceilings := make([]forest.Ref, len(limits.Ceilings))
	ref := ts.FindLive(start)
	pending := len(limits.Ceilings) // the ceilings below this index have no source yet
	for steps := 0; ref != 0 && steps < token.MaxGenerations; steps++ {
		ancestor := ts.Forest.Token(ref)
		counts := ancestor.Limits().Summary()
		// A rule set comes from the most distant ancestor that has it, so later steps overwrite.
		for i := range min(counts.RuleSets, len(rules)) {
			rules[i] = ref
		}
		// A ceiling describes a creator, which is the nearest ancestor that lacks this ceiling.
		if counts.Ceilings < pending {
			pending = counts.Ceilings
			if ancestor.HasExactly(limits.Ceilings[pending].Policies) {
				ceilings[pending] = ref
			}
		}
		ref = ts.Forest.Parent(ref)
	}
	return LimitSources{ts.accessorsOf(rules), ts.accessorsOf(ceilings)}
}

func (ts *Tokens) accessorsOf(refs []forest.Ref) []token.Accessor {
	accessors := make([]token.Accessor, len(refs))
	for i, ref := range refs {
		if ref != 0 {
			accessors[i] = new(ts.Forest.Token(ref).Copy()).Accessor()
		}
	}
	return accessors
}

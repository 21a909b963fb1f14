package core

import (
	"iter"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// Standing returns the standing of the first entity of l that is not active, and Active if there is
// none. An orphan of an earlier release counts as active while SwitchCreators is off.
func (a *IdentityArea) Standing(l token.Login) identity.Standing {
	if l.AwaitsSwitch() && !a.settings.enforces(SwitchCreators) {
		return identity.Active
	}
	return a.standingOfAll(l)
}

// standingOfAll is Standing with SwitchCreators on.
func (a *IdentityArea) standingOfAll(l token.Login) identity.Standing {
	for id := range l.Entities {
		if s := a.Store.Standing(id); s != identity.Active {
			return s
		}
	}
	return identity.Active
}

// Standing returns TokenStatus.Entity for a token that need not be stored.
func (ts *Tokens) Standing(rec *token.Record) identity.Standing {
	return ts.Identities.Standing(rec.Login)
}

// callerChanged reports whether the entity of a caller makes an authorisation at epoch outdated.
// anyPolicy tests the caller's own policies.
func (a *IdentityArea) callerChanged(l token.Login, epoch uint64, anyPolicy func(match func(string) bool) bool) bool {
	if epoch == a.rules.Epoch {
		return false
	}
	e, ok := a.Store.OfToken(l.Entity)
	if !ok {
		return false
	}
	policies := namespace.Of(e.Name).Keys(a.Store.Policies(&e))
	if a.Store.ChangedSince(&e, epoch) || a.rules.PoliciesChanged(policies, epoch) {
		return true
	}
	if a.Meta.Supports(ProofVersion) && a.rules.Changes.Since(EnforcementsKeyOf(namespace.Of(e.Name)), epoch) {
		return true // a group may now require a passcode
	}
	return e.LoginMetadataChangedSince(epoch) &&
		(anyPolicy(a.rules.readsAliases) || slices.ContainsFunc(policies, a.rules.readsAliases))
}

// readsAliases reports whether a policy may have a template with the metadata of an alias.
func (r *Rules) readsAliases(name string) bool {
	p, _ := r.Policy(name)
	return strings.Contains(p.Text, "identity.entity.aliases")
}

// batchLogin returns the login of a batch token. A child from before IdentityVersion does not
// contain the entity of its parent.
func (ts *Tokens) batchLogin(b *BatchToken) token.Login {
	if b.Parent == "" || b.Login.Entity != "" || !ts.Meta.Supports(IdentityVersion) {
		return b.Login
	}
	parent := ts.Forest.FindAccessor(b.Parent)
	if parent == 0 {
		return b.Login
	}
	return ts.Forest.Token(parent).Login().ForChild("")
}

func (ts *Tokens) batchRecord(b *BatchToken, h token.Hash) token.Record {
	rec := b.Record(h)
	rec.Login = ts.batchLogin(b)
	rec.Limits = ts.batchLimits(b)
	rec.Login.Origin = b.Login.Origin
	ts.inheritBatchProof(&rec, b.Parent)
	return rec
}

// BatchRecord is BatchToken.Record with the entity and the ceilings that the token inherits.
func (m *Machine) BatchRecord(b *BatchToken, h token.Hash) token.Record {
	return m.Tokens.batchRecord(b, h)
}

// BatchStatus returns the status of a batch token.
func (ts *Tokens) BatchStatus(b *BatchToken, now token.Instant) TokenStatus {
	locks := ts.BatchLocks(b, now)
	if b.Parent != "" {
		locks = ts.withHolds(locks, ts.Forest.FindAccessor(b.Parent), now)
	}
	budgets := ts.Budgets.Chain(b.Budget, now)
	return TokenStatus{
		Locks: locks, Entity: ts.Identities.Standing(ts.batchLogin(b)),
		Budgets: budgets, Plan: ts.Budgets.Table.PlanOf(budgets),
	}
}

// assignEntity completes the entities of a token that the caller creates. The new token has the
// entity of its parent, unless its role lets it have the entity of an alias. assignEntity returns a
// refusal and false if the record claims anything else.
func (m *Machine) assignEntity(rec *token.Record, x *ApplyContext) (r Result, ok bool) {
	ts := &m.Tokens
	asked := rec.Login
	if !ts.Meta.Supports(IdentityVersion) {
		if !asked.IsZero() {
			return Refuse(Invalid, refusal.LoginTokenWithoutLogin), false
		}
		return r, true
	}
	var parent token.Login
	if x.Caller != 0 && !rec.Orphan() {
		parent = ts.Forest.Token(x.Caller).Login()
	}
	rec.Login = parent.ForChild(asked.Entity)
	claimsLogin := asked.Mount != "" || asked.Data != ""
	hasOwnEntity := rec.Login.Entity != parent.Entity
	switch {
	case claimsLogin || (hasOwnEntity && rec.Role == ""):
		return Refuse(Invalid, refusal.LoginTokenWithoutLogin), false
	case rec.Login.CountEntities() > token.MaxEntities:
		return Refuse(Invalid, refusal.TooManyTokenEntities, token.MaxEntities), false
	case hasOwnEntity && x.Identities(m).Standing(rec.Login.Entity) != identity.Active:
		return Refuse(Forbidden, refusal.PermissionDenied), false
	}
	return r, true
}

// NamedOnlyVersion is the cluster version from which a token may have token.Login.NamedOnly.
const NamedOnlyVersion = 11

// assignNamedOnly marks a new token if the proposer asks for it, or if the token inherits the mark. The
// entity and the limits of the token must be complete.
func (ts *Tokens) assignNamedOnly(rec *token.Record, asked bool, x *ApplyContext) {
	if !ts.Meta.Supports(NamedOnlyVersion) || x.Caller == 0 || !mayHaveProof(rec) {
		return
	}
	creator := ts.Forest.Token(x.Caller).Login()
	rec.Login.NamedOnly = (asked && rec.Login.Entity != "") || creator.PassesNamedOnly(rec)
}

// CreatorVersion is the cluster version from which all that a holder makes counts for that holder:
//   - Tokens store Issuers, Account and Bound of token.Login, and filters have the field "issuer".
//   - A wrapping token has the entities and the budget of its creator.
//   - Lease count quotas keep a reserve, and admit nothing uncounted during a recount.
//   - A restore keeps offboardings, and the disabling of entities that were deleted.
const CreatorVersion = 7

// bindToCreator completes the Login of a token that the caller creates. account is the Login.Account
// that the proposer has computed for the token. It returns a refusal and false if the caller may
// create no tokens.
func (ts *Tokens) bindToCreator(c *CreateToken, account token.PackedAccount, x *ApplyContext) (r Result, ok bool) {
	if !ts.Meta.Supports(CreatorVersion) || x.Caller == 0 {
		return r, true
	}
	creator := ts.Forest.Token(x.Caller).Login()
	if !ts.MayCreate(creator) {
		return Refuse(Forbidden, refusal.CreatorNotActive), false
	}
	c.Token.BindTo(creator, c.Elevated)
	c.Token.Login.Account = account
	return r, true
}

// MayCreate reports whether an admitted token may create others. While SwitchCreators is off, an
// orphan of an earlier release keeps working although its creator's entity is not active. Such an
// orphan may create no tokens.
func (ts *Tokens) MayCreate(creator token.Login) bool {
	return !creator.AwaitsSwitch() || ts.Identities.standingOfAll(creator) == identity.Active
}

// TokensWithLogin yields the live tokens whose Login matches.
func (f *Frozen) TokensWithLogin(now token.Instant, match func(token.Login) bool) iter.Seq[token.Record] {
	return func(yield func(token.Record) bool) {
		view := f.Forest().LiveView(max(f.header.At, now))
		for ref := range view.Tokens {
			if match(view.Login(ref)) && !yield(view.Record(ref)) {
				return
			}
		}
	}
}

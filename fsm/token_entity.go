package fsm

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// standing returns the standing of the first entity of a token that is not active, if there is one.
// As in Vault, an orphan without an entity survives the disabling of its creator.
func (a *identityArea) standing(l token.Login) identity.Standing {
	if l.Entity == "" {
		return identity.Active
	}
	for id := range l.Entities {
		if s := a.store.Standing(id); s != identity.Active {
			return s
		}
	}
	return identity.Active
}

// Standing returns TokenStatus.Entity for a token that need not be stored.
func (ts *Tokens) Standing(rec *token.Record) identity.Standing {
	return ts.identities.standing(rec.Login)
}

// callerChanged reports whether the entity of a caller makes an authorisation at epoch outdated.
// anyPolicy tests the caller's own policies.
func (a *identityArea) callerChanged(l token.Login, epoch uint64, anyPolicy func(match func(string) bool) bool) bool {
	if epoch == a.rules.epoch {
		return false
	}
	e, ok := a.store.OfToken(l.Entity)
	if !ok {
		return false
	}
	policies := a.store.Policies(&e)
	if a.store.ChangedSince(&e, epoch) || a.rules.PoliciesChanged(policies, epoch) {
		return true
	}
	return e.LoginMetadataChangedSince(epoch) && (anyPolicy(a.rules.readsAliases) || slices.ContainsFunc(policies, a.rules.readsAliases))
}

// readsAliases reports whether a policy may have a template with the metadata of an alias.
func (r *Rules) readsAliases(name string) bool {
	p, _ := r.Policy(name)
	return strings.Contains(p.Text, "identity.entity.aliases")
}

// batchLogin returns the login of a batch token. A child from before IdentityVersion does not
// contain the entity of its parent.
func (ts *Tokens) batchLogin(b *BatchToken) token.Login {
	if b.Parent == "" || b.Login.Entity != "" || ts.meta.version < IdentityVersion {
		return b.Login
	}
	parent := ts.forest.FindAccessor(b.Parent)
	if parent == 0 {
		return b.Login
	}
	return ts.forest.Token(parent).Login().ForChild("")
}

func (ts *Tokens) batchRecord(b *BatchToken, h token.Hash) token.Record {
	rec := b.Record(h)
	rec.Login, rec.Limits = ts.batchLogin(b), ts.batchLimits(b)
	return rec
}

// BatchRecord is BatchToken.Record with the entity and the ceilings that the token inherits.
func (m *Machine) BatchRecord(b *BatchToken, h token.Hash) token.Record {
	return m.tokens.batchRecord(b, h)
}

// BatchStatus returns the status of a batch token.
func (ts *Tokens) BatchStatus(b *BatchToken, now token.Instant) TokenStatus {
	return TokenStatus{Locks: ts.BatchLocks(b, now), Entity: ts.identities.standing(ts.batchLogin(b)), Budgets: ts.budgets.Chain(b.Budget, now)}
}

// assignEntity completes the entities of a token that its caller creates. It has the entity of its
// parent, unless its role lets it have that of an alias. It returns a refusal and false if the
// record claims anything else.
func (ts *Tokens) assignEntity(rec *token.Record, x *applyContext) (r Result, ok bool) {
	asked := rec.Login
	if ts.meta.version < IdentityVersion {
		if !asked.IsZero() {
			return refuse(Invalid, refusal.LoginTokenWithoutLogin), false
		}
		return r, true
	}
	var parent token.Login
	if x.caller != 0 && !rec.Orphan() {
		parent = ts.forest.Token(x.caller).Login()
	}
	rec.Login = parent.ForChild(asked.Entity)
	switch {
	case asked.Mount != "" || asked.Data != "" || rec.Login.Entity != parent.Entity && rec.Role == "":
		return refuse(Invalid, refusal.LoginTokenWithoutLogin), false
	case rec.Login.CountEntities() > token.MaxEntities:
		return refuse(Invalid, refusal.TooManyTokenEntities, token.MaxEntities), false
	case rec.Login.Entity != parent.Entity && ts.identities.store.Standing(rec.Login.Entity) != identity.Active:
		return refuse(Forbidden, refusal.PermissionDenied), false
	}
	return r, true
}

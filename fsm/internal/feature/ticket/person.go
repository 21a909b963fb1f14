package ticket

import (
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// person describes the holder of an own login.
type person struct {
	entity  identity.Entity // the present one, after merges
	account string          // see token.Proof.Account
}

// is reports whether Grove knows p and other to be one person.
func (p *person) is(other *person) bool {
	return p.entity.ID == other.entity.ID || p.account == other.account
}

// personOf returns the holder of the token ref, or a refusal unless that token is a person's own login
// in the namespace home. Such a token comes straight from a login method that has named a person's
// account, has an entity, and has been in no other hands. ref may be 0.
func personOf(m *core.Machine, ref forest.Ref, home namespace.ID) (person, error) {
	if ref == 0 {
		return person{}, refusal.New(refusal.NotOwnLogin)
	}
	rec := m.Tokens.Forest.Record(ref)
	if rec.Namespace() != home {
		return person{}, refusal.New(refusal.LoginOfOtherNamespace)
	}
	proof := rec.Login.Proof.Unpack()
	entity, hasEntity := m.Identities().OfToken(rec.Login.Entity)
	// An origin shows that the credential of the login came from another token, or that another holder
	// has obtained a key by a rotation.
	isUnderived := rec.FromLogin() && rec.Orphan() && rec.Login.Origin == "" && rec.Limits == ""
	switch {
	case !isUnderived, !hasEntity, proof.Pinned:
		return person{}, refusal.New(refusal.NotOwnLogin)
	case proof.Account == "":
		return person{}, refusal.New(refusal.LoginWithoutAccount)
	case rec.UseLimited():
		return person{}, refusal.New(refusal.LoginWithLimitedUses)
	}
	return person{entity, proof.Account}, nil
}

// CheckOwnLogin returns an error unless the token h is a person's own login in the namespace home.
func CheckOwnLogin(m *core.Machine, home namespace.ID, h token.Hash, now token.Instant) error {
	if _, err := personOf(m, findToken(m, h, now), home); err != nil {
		return errorOf(core.RefuseFor(core.Forbidden, err))
	}
	return nil
}

// findToken returns the token h if it is alive at now, and otherwise 0.
func findToken(m *core.Machine, h token.Hash, now token.Instant) forest.Ref {
	if ref := m.Tokens.Forest.Find(h); m.Tokens.Forest.Alive(ref, m.Now(now)) {
		return ref
	}
	return 0
}

func errorOf(refused core.Result) error {
	return &core.Error{Code: refused.Code, Message: refused.Refusal.Error()}
}

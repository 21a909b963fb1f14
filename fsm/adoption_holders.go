package fsm

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// A holder's revocation by filter also covers the matches among the tokens that the old server has issued
// to its entity. These revocations have their own bounds, and hold only the tokens that can descend from
// that entity's, so that a holder cannot stop the adoption. A descendant has the same entity, unless a
// token role has given it or an ancestor the entity of an alias of the token store.

// anyAlias stands among Survivors.Holders if a match may have descendants with other entities.
const anyAlias = "*"

// The bounds of the revocations of one entity.
const (
	maxHolderRevocations = 64
	maxHolderFilter      = 1024 // bytes
)

// barOwn remembers a holder's filter. Beyond the bounds, one revocation of the path of all tokens
// replaces those of the entity. It bars them, and a sweep revokes none.
func (m *Machine) barOwn(entity, text string) {
	if !m.holdsAdoption() {
		return
	}
	a := &m.adoptions
	r := RecentRevocation{At: m.meta.at, Prefix: "auth", Entity: entity, BarsOnly: !a.Active(m.meta.at)}
	r.Number = a.Hold.addUnswept(r.At)
	a.Hold.LastHolder = r.Number
	revocations := recentRevocations{r}
	if len(text) <= maxHolderFilter {
		if f, err := m.FilterDialect().Parse(text); err == nil && !f.Empty() {
			r.Prefix, r.Filter, r.Dialect, r.bounded = "", text, m.FilterDialect(), f.Bounded()
			if all := append(slices.Clip(ordered.At(a.holders, entity)), r); len(all) <= maxHolderRevocations && !all.tooMany() {
				revocations = all
			}
		}
	}
	a.putHolder(entity, revocations)
}

func (a *Adoptions) putHolder(entity string, revocations recentRevocations) {
	weight := 0
	for _, r := range revocations {
		weight += adoptionBytes + len(r.Filter) + adoptionBytes*len(r.bounded.Conditions())
	}
	a.holders = ordered.Put(a.holders, entity, revocations, weight)
}

// revocationsFor returns the entity of a token of the old server, and the revocations of many tokens
// that may cover it.
func (ts *Tokens) revocationsFor(entity string) (identity.Entity, recentRevocations) {
	e, _ := ts.identities.store.OfToken(entity)
	revocations := slices.Clip(ts.adoptions.revocations)
	for _, id := range ts.identities.store.AllIDs(entity) {
		revocations = append(revocations, ordered.At(ts.adoptions.holders, id)...)
	}
	return e, revocations
}

// awaitsHolder reports whether a token with a parent at the old server may descend from a match of a
// holder's revocation that still lives there. A revocation that no sweep has followed counts if its
// number is at most through.
func (ts *Tokens) awaitsHolder(rec *token.Record, through uint64) bool {
	h := &ts.adoptions.Hold
	if h.Unswept == 0 || rec.Login.Entity == "" { // a child never loses the entity of its parent
		return false
	}
	isLeft := func(holder string) bool { return strings.Contains(","+h.Holders+",", ","+holder+",") }
	e, revocations := ts.revocationsFor(rec.Login.Entity)
	if (min(h.LastHolder, through) > h.Swept || isLeft(anyAlias)) && (rec.Role != "" || hasTokenAlias(&e)) {
		return true
	}
	return slices.ContainsFunc(revocations, func(r RecentRevocation) bool {
		return r.Entity != "" && r.At >= h.Unswept && (h.Swept < r.Number && r.Number <= through || isLeft(r.Entity))
	})
}

// hasTokenAlias reports whether a token role can give its tokens the entity e.
func hasTokenAlias(e *identity.Entity) bool {
	for alias := range e.Aliases.All {
		if strings.HasPrefix(alias.Mount, "auth_token_") { // the accessor of a login method has its type
			return true
		}
	}
	return false
}

// restoreRevocation adds the next row of a snapshot.
func (a *Adoptions) restoreRevocation(r RecentRevocation) error {
	if r.Entity == "" {
		return a.revocations.restore(r)
	}
	revocations := ordered.At(a.holders, r.Entity)
	err := revocations.restore(r)
	a.putHolder(r.Entity, revocations)
	return err
}

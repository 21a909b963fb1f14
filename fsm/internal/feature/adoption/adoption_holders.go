package adoption

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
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
func barOwn(m *core.Machine, entity, text string) {
	if !holdsAdoption(m) {
		return
	}
	a := Of(m)
	r := core.RecentRevocation{At: m.Meta.At, Prefix: "auth", Entity: entity, BarsOnly: !a.Active(m.Meta.At)}
	r.Number = a.Hold.addUnswept(r.At)
	a.Hold.LastHolder = r.Number
	revocations := core.RecentRevocations{r}
	if len(text) <= maxHolderFilter {
		if f, err := m.FilterDialect().Parse(text); err == nil && !f.Empty() {
			r.Prefix, r.Filter, r.Dialect, r.Bounded = "", text, m.FilterDialect(), f.Bounded()
			if all := append(slices.Clip(ordered.At(a.holders, entity)), r); len(all) <= maxHolderRevocations && !all.TooMany() {
				revocations = all
			}
		}
	}
	a.putHolder(entity, revocations)
}

func (a *Adoptions) putHolder(entity string, revocations core.RecentRevocations) {
	weight := 0
	for _, r := range revocations {
		weight += adoptionBytes + len(r.Filter) + adoptionBytes*len(r.Bounded.Conditions())
	}
	a.holders = ordered.Put(a.holders, entity, revocations, weight)
}

// revocationsFor returns the entity of a token of the old server, and the revocations of many tokens
// that may cover it.
func revocationsFor(m *core.Machine, entity string) (identity.Entity, core.RecentRevocations) {
	e, _ := m.Identities().OfToken(entity)
	revocations := slices.Clip(Of(m).revocations)
	for _, id := range m.Identities().AllIDs(entity) {
		revocations = append(revocations, ordered.At(Of(m).holders, id)...)
	}
	return e, revocations
}

// awaitsHolder reports whether a token with a parent at the old server may descend from a match of a
// holder's revocation that still lives there. A revocation that no sweep has followed counts if its
// number is at most through.
func awaitsHolder(m *core.Machine, rec *token.Record, through uint64) bool {
	h := &Of(m).Hold
	if h.Unswept == 0 || rec.Login.Entity == "" { // a child never loses the entity of its parent
		return false
	}
	isLeft := func(holder string) bool { return strings.Contains(","+h.Holders+",", ","+holder+",") }
	e, revocations := revocationsFor(m, rec.Login.Entity)
	if (min(h.LastHolder, through) > h.Swept || isLeft(anyAlias)) && (rec.Role != "" || hasTokenAlias(&e)) {
		return true
	}
	return slices.ContainsFunc(revocations, func(r core.RecentRevocation) bool {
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
func (a *Adoptions) restoreRevocation(r core.RecentRevocation) error {
	if r.Entity == "" {
		return a.revocations.Restore(r)
	}
	revocations := ordered.At(a.holders, r.Entity)
	err := revocations.Restore(r)
	a.putHolder(r.Entity, revocations)
	return err
}

package hosting

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// PluginUse is the mount of a plugin that a source has used, or may have used.
type PluginUse struct {
	// These are empty for the former mounts whose names are forgotten. Path is the last one that was recorded.
	UUID, Path, Type, Accessor string
	// Certain is false if only records that have lost their callers may be the source's.
	Certain bool
	// Last is a time after which the source has sent no request there.
	Last token.Instant
	// Unlisted is the number of the mount's unlisted intents if the source may have made one of them, and otherwise 0.
	Unlisted uint64
}

// KnownUses returns the uses at now. Below UsesVersion, anybody may have used each mount.
func KnownUses(m *core.Machine, now token.Instant) Uses {
	us := *UsesOf(m)
	if !m.Meta.Supports(UsesVersion) {
		us.recordUnknownUses(m, now)
	}
	return us
}

// Of returns the mounts that a source has used, or may have used, in the order of their UUIDs. It reads all records.
// If the source is one credential, its step rules out more of the merged records. That step may be zero.
func (us Uses) Of(s *token.Source, own token.Step) []PluginUse {
	search := useSearch{source: s, own: own}
	mounts := ordered.Values(us.byMount)
	found := make([]PluginUse, len(mounts))
	for i, um := range mounts {
		search.findCallers(um, &found[i])
	}
	for i, um := range mounts { // the callers of any mount may have shown the step
		search.findMerged(um, &found[i])
	}
	return slices.DeleteFunc(found, func(u PluginUse) bool { return u.Last == 0 })
}

// include adds the requests of a record.
func (found *PluginUse) include(um *usedMount, p usePeriod, since token.Instant) {
	found.UUID, found.Path, found.Type, found.Accessor = um.UUID, um.Path, um.Type, um.Accessor
	found.Last = max(found.Last, p.Last)
	if um.Unlisted.Count > 0 && p.LastUnlisted >= max(um.Unlisted.First, since) {
		found.Unlisted = um.Unlisted.Count
	}
}

// useSearch is the state of Uses.Of.
type useSearch struct {
	source *token.Source
	own    token.Step
}

// findCallers judges each caller by the lease that its request could have got.
func (q *useSearch) findCallers(um *usedMount, found *PluginUse) {
	s := q.source
	for _, u := range ordered.All(um.callers.byKey) {
		caller := u.Origin.Unpack()
		if q.own.ID == 0 {
			q.own = s.StepIn(caller)
		}
		if u.Last < s.Since {
			continue
		}
		trail := caller.Then(u.issued(max(u.First, s.Since)))
		if s.Covers(trail) {
			found.Certain = true
		} else if !s.Undecided(trail) && !q.isInside(um, u) {
			continue
		}
		found.include(um, u.usePeriod, s.Since)
	}
}

func (q *useSearch) findMerged(um *usedMount, found *PluginUse) {
	earliest := max(q.source.Since, q.own.At, 1)
	for _, u := range ordered.All(um.classes.byKey) {
		if u.Last < earliest {
			continue
		}
		if slices.ContainsFunc(u.Origin.Unpack().Then(u.issued(0))[0], q.mayBeOfClass) || q.isInside(um, u) {
			found.include(um, u.usePeriod, earliest)
		}
	}
	if um.Anybody.Last >= earliest {
		found.include(um, um.Anybody, earliest)
	}
}

func (q *useSearch) mayBeOfClass(class token.Step) bool {
	switch {
	case class.Lossy:
		return true
	case len(q.source.Tokens) == 0:
		return q.source.Names(&class)
	}
	return q.own.ID == 0 || class == classOf(q.own)
}

// isInside reports whether the source is a path in a secrets engine, such as a role. Records have only the mount.
func (q *useSearch) isInside(um *usedMount, u *use) bool {
	return !u.isAtLoginMethod() && (strings.HasPrefix(q.source.Path, u.Path) || strings.HasPrefix(q.source.Path, um.Path))
}

// issued returns the step of what a request has obtained. A login method issues only by logins, which have no record.
func (u *use) issued(at token.Instant) token.Step {
	if u.isAtLoginMethod() {
		return token.NewStep(token.LeaseStep, 0, at, "")
	}
	return token.NewStep(token.LeaseStep, 0, at, strings.TrimSuffix(u.Path, "/"))
}

func (u *use) isAtLoginMethod() bool { return strings.HasPrefix(namespace.NameOf(u.Path), "auth/") }

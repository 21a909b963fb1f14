package search

import (
	"slices"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
)

// confinement limits a Search to one namespace and those below it. A nil confinement limits nothing.
type confinement struct {
	home       namespace.ID
	namespaces namespace.Table
}

func newConfinement(home namespace.ID, namespaces namespace.Table) *confinement {
	if home.Prefix() == "" {
		return nil
	}
	return &confinement{home, namespaces}
}

// admits reports whether the search may show a token with that source path.
func (c *confinement) admits(sourcePath string) bool {
	return c == nil || c.namespaces.Reaches(c.home, namespace.Of(sourcePath))
}

// qualify turns the paths of the targets into keys.
func (c *confinement) qualify(targets *RevocationTargets) {
	if c != nil {
		targets.Prefixes = c.home.Keys(targets.Prefixes)
		c.home.Qualify(&targets.Lease)
	}
}

// NewIn is New for a namespace. Whatever the filter, it finds only the tokens in and below that namespace. Its
// results have paths and the IDs of leases as keys.
func NewIn(f *core.Frozen, home namespace.ID, now token.Instant) *Search {
	s := New(f, now)
	if s.within = newConfinement(home, f.Namespaces()); s.within != nil {
		s.View.Confine(s.within.admits)
	}
	return s
}

// visibleParent returns the parent of a token, or 0 if that belongs to a namespace above the searched one.
func (s *Search) visibleParent(ref forest.Ref) forest.Ref {
	if parent := s.View.Parent(ref); parent != 0 && s.within.admits(s.View.Path(parent)) {
		return parent
	}
	return 0
}

// owners returns the entities whose names the search may read.
func (s *Search) owners() *identity.Frozen {
	if s.within == nil {
		return s.identities
	}
	return s.identities.In(s.within.home)
}

// staysInNamespace reports whether all matches of f lie in or below the namespace of the command that is being
// applied. The filter must require that namespace, or an owner that belongs to it.
func staysInNamespace(m *core.Machine, f *filter.Filter) bool {
	home := m.Namespaces.Acting()
	return home == namespace.Root || slices.ContainsFunc(f.Required(), func(c *filter.Condition) bool {
		if c.Field == filter.Owner {
			e, stored := m.Identities().OfToken(c.Value)
			return stored && home.Owns(e.Name)
		}
		return c.Field == filter.NamespaceID && c.Operator == filter.Equal && c.Value == string(home)
	})
}

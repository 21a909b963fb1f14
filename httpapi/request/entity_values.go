package request

import (
	"slices"

	"github.com/tokengrove/grove/engine/selector"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/token"
)

// EntityValues holds the values of selectors for the entity of a token, at one moment. It shares
// immutable parts of the state, so it needs no lock. The zero value has no entity.
type EntityValues struct {
	// id is the entity ID that the token names. For a token of an earlier release, no entity with
	// that ID may be stored.
	id     string
	entity identity.Entity
	groups []*identity.Group // without the groups that are withheld from the token
	login  loginValues
	mounts fsm.MountPaths
}

// entityValues returns the values for rec. Without withGroups, the entity seems to have no groups.
func entityValues(view fsm.ScopeView, rec *token.Record, withGroups bool) EntityValues {
	if rec.Login.Entity == "" || !view.TemplatesApply() {
		return EntityValues{}
	}
	v := EntityValues{id: rec.Login.Entity, mounts: view.MountTable().Paths()}
	if e, ok := view.Identities().OfToken(v.id); ok {
		v.entity = e
		v.login = loginValuesOf(view, rec)
		if withGroups {
			view.WithholdGroups(&e, rec.Login.Proof)
			v.groups = view.Identities().Groups(&e)
		}
	}
	return v
}

// EntityValues returns the values of selectors for a token.
func (n *Node) EntityValues(rec *token.Record) *EntityValues {
	v := new(EntityValues)
	n.homeOf(rec).View(func(view fsm.ScopeView) { *v = entityValues(view, rec, true) })
	return v
}

// HideGroups removes the groups from v, so that selectors of groups have no values.
func (v *EntityValues) HideGroups() { v.groups = nil }

// ID returns the ID of the entity, or of the one into which it was merged. It is "" for no entity.
func (v *EntityValues) ID() string {
	if named, _ := identity.ParseID(v.id); v.entity.ID.IsZero() || named == v.entity.ID {
		return v.id
	}
	return v.entity.ID.String()
}

// AliasName returns the entity's name at the login method with the given accessor, or "".
func (v *EntityValues) AliasName(accessor string) string {
	alias, _ := v.entity.Aliases.On(accessor)
	return alias.Name
}

// Text implements acl.Identity.
func (v *EntityValues) Text(s *selector.Selector) string {
	switch {
	case s.Object == selector.GroupByID || s.Object == selector.GroupByName:
		return groupText(v.group(s), s)
	case s.Key != "":
		return v.pairs(s).get(s.Key)
	case s.Object == selector.Entity && s.Field == selector.ID:
		return v.ID()
	case s.Object == selector.Entity:
		return v.entity.Name
	}
	a, ok := v.alias(s)
	if ok && s.Field == selector.ID {
		return a.ID.String()
	}
	return a.Name
}

// Map implements idtoken.Entity.
func (v *EntityValues) Map(s *selector.Selector) map[string]string {
	if s.Object != selector.GroupByID && s.Object != selector.GroupByName {
		return v.pairs(s).toMap()
	}
	if g := v.group(s); g != nil {
		return g.Metadata
	}
	return nil
}

// Groups implements idtoken.Entity.
func (v *EntityValues) Groups() (ids, names []string) {
	for _, g := range v.groups {
		ids, names = append(ids, g.ID.String()), append(names, g.Name)
	}
	return ids, names
}

// pairs returns the metadata of the entity or of an alias.
func (v *EntityValues) pairs(s *selector.Selector) pairs {
	if s.Object == selector.Entity {
		return pairs{stored: v.entity.Metadata}
	}
	if a, ok := v.alias(s); ok {
		return v.aliasPairs(&a, s.Field == selector.CustomMetadata)
	}
	return pairs{}
}

func (v *EntityValues) alias(s *selector.Selector) (identity.Alias, bool) {
	if s.Object == selector.AliasByAccessor {
		return v.entity.Aliases.On(s.Ref)
	}
	if mt, ok := v.mounts.Get(s.Ref); ok {
		return v.entity.Aliases.On(mt.Accessor)
	}
	return identity.Alias{}, false
}

// group returns the group that s names, or nil if the entity is not a member.
func (v *EntityValues) group(s *selector.Selector) *identity.Group {
	id, _ := identity.ParseID(s.Ref)
	i := slices.IndexFunc(v.groups, func(g *identity.Group) bool {
		if s.Object == selector.GroupByID {
			return g.ID == id
		}
		return s.Object == selector.GroupByName && g.Name == s.Ref
	})
	if i < 0 {
		return nil
	}
	return v.groups[i]
}

func groupText(g *identity.Group, s *selector.Selector) string {
	switch {
	case g == nil:
		return ""
	case s.Field == selector.ID:
		return g.ID.String()
	case s.Field == selector.Name:
		return g.Name
	}
	return g.Metadata[s.Key]
}

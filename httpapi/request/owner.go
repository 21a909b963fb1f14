package request

import (
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/wire"
)

var issuerFilterFeature = Feature{Name: "a filter on issuer", Since: fsm.CreatorVersion}

var ownerFilterFeature = Feature{Name: "a filter on owner or group", Since: fsm.IdentityVersion}

// Owner returns the present owner of the tokens that store an entity ID. It must not be called
// inside a view.
func (s ScopeReader) Owner(entity string) (o fsm.Owner) {
	if entity != "" {
		s.View(func(v fsm.ScopeView) { o = v.Owner(entity) })
	}
	return o
}

// EntityLabel returns the wire.EntityLabel of an entity, or "" if the ID stands for no stored one.
func (s ScopeReader) EntityLabel(entity string) (label string) {
	if entity != "" {
		s.View(func(v fsm.ScopeView) {
			e, _ := v.Identities().OfToken(entity)
			label = EntityLabel(&e, v.MountTable().ByAccessor)
		})
	}
	return label
}

// OwnerLabel returns the label of a token's entity in the namespace of that token.
func (n *Node) OwnerLabel(rec *token.Record) string {
	return n.homeOf(rec).EntityLabel(rec.Login.Entity)
}

// EntityLabel returns the wire.EntityLabel of a stored entity.
func EntityLabel(e *identity.Entity, findMount func(accessor string) (mount.Mount, bool)) string {
	name := namespace.NameOf(e.Name)
	if !wire.IsGeneratedEntityName(name) {
		return name
	}
	var aliases []wire.Alias
	for a := range e.Aliases.All {
		mt, _ := findMount(a.Mount)
		aliases = append(aliases, wire.Alias{
			Name: a.Name, MountAccessor: a.Mount, MountPath: namespace.NameOf(mt.Path), MountType: mt.Type,
			Metadata: a.Metadata.Map(),
		})
	}
	return wire.EntityLabel(name, aliases)
}

// FindEntity resolves an ID, a name, or METHOD:NAME for an alias. METHOD is the path of a login method, with
// or without auth/, or its accessor.
func FindEntity(v fsm.ScopeView, text string) (identity.Entity, bool) {
	if e, found := v.Identities().Find(text); found || !strings.Contains(text, ":") {
		return e, found
	}
	return v.Identities().EntityByAlias(parseAlias(v, text))
}

// parseAlias splits METHOD:NAME.
func parseAlias(v fsm.ScopeView, text string) (accessor, name string) {
	method, name, _ := strings.Cut(text, ":")
	if mt, ok := v.MountTable().Get("auth/" + strings.TrimPrefix(strings.Trim(method, "/"), "auth/") + "/"); ok {
		return mt.Accessor, name
	}
	return method, name
}

// UnknownOwners returns the conditions of a filter that name no entity or group.
func (s ScopeReader) UnknownOwners(f *filter.Filter) (unknown []*filter.Condition) {
	if f.ReadsOwners() {
		s.View(func(v fsm.ScopeView) { unknown = v.UnknownOwners(f) })
	}
	return unknown
}

// checkOwners warns if the filter names an owner or a group that does not exist. It refuses a write
// whose filter negates such a name, because the misspelled `owner != "amyy"` selects every token.
func (s Selection) checkOwners(f *filter.Filter) error {
	rq := s.rq
	if !f.ReadsOwners() {
		return nil
	}
	if err := ownerFilterFeature.Check(rq.Node); err != nil {
		return err
	}
	if f.Uses(filter.Issuer) && issuerFilterFeature.Missing(rq.Node) {
		return issuerFilterFeature.Refusal()
	}
	for _, c := range rq.Scope().UnknownOwners(f) {
		if rq.Op == acl.Update && f.Negates(c) {
			return apierror.BadRequest("invalid filter: no %s has the name or ID %.64q, "+
				"so its negation would match every token", c.Name, c.Value)
		}
		rq.Warn("no %s has the name or ID %.64q", c.Name, c.Value)
	}
	return nil
}

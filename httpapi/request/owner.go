package request

import (
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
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

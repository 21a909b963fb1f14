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
// inside Store.View.
func (n *Node) Owner(entity string) (o fsm.Owner) {
	if entity != "" {
		n.Store.View(func(m *fsm.Machine) { o = m.Owner(entity) })
	}
	return o
}

// FindEntity resolves an ID, a name, or METHOD:NAME for an alias. METHOD is the path of a login method, with
// or without auth/, or its accessor.
func FindEntity(m *fsm.Machine, text string) (identity.Entity, bool) {
	if e, found := m.Identities().Find(text); found || !strings.Contains(text, ":") {
		return e, found
	}
	return m.Identities().EntityByAlias(parseAlias(m, text))
}

// parseAlias splits METHOD:NAME.
func parseAlias(m *fsm.Machine, text string) (accessor, name string) {
	method, name, _ := strings.Cut(text, ":")
	if mt, ok := m.MountTable().Get("auth/" + strings.TrimPrefix(strings.Trim(method, "/"), "auth/") + "/"); ok {
		return mt.Accessor, name
	}
	return method, name
}

// UnknownOwners returns the conditions of a filter that name no entity or group.
func (n *Node) UnknownOwners(f *filter.Filter) (unknown []*filter.Condition) {
	if f.ReadsOwners() {
		n.Store.View(func(m *fsm.Machine) { unknown = m.UnknownOwners(f) })
	}
	return unknown
}

// checkOwners warns of a misspelled owner or group. It refuses a write that negates one, because
// `owner != "amyy"` selects every token.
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
	for _, c := range rq.Node.UnknownOwners(f) {
		if rq.Op == acl.Update && f.Negates(c) {
			return apierror.BadRequest("invalid filter: no %s has the name or ID %.64q, "+
				"so its negation would match every token", c.Name, c.Value)
		}
		rq.Warn("no %s has the name or ID %.64q", c.Name, c.Value)
	}
	return nil
}

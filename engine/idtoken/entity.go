package idtoken

import (
	"maps"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine/selector"
)

// AccessorClaim names the token behind a JWT whose subject is an entity. It is empty for a batch
// token without a parent, and no other JWT has it.
const AccessorClaim = "grove_accessor"

// NoLoginClaim marks an identity token that must not log in at Grove.
const NoLoginClaim = "grove_no_login"

// TrailClaim holds the encrypted token.Trail of a JWT, which a login with it continues.
const TrailClaim = "grove_trail"

// OriginClaim holds the fsm.Machine.Origin of a JWT. Only those of release 0.5.0 and earlier lack it.
const OriginClaim = "grove_origin"

// BatchClaim holds the batch token that has fetched a JWT, encrypted so that only introspection can
// use it.
const BatchClaim = "grove_batch"

// Entity supplies the values of selectors. Missing values are zero.
type Entity interface {
	// Text returns the value of a selector for which IsText holds.
	Text(*selector.Selector) string
	// Map returns the value of a selector that stands for all metadata of an object.
	Map(*selector.Selector) map[string]string
	// Groups lists the groups of which the entity is a direct or indirect member.
	Groups() (ids, names []string)
}

// noEntity is the Entity of a token that has none.
type noEntity struct{}

func (noEntity) Text(*selector.Selector) string           { return "" }
func (noEntity) Map(*selector.Selector) map[string]string { return nil }
func (noEntity) Groups() (ids, names []string)            { return nil, nil }

// entityValue returns the value of s. A missing value is empty, never null.
func entityValue(e Entity, s *selector.Selector) any {
	switch {
	case s.IsText():
		return e.Text(s)
	case s.Field == selector.GroupIDs:
		ids, _ := e.Groups()
		return append([]string{}, ids...)
	case s.Field == selector.GroupNames:
		_, names := e.Groups()
		return append([]string{}, names...)
	}
	return maps.Collect(maps.All(e.Map(s)))
}

// hasTokenMeaning reports whether s is one of the selectors that stood for fields of the token
// before there were entities: the entity's own ID, name and metadata.
func hasTokenMeaning(s *selector.Selector) bool {
	return s.Object == selector.Entity && s.Field != selector.GroupIDs && s.Field != selector.GroupNames
}

// hasSelector reports whether the template has a selector that satisfies match.
func (r *Role) hasSelector(match func(*selector.Selector) bool) bool {
	return slices.ContainsFunc(placeholder.FindAllString(r.Template, -1), func(p string) bool {
		s, ok := selector.Parse(strings.Trim(p, "{}"))
		return ok && match(&s)
	})
}

// HasSelectorsOfToken reports whether the template has selectors that stand for fields of the token.
func (r *Role) HasSelectorsOfToken() bool {
	return !r.EntitySelectors && r.hasSelector(hasTokenMeaning)
}

// NeedsEntities reports whether the template has selectors that releases without entities refuse.
func (r *Role) NeedsEntities() bool {
	return r.hasSelector(func(s *selector.Selector) bool { return !hasTokenMeaning(s) })
}

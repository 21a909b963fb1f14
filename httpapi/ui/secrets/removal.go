package secrets

import (
	"fmt"
	"slices"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

// removal is one way to remove a version or a secret. A page has one button, which leads to the
// mildest way. The confirmation then offers those that remove more.
type removal struct {
	action
	Name, Title, URL string
}

// removals returns the ways to remove a version that can allows, the mildest first.
func removals(at location, v version, current bool, can map[string]bool) (ways []removal) {
	applies := map[string]bool{
		"delete":         v.Number > 0 && v.Readable(),
		"delete-current": current && v.Readable() && (v.Number == 0 || !can["delete"]),
		"destroy":        v.Number > 0 && !v.Destroyed,
		"erase":          true,
	}
	for _, a := range actionsOf(at) {
		way := removal{a, a.name, a.Verb + " the whole secret", at.URL("action") + "&do=" + a.name}
		if v.Number > 0 && a.name != "erase" {
			way.Title, way.URL = fmt.Sprintf("%s version %d", a.Verb, v.Number), fmt.Sprint(way.URL, "&version=", v.Number)
		}
		if applies[a.name] && can[a.name] {
			ways = append(ways, way)
		}
	}
	return ways
}

// furtherThan returns the ways that cannot be undone and remove more than a.
func (a action) furtherThan(ways []removal) []removal {
	return slices.DeleteFunc(ways, func(way removal) bool { return !way.Final || way.name == a.name || a.name == "erase" })
}

// permittedActions returns the set of the names of the actions that the user may take.
func permittedActions(c *page.Context, at location) map[string]bool {
	var needs []page.Permission
	for _, a := range actionsOf(at) {
		needs = append(needs, a.need(at))
	}
	can := map[string]bool{}
	for i, allowed := range c.CanEach(needs...) {
		can[actionsOf(at)[i].name] = allowed
	}
	return can
}

// Removal returns the mildest way to remove the shown version or the secret, or nil.
func (s *secret) Removal() *removal {
	ways := removals(s.At, s.Shown, s.ValuesErr != nil || s.Shown.Number == s.Current(), s.Can)
	if len(ways) == 0 {
		return nil
	}
	return &ways[0]
}

// VersionRemoval is Removal for a row of the history, which never leads to the whole secret.
func (s *secret) VersionRemoval(v version) *removal {
	ways := removals(s.At, v, v.Number == s.Current(), s.Can)
	if len(ways) == 0 || ways[0].name == "erase" {
		return nil
	}
	return &ways[0]
}

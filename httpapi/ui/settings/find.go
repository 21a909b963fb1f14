package settings

import (
	"maps"
	"slices"
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

// findObjects implements page.Finder for the objects that the first page of the area lists.
func (a *area) findObjects(c *page.Context, text string) (matches []page.Match, err error) {
	col, names := &collection{Area: a}, []string(nil)
	switch {
	case a == tokenRoles:
		col.Mount = &mount{Name: tokenMount, Type: tokenMount}
		names, err = c.List(page.Path("auth/token/roles"))
	case a.schema != nil:
		names, err = c.List(a.tablePath())
	default:
		var entries table
		entries, _, err = a.readTable(c)
		names = slices.Collect(maps.Keys(entries))
	}
	return page.MatchNames(names, text, strings.TrimSuffix(a.Link.Label, "s"), col.ObjectURL), err
}

package holderui

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

// nameFamily describes objects with which the user can issue something, such as token roles.
type nameFamily struct {
	list           string // the path that lists the names
	prefix, suffix string // surround a name in the path that issues
	capability     string
}

func (f nameFamily) path(name string) page.APIPath {
	if f.suffix == "" {
		return page.Path(f.prefix, name)
	}
	return page.Path(f.prefix, name, f.suffix)
}

// ruledNames returns the names that the user's rules allow one by one, and whether a rule with a
// wildcard may allow others. It calls the API only through Context.Access.
func (f nameFamily) ruledNames(c *page.Context) (names []string, others bool) {
	for _, r := range c.Access().RulesBelow(f.prefix) {
		name, rest, hasRest := strings.Cut(r.Path, "/")
		switch {
		case !r.Allows(f.capability):
		case r.Prefix && !hasRest:
			others = true
		case name != "" && (rest == f.suffix || r.Prefix && strings.HasPrefix(f.suffix, rest)) &&
			hasRest == (f.suffix != ""):
			names = append(names, name)
		}
	}
	return names, others
}

// usableNames returns the names that the user may use. unlisted reports that there may be more,
// which the user has to type.
func (f nameFamily) usableNames(c *page.Context) (names []string, unlisted bool) {
	names, unlisted = f.ruledNames(c)
	if c.Can(page.Need(f.list+"/", "list")) {
		if listed, err := c.List(page.Path(f.list)); err == nil {
			names, unlisted = listed, len(listed) > maxOffers
		}
	}
	slices.Sort(names)
	names = slices.Compact(names[:min(len(names), maxOffers)])
	needs := make([]page.Permission, len(names))
	for i, name := range names {
		needs[i] = page.Need(f.path(name).String(), f.capability)
	}
	var usable []string
	for i, can := range c.CanEach(needs...) {
		if can {
			usable = append(usable, names[i])
		}
	}
	return usable, unlisted
}

// isOffered reports whether the user's rules allow any name.
func (f nameFamily) isOffered(c *page.Context) bool {
	names, others := f.ruledNames(c)
	return len(names) > 0 || others
}

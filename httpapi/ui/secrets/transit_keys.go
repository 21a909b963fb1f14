package secrets

import (
	"net/url"
	"slices"
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

// transitMount links to the keys of a transit engine.
type transitMount struct {
	Path, URL string
	Keys      []page.Crumb // those that the user's rules name, who may be unable to list them
}

func transitMounts(c *page.Context) (mounts []transitMount) {
	access := c.Access()
	for _, m := range access.Mounts {
		if m.Type != "transit" {
			continue
		}
		query := "?mount=" + url.QueryEscape(strings.TrimSuffix(m.Path, "/"))
		t := transitMount{Path: m.Path, URL: "/ui/lease-engines" + query}
		for _, r := range slices.Concat(access.RulesBelow(m.Path+"encrypt/"), access.RulesBelow(m.Path+"decrypt/")) {
			key := page.Crumb{Label: r.Path, URL: "/ui/lease-engines/transit" + query + "&name=" + url.QueryEscape(r.Path)}
			if !r.Prefix && !slices.Contains(t.Keys, key) {
				t.Keys = append(t.Keys, key)
			}
		}
		mounts = append(mounts, t)
	}
	return mounts
}

package secrets

import (
	"maps"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/catalog"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

// summary is the part of a secret's metadata that the list of its folder shows.
type summary struct {
	Number   int `json:"current_version"`
	Versions map[int]version
}

// Current returns the current version, or nil if the secret has only metadata.
func (s *summary) Current() *version {
	v, exists := s.Versions[s.Number]
	if !exists {
		return nil
	}
	v.Number = s.Number
	return &v
}

// readSummaries describes the secrets on a page. One detailed list does that, unless the user lacks that
// route, or a search has skipped names. The page is usable without them, so errors only leave them out.
func readSummaries(c *page.Context, f *folder) map[string]*summary {
	detailed := f.At.route("detailed-metadata")
	if f.Search == "" && c.Can(page.Need(strings.TrimSuffix(detailed.String(), "/")+"/", "list")) {
		query := page.Parameters("limit", strconv.Itoa(len(f.Names)), "after", c.Query("after"))
		if summaries, err := catalog.KeyInfo[*summary](c, detailed, query); err == nil {
			// The entries of folders and of withheld secrets are empty.
			maps.DeleteFunc(summaries, func(_ string, s *summary) bool { return s.Versions == nil })
			return summaries
		}
	}
	paths := map[string]page.APIPath{}
	for _, name := range f.Names {
		if child := f.At.Child(name); !child.IsFolder() {
			paths[name] = child.route("metadata")
		}
	}
	return catalog.ReadEach[summary](c, paths)
}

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

// readSummaries describes the secrets on a page with one detailed list. A read for each row would exhaust the
// viewer's rate limit. The page is usable without the summaries, so an error only leaves them out.
func (f *folder) readSummaries(c *page.Context) {
	detailed := f.At.route("detailed-metadata")
	if need := page.Need(strings.TrimSuffix(detailed.String(), "/")+"/", "list"); !c.Can(need) {
		f.ForSummaries = need.Explain()
		return
	}
	query := page.Parameters("limit", strconv.Itoa(min(f.span, 10*pageSize)), "after", f.before)
	f.Summaries, _ = catalog.KeyInfo[*summary](c, detailed, query)
	// The entries of folders and of withheld secrets are empty.
	maps.DeleteFunc(f.Summaries, func(_ string, s *summary) bool { return s == nil || s.Versions == nil })
}

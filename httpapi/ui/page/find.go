package page

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"unicode/utf8"
)

const findURL = "/ui/find"

// MaxMatches is the number of objects that the search shows for each link.
const MaxMatches = 5

// The bounds of a text for which objects are searched. The upper one admits a batch token.
const (
	minFindLength = 2
	maxFindBytes  = 4096
)

// Match is a page or an object that the search has found.
type Match struct {
	Name string `json:"name"`
	Kind string `json:"kind"` // such as "Policy"
	URL  string `json:"url"`
}

// Finder returns the objects that match a text, the best first. The text may be a token, so it must
// reach neither an address nor the path of a call. Matches count even if there is an error. An error
// with the status 206 tells the user which objects were left out.
type Finder func(c *Context, text string) ([]Match, error)

// MatchNames returns the first of the names that contain a text in any letter case, the shortest first.
func MatchNames(names []string, text, kind string, url func(name string) string) (matches []Match) {
	text = strings.ToLower(text)
	names = slices.DeleteFunc(slices.Sorted(slices.Values(names)), func(name string) bool {
		return !strings.Contains(strings.ToLower(name), text)
	})
	slices.SortStableFunc(names, func(a, b string) int { return len(a) - len(b) })
	for _, name := range names[:min(len(names), MaxMatches)] {
		matches = append(matches, Match{name, kind, url(name)})
	}
	return matches
}

// findings is the dot of find.html, and the answer to assets/find.js.
type findings struct {
	Searched bool     `json:"-"`
	Pages    []Match  `json:"-"` // the script takes them from the menu
	Objects  []Match  `json:"objects"`
	Notes    []string `json:"notes"` // why objects may be missing
}

// showMatches searches the pages of the user's menu and their objects. It takes the text only from a
// posted form, and never repeats it.
func showMatches(c *Context) error {
	text := strings.TrimSpace(c.Form("find"))
	if len(text) > maxFindBytes || !utf8.ValidString(text) {
		return Errorf(http.StatusBadRequest, "Search for a text of at most %d bytes in UTF-8.", maxFindBytes)
	}
	f := &findings{Searched: text != "", Objects: []Match{}, Notes: []string{}}
	if f.Searched {
		nav, err := c.navigation()
		if err != nil {
			return err
		}
		for _, link := range nav.Links {
			f.search(c, link, text)
		}
	}
	if c.wantsJSON() {
		return c.JSON(f)
	}
	return c.Render(View{Template: "find", Title: "Search", Data: f})
}

// search adds the page of a link if it matches, and its matching objects.
func (f *findings) search(c *Context, link Link, text string) {
	if strings.Contains(strings.ToLower(link.Label+"\n"+link.Group), strings.ToLower(text)) {
		f.Pages = append(f.Pages, Match{link.Label, "Page", link.URL})
	}
	if link.Find == nil || utf8.RuneCountInString(text) < minFindLength {
		return
	}
	matches, err := link.Find(c, text)
	for _, m := range matches[:min(len(matches), MaxMatches)] {
		if !slices.ContainsFunc(f.Objects, func(other Match) bool { return other.URL == m.URL }) {
			f.Objects = append(f.Objects, Match{Plain(truncate(m.Name, 2*shortLength)), Plain(m.Kind), m.URL})
		}
	}
	switch status := Status(err); {
	case status == http.StatusPartialContent:
		f.Notes = append(f.Notes, err.Error())
	case status >= http.StatusTooManyRequests: // any other refusal means that the user can see no match
		f.Notes = append(f.Notes, fmt.Sprintf("%s could not be searched: %s.", link.Label, http.StatusText(status)))
	}
}

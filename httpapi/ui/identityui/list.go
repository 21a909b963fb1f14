package identityui

import (
	"maps"
	"net/url"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/catalog"
	"github.com/tokengrove/grove/httpapi/ui/form"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

const pageSize = 50

// listing is one page of a search.
type listing struct {
	Search           string
	Entities, Groups []object
	Count            int
	Next             string
	// FirstURL and NextURL lead to other pages. They are empty if there is none.
	FirstURL, NextURL string
	Denied            error // the user may not search
}

// Shown returns the number of rows.
func (l *listing) Shown() int { return len(l.Entities) + len(l.Groups) }

// search reads a page of the objects that the query selects. The address of the page holds the
// position in the parameter cursor.
func (k kind) search(c *page.Context, query url.Values, cursor string) (l listing, err error) {
	query.Set("limit", strconv.Itoa(pageSize))
	query.Set("after", c.Query(cursor))
	if err := k.readMatches(c, query, &l); err != nil {
		return l, err
	}
	l.FirstURL, l.NextURL = catalog.PageLinks(c, "", cursor, l.Next)
	l.Search = query.Get("search")
	return l, nil
}

// readMatches also finds a label of the form METHOD:NAME, which the API does not search.
func (k kind) readMatches(c *page.Context, query url.Values, l *listing) error {
	err := c.Read(page.Path(k.searchPath()), query, l)
	if err != nil || l.Count > 0 {
		return err
	}
	if alias := c.AliasLookup(query.Get("search")); alias != nil {
		if o, err := k.lookUp(c, alias); err == nil && o.ID != "" {
			query = maps.Clone(query)
			query.Set("search", o.ID)
			return c.Read(page.Path(k.searchPath()), query, l)
		}
	}
	return nil
}

// searchRelated is search for a part of a page, which stays empty if the user may not search.
func (k kind) searchRelated(c *page.Context, query url.Values, cursor string) (l listing, err error) {
	l, err = k.search(c, query, cursor)
	l.Denied, err = optional(err)
	return l, err
}

// findMatches implements page.Finder.
func (k kind) findMatches(c *page.Context, text string) (matches []page.Match, err error) {
	var l listing
	err = k.readMatches(c, url.Values{"search": {text}, "limit": {strconv.Itoa(page.MaxMatches)}}, &l)
	for _, o := range append(l.Entities, l.Groups...) {
		matches = append(matches, page.Match{Name: o.Label(), Kind: form.Label(k.Noun), URL: k.URL + "/" + o.ID})
	}
	return matches, err
}

func searchText(c *page.Context) []string { return []string{strings.TrimSpace(c.Query("search"))} }

func (k kind) showList(c *page.Context) error {
	l, err := k.search(c, url.Values{"search": searchText(c)}, "after")
	if err != nil {
		return err
	}
	can := c.CanEach(page.Need(k.createPath(), "update"), needPrune)
	return c.Render(page.View{Template: strings.ToLower(k.Title), Title: k.Title, Assets: assets, Found: l.Count > 0,
		Data: struct {
			Listing             *listing
			CanCreate, CanPrune bool
		}{&l, can[0], can[1]}})
}

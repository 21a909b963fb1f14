package tokenui

import (
	"cmp"
	"encoding/json"
	"net/http"
	"slices"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

const (
	tableRows = 50

	// Bounds of the values that a page offers for completion.
	maxSuggestedFields = 16
	maxSuggestedValues = 12
	maxSuggestedLength = 100
)

var searchAssets = []string{"tokens.css", "filter.css", "filter.js"}

// search is the content of the pages that show the matches of a filter.
type search struct {
	Filter filterBox
	Sort   string
	List   tokenList
	Offers offers
	URL    string // of the page, without parameters

	// Only the drawing has these fields.
	Trees     []*branch
	MoreTrees bool // other trees may exist
}

// newSearch lists the tokens that the address selects. A refused filter is part of the result.
func newSearch(c *page.Context, sort string, limit int) (s *search, err error) {
	s = &search{Filter: newFilterBox(c.Query("filter")), Sort: sort, URL: c.Request.URL.Path}
	s.List, err = listTokens(c, listQuery{filter: s.Filter.Text, sort: sort, limit: limit, after: c.Query("after"), before: c.Query("before")})
	if page.Status(err) == http.StatusBadRequest {
		s.Filter.refuse(err)
		return s, nil
	}
	if s.Filter.Text != "" && s.List.Count > 0 {
		s.Offers = offersFor(c, target{Filter: s.Filter})
	}
	return s, err
}

func showTable(c *page.Context) error {
	s, err := newSearch(c, cmp.Or(c.Query("sort"), "-created"), tableRows)
	if err != nil {
		return err
	}
	return c.Render(page.View{Template: "table", Title: "Tokens", Data: s, Status: s.Filter.status(), Assets: searchAssets})
}

// PageURL returns the address of the page "before" or "after" a cursor.
func (s *search) PageURL(direction, cursor string) string {
	return link(s.URL, "filter", s.Filter.Text, "sort", s.Sort, direction, cursor)
}

// column is the heading of a column by which the table can be sorted.
type column struct {
	Label, Class, URL string
	Order             string // the value of aria-sort, "" if the table is sorted by another column
}

// Column returns the heading for a field. Its link reverses an ascending order.
func (s *search) Column(label, field, class string) column {
	col := column{Label: label, Class: class}
	switch s.Sort {
	case field:
		col.Order, field = "ascending", "-"+field
	case "-" + field:
		col.Order = "descending"
	}
	col.URL = link(s.URL, "filter", s.Filter.Text, "sort", field)
	return col
}

// Values returns values of the listed tokens by field, in JSON, for completion.
func (s *search) Values() (string, error) {
	values := suggestions{"display_name": {}, "path": {}, "role": {}, "policies": {}}
	for _, t := range s.List.Tokens {
		values.add("display_name", t.DisplayName)
		values.add("path", t.Path)
		values.add("role", t.Role)
		values.add("policies", t.Policies...)
		for key, value := range t.Meta {
			values.add(metaField(key), value)
		}
	}
	text, err := json.Marshal(values)
	return string(text), err
}

// suggestions holds a few short values without invisible characters for each field.
type suggestions map[string][]string

func (s suggestions) add(field string, values ...string) {
	if s[field] == nil && len(s) == maxSuggestedFields {
		return
	}
	for _, v := range values {
		fits := len(s[field]) < maxSuggestedValues && len(field)+len(v) <= maxSuggestedLength
		if fits && v != "" && v == page.Plain(v) && !slices.Contains(s[field], v) {
			s[field] = append(s[field], v)
		}
	}
}

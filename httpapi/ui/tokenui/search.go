package tokenui

import (
	"cmp"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

const (
	tableRows = 50

	// Bounds of the values that a page offers for completion.
	maxSuggestedFields = 16
	maxSuggestedValues = 12
	maxSuggestedLength = 100
)

var searchAssets = []string{"tokens.css", "table.css", "filter.css", "filter.js"}

// search is the content of the pages that show the matches of a filter or a text.
type search struct {
	Criteria  criteria
	Filter    filterBox // shows the filter, or else the text
	Sort      string
	List      tokenList
	Offers    offers
	URL       string // of the page, without parameters
	Namespace string // of the session
}

// newSearch lists the tokens that the address selects. A refused filter is part of the result.
func newSearch(c *page.Context, q listQuery) (s *search, err error) {
	q.criteria = readCriteria(c)
	s = &search{
		Criteria: q.criteria, Filter: filterBox{Text: cmp.Or(q.Filter, q.Text), TakesText: true},
		Sort: q.sort, URL: c.Request.URL.Path, Namespace: c.Namespace,
	}
	s.List, err = listTokens(c, q)
	if page.Status(err) == http.StatusBadRequest {
		s.Filter.refuse(err)
		return s, nil
	}
	if s.List.Count > 0 {
		s.Offers = offersFor(c, target{Filter: newFilterBox(q.Filter)})
	}
	return s, err
}

func showTable(c *page.Context) error {
	s, err := newSearch(c, listQuery{
		sort: cmp.Or(c.Query("sort"), "-created"), limit: tableRows, after: c.Query("after"), before: c.Query("before"),
	})
	if err != nil {
		return err
	}
	return c.Render(page.View{
		Template: "table", Title: "Tokens", Data: s, Status: s.Filter.status(), TabQuery: s.Criteria.URL(""),
		Assets: slices.Concat(searchAssets, []string{"selection.js"}),
	})
}

// PageURL returns the address of the page "before" or "after" a cursor.
func (s *search) PageURL(direction, cursor string) string {
	return s.Criteria.URL(s.URL, "sort", s.Sort, direction, cursor)
}

// ExactFilters returns filters that can take the place of the text.
func (s *search) ExactFilters() []string { return exactFilters(s.Criteria.Text, s.List.Tokens) }

// row is a token in the table.
type row struct {
	token
	PolicyLine, MetaLine string
	Search               *search
}

// ShortPath omits the start that the paths of most tokens share.
func (r row) ShortPath() string {
	if below := strings.TrimPrefix(r.NamespacePath, r.Search.Namespace); below != "" {
		return below + r.Path
	}
	if role, found := strings.CutPrefix(r.Path, "auth/token/create/"); found {
		return "…/" + role
	}
	return strings.TrimPrefix(r.Path, "auth/")
}

// Row puts the metadata in which the text was found first, because a cell shows only its start.
func (s *search) Row(t token) row {
	text, _ := filter.ParseText(s.Criteria.Text) // the API has accepted it
	var found, others []string
	for _, key := range slices.Sorted(maps.Keys(t.Meta)) {
		if pair := key + "=" + t.Meta[key]; text != nil && text.In(t.Meta[key]) != 0 {
			found = append(found, pair)
		} else {
			others = append(others, pair)
		}
	}
	return row{t, strings.Join(t.ownPolicies(), ", "), strings.Join(append(found, others...), ", "), s}
}

// column is the heading of a column by which the table can be sorted.
type column struct {
	Label, Class, URL string
	Order             string // the value of aria-sort, "" if the table is sorted by another column
}

// Column returns the heading for a field. Its link reverses the order, and starts with the largest
// value of a count.
func (s *search) Column(label, field, class string) column {
	col := column{Label: label, Class: class}
	switch s.Sort {
	case field:
		col.Order, field = "ascending", "-"+field
	case "-" + field:
		col.Order = "descending"
	default:
		if isCount(field) {
			field = "-" + field
		}
	}
	col.URL = s.Criteria.URL(s.URL, "sort", field)
	return col
}

func isCount(field string) bool {
	return slices.ContainsFunc(filter.CountFields(), func(info filter.FieldInfo) bool { return info.Name == field })
}

// Has reports whether a listed token has a count.
func (s *search) Has(field string) bool {
	return slices.ContainsFunc(s.List.Tokens, func(t token) bool { return t.Count(field) != nil })
}

// Values returns values of the listed tokens by field, in JSON, for completion.
func (s *search) Values() (string, error) {
	values := suggestions{"display_name": {}, "path": {}, "role": {}, "policies": {}}
	for _, t := range s.List.Tokens {
		values.add("display_name", t.DisplayName)
		values.add("path", t.Path)
		values.add("role", t.Role)
		values.add("owner", t.Owner)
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

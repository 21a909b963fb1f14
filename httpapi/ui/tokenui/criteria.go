package tokenui

import (
	"strings"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

// criteria select the tokens of a list. Only a filter can also select those of an action.
type criteria struct {
	Filter, Text string
	Single       bool // only tokens without a parent and without children
}

func readCriteria(c *page.Context) criteria {
	return criteria{
		strings.TrimSpace(c.Query("filter")), strings.TrimSpace(c.Query("search")), c.Query("single") == "true",
	}
}

// Any reports whether the criteria leave out any token.
func (cr criteria) Any() bool { return cr != criteria{} }

// OnlyFilter reports whether an action on the filter would reach exactly the listed tokens.
func (cr criteria) OnlyFilter() bool {
	return cr.Filter != "" && cr == criteria{Filter: cr.Filter} && !cr.ReadsCounts()
}

// ReadsCounts reports whether a filter that a list has accepted is refused by the actions.
func (cr criteria) ReadsCounts() bool {
	_, err := filter.Parse(cr.Filter)
	return err != nil
}

// pairs returns the names and values of the parameters, which pages and the API share.
func (cr criteria) pairs(more ...string) []string {
	if cr.Single {
		more = append(more, "single", "true")
	}
	return append(more, "filter", cr.Filter, "search", cr.Text)
}

// URL returns the address of a page with these criteria and further parameters.
func (cr criteria) URL(path string, more ...string) string {
	return page.URL(path, cr.pairs(more...)...)
}

// and returns the criteria with a further condition.
func (cr criteria) and(condition string) criteria {
	if cr.Filter != "" {
		condition = "(" + cr.Filter + ") and " + condition
	}
	cr.Filter = condition
	return cr
}

const maxExactFilters = 3

// exactFilters returns conditions for the most frequent values in which a text was found. They lead
// from a text to the actions on all matches.
func exactFilters(search string, tokens []token) (conditions []string) {
	text, _ := filter.ParseText(search) // the API has accepted it
	if text == nil {
		return nil
	}
	found := counts{}
	add := func(field, value string) {
		if len(field)+len(value) <= maxSuggestedLength && text.In(value) != 0 {
			found[condition(field, "==", value)]++
		}
	}
	for _, t := range tokens {
		add("display_name", t.DisplayName)
		add("owner", t.Owner)
		add("role", t.Role)
		for key, value := range t.Meta {
			add(metaField(key), value)
		}
	}
	for _, b := range found.Bars(0) {
		conditions = append(conditions, b.Name)
	}
	return conditions[:min(len(conditions), maxExactFilters)]
}

package searchapi

import (
	"slices"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

// An empty value in a filter is usually an unset variable of a script. These checks keep it from
// revoking or locking tokens that nobody meant.

// findEmptyValue returns the first condition that compares a field with "", or has a pattern that
// needs no character, such as "^". It returns nil if there is none. A condition on metadata counts
// only if it is negated, because otherwise it holds only for tokens that have the key.
func findEmptyValue(f *filter.Filter) *filter.Condition {
	i := slices.IndexFunc(f.Conditions(), func(c *filter.Condition) bool {
		empty := c.Operator == filter.Equal && c.Value == "" || c.Operator == filter.Matches && c.MatchText("")
		return empty && (c.Field != filter.MetaValue || f.Negates(c))
	})
	if i < 0 {
		return nil
	}
	return f.Conditions()[i]
}

// checkEmptyMetadata refuses `meta.KEY != ""`, which reads like "has a value" but also holds for
// every token without the key.
func checkEmptyMetadata(f *filter.Filter) error {
	for _, c := range f.Conditions() {
		if c.Field == filter.MetaValue && c.Operator == filter.Equal && c.Value == "" && f.Negates(c) {
			return apierror.BadRequest(`invalid filter: meta.%.64s != "" also holds for all tokens without that key; `+
				`write "is not empty" to select those with a value`, c.Key)
		}
	}
	return nil
}

// checkRootIsMeant refuses a revocation that has an empty value and would end a root token. A namespace has
// none, so the caller's token stands in there.
func checkRootIsMeant(rq *request.Context, targets fsm.RevocationTargets) error {
	c := findEmptyValue(targets.Filter)
	switch {
	case c == nil:
		return nil
	case !rq.State.BarrierPassed:
		return apierror.ErrStale
	}
	s, err := rq.Selection().Search()
	if err != nil {
		return err
	}
	report, err := s.Preview(targets, rq.Caller.Hash)
	if err == nil && (report.RootTokens > 0 || !rq.InRoot() && report.IncludesCaller) {
		victim := "a root token"
		if report.RootTokens == 0 {
			victim = "your own token"
		}
		return apierror.BadRequest(`the filter tests %s with an empty value or a pattern that matches "", and `+
			`selects %s, so nothing was revoked: is a variable unset? If not, `+
			`write "is empty" or "is not empty"`, c.Name, victim)
	}
	return err
}

package tokenui

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

// action is a change of tokens in two steps: GET shows a dry run, and POST confirms it.
type action interface {
	// verb starts the title. In lower case, it names the template.
	verb() string
	dryRun(c *page.Context, t target) (*effect, error)
	// apply makes the change and answers the request. It fails with status 409 if expect is not nil
	// and differs from the number of tokens.
	apply(c *page.Context, t target, expect *int) error
}

// target holds the tokens of an action.
type target struct {
	Token  *token    // nil if the user has given a filter
	Filter filterBox // selects the tokens in both cases
	back   string    // the page on which the user has selected them, if any
}

func readTarget(c *page.Context) (target, error) {
	accessor := c.Query("accessor")
	if accessor == "" {
		return target{Filter: newFilterBox(c.Query("filter")), back: c.Query("back")}, nil
	}
	l, err := readLineage(c, accessor)
	box := filterBox{Text: condition("accessor", "==", accessor)}
	return target{Token: &l.Token, Filter: box, back: c.Query("back")}, err
}

// URL returns the address of the page that shows the tokens.
func (t target) URL() string {
	if t.Token != nil {
		return page.URL(tokensURL + "/" + t.Token.Accessor)
	}
	return page.URL(tokensURL, "filter", t.Filter.Text)
}

// BackURL returns the address at which the user continues after an action.
func (t target) BackURL() string {
	if t.back != "" {
		return page.LocalURL(t.back)
	}
	return t.URL()
}

// ActionURL returns the address of an action on the tokens.
func (t target) ActionURL(name string) string {
	if t.Token != nil {
		return page.URL(tokensURL+"/"+name, "accessor", t.Token.Accessor, "back", t.back)
	}
	return page.URL(tokensURL+"/"+name, "filter", t.Filter.Text, "back", t.back)
}

// tokenRoute returns the path and body of the call that revokes or renews a single token.
func (t target) tokenRoute(c *page.Context, verb string) (path string, body map[string]any) {
	switch {
	case t.Token == nil:
		return "auth/token/" + verb + "-accessor", nil
	case t.Token.Accessor == c.Session.Accessor:
		return "auth/token/" + verb + "-self", map[string]any{}
	}
	return "auth/token/" + verb + "-accessor", map[string]any{"accessor": t.Token.Accessor}
}

// offers holds the links and buttons that the user's policies allow for a target.
type offers struct {
	Target                            target
	Search, Lock, Renew, Revoke, Test bool
	Rotate                            bool
}

func offersFor(c *page.Context, t target) offers {
	renew, _ := t.tokenRoute(c, "renew")
	revoke, _ := t.tokenRoute(c, "revoke")
	can := c.CanEach(needSearch, needCreateLock, page.Need(renew, "update"), needRevokeByFilter,
		page.Need(revoke, "update"), needTester)
	o := offers{Target: t, Search: can[0], Lock: can[1], Renew: can[2], Revoke: can[3], Test: can[5]}
	if t.Token != nil {
		o.Renew, o.Revoke = o.Renew && t.Token.CanRenew(), o.Revoke || can[4]
		_, o.Rotate = rotationRoute(c, t.Token.Accessor)
	}
	return o
}

func (o offers) crumbs() []page.Crumb {
	if !o.Search {
		return nil
	}
	return []page.Crumb{{Label: "Tokens", URL: tokensURL}}
}

// actionPage is the content of the page of an action.
type actionPage struct {
	Target  target
	Effect  *effect    // nil without a valid filter, or if the dry run has failed
	Form    url.Values // of a refused confirmation
	Err     error
	Changed bool // the confirmed number of tokens was out of date
	// Descendants is set if a lock is to cover the descendants of the target.
	Descendants bool
}

var errChanged = page.Errorf(http.StatusConflict,
	"The number of tokens has changed since the dry run, so nothing was done. Review the new numbers.")

func serveAction(a action) func(*page.Context) error {
	return func(c *page.Context) (err error) {
		p := &actionPage{Form: c.Request.PostForm, Descendants: locksDescendants(c)}
		if p.Target, err = readTarget(c); err != nil {
			return explainEnded(c, err)
		}
		if p.Target.Filter.Text == "" {
			return p.render(c, a.verb())
		}
		if expect, confirmed := readConfirmation(c); confirmed {
			if p.Err = a.apply(c, p.Target, expect); p.Err == nil {
				return nil
			}
		}
		if p.Changed = page.Status(p.Err) == http.StatusConflict; p.Changed {
			p.Err = errChanged
		}
		p.Effect, err = a.dryRun(c, p.Target)
		if isInvalidFilter(err) {
			p.Target.Filter.refuse(err)
			p.Err, err = nil, nil
		}
		if p.Err = cmp.Or(p.Err, err); page.Status(p.Err) >= http.StatusInternalServerError {
			return p.Err
		}
		return p.render(c, a.verb())
	}
}

// readConfirmation returns the number of tokens that the user has seen. The user can waive the
// check, because a client that keeps creating tokens would otherwise prevent its own revocation.
func readConfirmation(c *page.Context) (expect *int, confirmed bool) {
	n, err := strconv.Atoi(c.Form("expect"))
	if c.Form("any_number") != "" {
		return nil, err == nil
	}
	return &n, err == nil
}

func (p *actionPage) render(c *page.Context, verb string) error {
	v := page.View{
		Template: strings.ToLower(verb), Title: verb + " tokens", Data: p, Assets: searchAssets,
		Status: cmp.Or(page.Status(p.Err), p.Target.Filter.status()),
		Crumbs: []page.Crumb{{Label: "Tokens", URL: p.Target.URL()}},
	}
	if t := p.Target.Token; t != nil {
		v.Title, v.Crumbs[0].Label = verb+" "+t.Name(), t.Name()
	}
	return c.Render(v)
}

// effect is the API's report of an action or its dry run.
type effect struct {
	Matched, Tokens, Leases int
	Certificates            int
	ByPath                  counts `json:"by_path"`
	ByPolicy                counts `json:"by_policy"`
	ByEngine                counts `json:"leases_by_engine"`
	Sample                  []token
	Warnings                []string
	IncludesCaller          bool `json:"includes_caller"` // only in the report of a lock
}

func postForEffect(c *page.Context, path page.APIPath, body map[string]any) (*effect, error) {
	rs, err := c.Call(page.Call{Method: http.MethodPost, Path: path, Body: body})
	if err != nil {
		return nil, err
	}
	e := &effect{Warnings: rs.Warnings}
	return e, rs.Decode(e)
}

// Descendants returns the number of tokens that are affected without being selected.
func (e *effect) Descendants() int { return e.Tokens - e.Matched }

// counts holds numbers by name.
type counts map[string]int

// bar is a row of a bar chart.
type bar struct {
	Name         string
	Count, Total int
}

// Bars returns the counts as parts of a total, largest first.
func (c counts) Bars(total int) (bars []bar) {
	for name, n := range c {
		bars = append(bars, bar{name, n, total})
	}
	slices.SortFunc(bars, func(a, b bar) int { return cmp.Or(b.Count-a.Count, strings.Compare(a.Name, b.Name)) })
	return bars
}

// Package policies has the list of ACL policies, their editor, the tester, and the switch that makes
// ancestors limit their descendants.
//
// Contract: the pages interpret no policy. sys/grove/policy-check locates the problems of a text,
// and sys/grove/explain makes the tester's decisions.
package policies

import (
	"embed"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/httpapi/explainapi"
	"github.com/tokengrove/grove/httpapi/ui/page"
	"github.com/tokengrove/grove/httpapi/wire"
)

//go:embed templates assets
var files embed.FS

const (
	listURL   = "/ui/policies"
	testerURL = "/ui/policy-tester"

	inactivePath = "sys/grove/inactive-templates"
)

var (
	listPath   = page.Path("sys/policies/acl")
	needTester = page.Need(explainapi.Path, "update")
	needTokens = page.Need("sys/grove/tokens", "read", "sudo")
	needReview = page.Need(wire.AccessHoldersPath, "read", "sudo")
	crumbs     = []page.Crumb{{Label: "Policies", URL: listURL}}
)

// builtIn describes the policies that cannot be deleted.
var builtIn = map[string]string{
	policy.Root:     "Allows everything, and cannot be changed.",
	policy.Default:  "Attached to every token, unless its creator opts out.",
	policy.Wrapping: "Reserved for wrapping tokens, and cannot be changed.",
}

// Family returns the pages of this package.
func Family() page.Family {
	pages := &editorPages{checking: make(chan struct{}, 1)}
	return page.Family{
		Name: "policies", Files: files,
		Funcs: map[string]any{
			"policyURL": policyURL, "tokenFilter": tokenFilter,
			"builtIn": func(name string) string { return builtIn[name] },
		},
		Links: []page.Link{
			{
				Group: page.PoliciesGroup, Label: "Policies", URL: listURL, Icon: "policy",
				Needs: page.Need("sys/policies/acl/", "list"), Find: findPolicies,
			},
			{Group: page.PoliciesGroup, Label: "Policy tester", URL: testerURL, Icon: "check", Needs: needTester},
			{Group: page.PoliciesGroup, Label: "Switches", URL: switchesURL, Icon: "tree", Needs: needSwitches},
		},
		Routes: []page.Route{
			{Path: listURL, Get: showList, Post: page.QueryForm(showList)},
			{Path: listURL + "/new", Get: showNew, Post: pages.create},
			{Path: listURL + "/edit", Get: pages.showPolicy, Post: pages.update},
			{Path: listURL + "/check", Post: pages.check},
			{Path: listURL + "/delete", Get: confirmDeletion, Post: deletePolicy},
			{Path: switchesURL, Get: showSwitches},
			{Path: switchesURL + "/{name}", Get: page.With(readSwitch, showSwitch), Post: setSwitch(true)},
			{Path: switchesURL + "/{name}/stop", Get: page.With(readSwitch, confirmSwitchStop), Post: setSwitch(false)},
			{Path: "/ui/delegation", Get: func(c *page.Context) error { return c.Redirect(switchesURL + "/delegation") }},
			{Path: testerURL, Get: showTester, Post: showTester},
		},
	}
}

func findPolicies(c *page.Context, text string) ([]page.Match, error) {
	names, err := c.List(listPath)
	return page.MatchNames(names, text, "Policy", policyURL), err
}

// canonicalName returns the name under which the API stores a policy.
func canonicalName(name string) string { return strings.ToLower(strings.TrimSpace(name)) }

func policyURL(name string) string { return listURL + "/edit?name=" + url.QueryEscape(name) }

// tokenFilter selects the tokens that have a policy.
func tokenFilter(name string) string { return strconv.Quote(name) + " in policies" }

// storedPolicy is a policy as the API returns it.
type storedPolicy struct {
	Text         string `json:"policy"`
	AllowSlashes bool   `json:"allow_slashes_in_identity_templates"`
	Inactive     bool   `json:"inactive_templates,omitempty"`
	Expiration   string `json:"expiration,omitempty"`
	CASRequired  bool   `json:"cas_required,omitempty"`
	Number       int64  `json:"version,omitempty"`
}

func readPolicy(c *page.Context, name string) (p storedPolicy, err error) {
	err = c.Read(listPath.JoinNested(name), nil, &p)
	return p, err
}

// inactivePolicies returns the set of the policies with inactive templates. It is empty if the user
// may not list them.
func inactivePolicies(c *page.Context) map[string]bool {
	var data struct{ Policies []string }
	if c.Can(page.Need(inactivePath, "read")) {
		_ = c.Read(page.Path(inactivePath), nil, &data) // the page is usable without them
	}
	set := map[string]bool{}
	for _, name := range data.Policies {
		set[name] = true
	}
	return set
}

// deletion is the data of delete.html.
type deletion struct {
	Name       string
	Tokens     struct{ Count uint64 }
	CountErr   error
	Holders    wire.PolicyHolders
	HoldersErr error
	Self       struct {
		Policies         []string
		IdentityPolicies []string `json:"identity_policies"`
	}
}

func confirmDeletion(c *page.Context) error {
	d := deletion{Name: canonicalName(c.Query("name"))}
	if _, err := readPolicy(c, d.Name); err != nil {
		return err
	}
	if err := c.Read(page.Path("auth/token/lookup-self"), nil, &d.Self); err != nil {
		return err
	}
	d.CountErr = c.Read(page.Path(needTokens.Path).Sudo(),
		url.Values{"filter": {tokenFilter(d.Name)}, "limit": {"0"}}, &d.Tokens)
	d.HoldersErr = c.Read(page.Path("sys/grove/policy-holders").JoinNested(d.Name).Sudo(), nil, &d.Holders)
	d.Self.Policies = wire.Union(d.Self.Policies, d.Self.IdentityPolicies)
	return c.Render(page.View{Template: "delete", Title: "Delete policy " + d.Name + "?", Crumbs: crumbs, Data: d})
}

func deletePolicy(c *page.Context) error {
	name := canonicalName(c.Query("name"))
	rs, err := c.Call(page.Call{Method: http.MethodDelete, Path: listPath.JoinNested(name)})
	if err != nil {
		return err
	}
	return c.RedirectWithFlash(listURL, "Deleted policy "+name+".", rs.Advice()...)
}

package customerui

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/httpapi/ui/page"
	"github.com/tokengrove/grove/httpapi/wire"
)

const (
	// maxReadRoles bounds the calls of one page: a list of roles has only their names.
	maxReadRoles = 100
	keyLifetime  = "365d"
)

// keyRole is a token role. It issues the keys of customers if it has a plan.
type keyRole struct {
	Name     string   `json:"name"`
	Prefix   string   `json:"key_prefix"`
	Plan     string   `json:"key_plan"`
	Policies []string `json:"allowed_policies"`
}

func readRole(c *page.Context, name string) (role keyRole, err error) {
	err = c.Read(page.Path(rolesPath, name), nil, &role)
	return role, err
}

// listKeyRoles returns the roles with a plan. complete is false if there may be others.
func listKeyRoles(c *page.Context) (roles []keyRole, complete bool, err error) {
	names, err := c.List(page.Path(rolesPath))
	complete = err == nil && len(names) <= maxReadRoles
	for _, name := range names[:min(len(names), maxReadRoles)] {
		role, err := readRole(c, name)
		if complete = complete && err == nil; role.Plan != "" {
			roles = append(roles, role)
		}
	}
	return roles, complete, page.Ignore(err, http.StatusForbidden)
}

// roleForm is the dot of role.html.
type roleForm struct {
	Name, Prefix, Policy, Plan string
	Policies                   []string // nil if the user may not list them
	Plans                      []wire.Plan
	Err                        error
}

func createRole(c *page.Context) (err error) {
	f := &roleForm{
		Name: strings.TrimSpace(c.Form("name")), Prefix: strings.TrimSpace(c.Form("key_prefix")),
		Policy: strings.ToLower(strings.TrimSpace(c.Form("policy"))), Plan: c.Form("key_plan"),
	}
	if c.Posted() {
		if f.Err = f.save(c); f.Err == nil {
			return c.RedirectWithFlash(plansURL, fmt.Sprintf("Created the role %s.", f.Name))
		}
	}
	if f.Plans, err = listPlans(c); err != nil {
		return err
	}
	f.Policies, _ = c.List(page.Path("sys/policies/acl")) // the user can still type a name
	f.Policies = slices.DeleteFunc(f.Policies, isUnfitForKeys)
	return render(c, page.View{
		Template: "role", Title: "New role for keys", Crumbs: plansCrumbs, Data: f, Status: page.Status(f.Err),
	})
}

// isUnfitForKeys reports whether a policy would give a customer more than the use of an API. Without
// a policy, the issuer of each key would choose them.
func isUnfitForKeys(name string) bool {
	return name == "" || name == policy.Root || name == policy.Default || name == policy.Wrapping ||
		strings.Contains(name, ",")
}

// save writes a role whose keys outlive their issuer, have one policy, and cannot extend themselves.
func (f *roleForm) save(c *page.Context) error {
	switch {
	case f.Prefix == "" || f.Plan == "":
		return page.Errorf(http.StatusBadRequest, "The role needs a prefix and a plan.")
	case isUnfitForKeys(f.Policy):
		return page.Errorf(http.StatusBadRequest, "Name one policy that you have written for your API.")
	}
	if err := checkFree(c, rolesPath, f.Name); err != nil {
		return err
	}
	return c.Write(page.Path(rolesPath, f.Name), map[string]any{
		"allowed_policies": []string{f.Policy}, "key_prefix": f.Prefix, "key_plan": f.Plan,
		"orphan": true, "token_no_default_policy": true, "key_ttl": keyLifetime, "key_max_ttl": keyLifetime,
	}, nil)
}

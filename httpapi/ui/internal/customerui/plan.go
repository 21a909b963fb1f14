package customerui

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/ui/catalog"
	"github.com/tokengrove/grove/httpapi/ui/form"
	"github.com/tokengrove/grove/httpapi/ui/page"
	"github.com/tokengrove/grove/httpapi/wire"
)

var plansCrumbs = []page.Crumb{{Label: "Plans and roles", URL: plansURL}}

func listPlans(c *page.Context) ([]wire.Plan, error) {
	var list struct{ Plans []wire.Plan }
	err := c.Read(page.Path(plansPath).Sudo(), nil, &list)
	return list.Plans, err
}

func showPlans(c *page.Context) error {
	plans, err := listPlans(c)
	if err != nil {
		return err
	}
	roles, complete, err := listKeyRoles(c)
	if err != nil {
		return err
	}
	return render(c, page.View{Template: "plans", Title: "API keys", Data: map[string]any{
		"Plans": plans, "Roles": roles, "AllRoles": complete, "CanIssue": canIssue(c),
		"CanCreatePlan": catalog.CanCreate(c, page.Path(plansPath)),
		"CanCreateRole": len(plans) > 0 && catalog.CanCreate(c, page.Path(rolesPath)),
	}})
}

var planSchema = &engine.Schema{Groups: []engine.Group{{Fields: []engine.Field{
	{
		Name: "requests", Kind: engine.Integer,
		Help: "All keys of a customer share them. They refill with each month (UTC). 0 sets no limit.",
	},
	{Name: "max_keys", Kind: engine.Integer, Help: "The living keys of a customer, with their children. 0 sets no limit."},
	{Name: "rate", Kind: engine.Integer, Help: "The requests of a customer in one interval. 0 sets no limit."},
	{Name: "rate_interval", Kind: engine.Seconds, Help: "For example 1m. The default is one second."},
	{
		Name: "max_cost", Kind: engine.Integer, Default: "1",
		Help: "The most that one check may count as. Raise it only if your service states the cost of its requests.",
	},
	{
		Name: "warn_percent", Kind: engine.Integer, Default: "80",
		Help: "An event reports each customer that has used this share of its requests. 0 turns that off.",
	},
}}}}

var planTitles = map[string]string{
	"requests": "Requests a month", "max_keys": "Keys", "rate": "Rate", "rate_interval": "Interval of the rate",
	"warn_percent": "Warn at percent", "max_cost": "Largest cost of a check",
}

// planForm is the dot of plan.html.
type planForm struct {
	Form                       *form.Form
	Name                       string
	IsNew, ReadOnly, CanDelete bool
	Err                        error
}

// editPlan serves the form of the plan that the address names, or of a new one.
func editPlan(c *page.Context) error {
	f, title := &planForm{Name: c.Query("name"), IsNew: c.Query("name") == ""}, "New plan"
	var stored map[string]any
	if !f.IsNew {
		path := page.Path(plansPath, f.Name).Sudo()
		if err := c.Read(path, nil, &stored); err != nil {
			return err
		}
		can := c.CanEach(page.Need(path.String(), "update"), page.Need(path.String(), "delete"))
		title, f.ReadOnly, f.CanDelete = "Plan "+f.Name, !can[0], can[1] && fmt.Sprint(stored["customers"]) == "0"
	}
	f.Form = form.New(planSchema, "", stored)
	if f.Form.SetTitles(planTitles); f.ReadOnly {
		f.Form.SetReadOnly()
	}
	if c.Posted() {
		if f.Err = f.save(c); f.Err == nil {
			return c.RedirectWithFlash(plansURL, fmt.Sprintf("Saved the plan %s.", f.Name))
		}
	}
	return render(c, page.View{Template: "plan", Title: title, Crumbs: plansCrumbs, Data: f, Status: page.Status(f.Err)})
}

// save sends only the fields that the user has changed.
func (f *planForm) save(c *page.Context) error {
	body, err := catalog.Submit(c, f.Form)
	if f.IsNew {
		f.Name = strings.TrimSpace(c.Form("name"))
		err = cmp.Or(err, checkFree(c, plansPath, f.Name))
	}
	if err != nil {
		return err
	}
	return c.Write(page.Path(plansPath, f.Name).Sudo(), body, nil)
}

// checkFree refuses the name of an existing object, which the write would change.
func checkFree(c *page.Context, parent, name string) error {
	var stored map[string]any
	err := c.Read(page.Path(parent, name), nil, &stored)
	if err == nil && stored != nil {
		return catalog.ErrTaken
	}
	return page.Ignore(err, http.StatusNotFound)
}

func deletePlan(c *page.Context) error {
	name := c.Query("name")
	if err := c.Delete(page.Path(plansPath, name).Sudo()); err != nil {
		return err
	}
	return c.RedirectWithFlash(plansURL, fmt.Sprintf("Deleted the plan %s.", name))
}

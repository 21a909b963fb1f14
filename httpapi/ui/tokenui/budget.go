package tokenui

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/httpapi/ui/page"
	"github.com/tokengrove/grove/httpapi/wire"
)

const (
	budgetsPath = "sys/grove/budgets"
	budgetsURL  = "/ui/budgets/"
)

// budgetView is one budget of a token, for the template "budget".
type budgetView struct {
	*wire.Budget
	Meters    []budgetMeter
	CanChange bool
}

// budgetMeter is one limit of a budget.
type budgetMeter struct {
	Label       string
	Limit, Left uint64
	Stops       bool // at this limit, the tokens stop working
}

// Used returns the part of the limit that is not left.
func (m budgetMeter) Used() uint64 { return m.Limit - m.Left }

// describeBudgets returns a budget, which may be nil, and the enclosing ones.
func describeBudgets(c *page.Context, b *wire.Budget) (views []budgetView) {
	for ; b != nil; b = b.Parent {
		v := budgetView{Budget: b, CanChange: c.Can(page.Need(budgetsPath+"/"+b.ID, "update", "sudo"))}
		if b.RequestsLeft != nil {
			v.Meters = append(v.Meters, budgetMeter{"Requests", b.Requests, *b.RequestsLeft, true})
		}
		if b.TokensLeft != nil {
			v.Meters = append(v.Meters, budgetMeter{"Living tokens", b.Tokens, *b.TokensLeft, false})
		}
		views = append(views, v)
	}
	return views
}

// readStatus adds the budgets and the standing of the entity. A lookup has them, and a lineage does not.
func (p *tokenPage) readStatus(c *page.Context) error {
	t := &p.Lineage.Token
	if t.Budget == nil && t.BudgetID != "" || (!p.Own || t.EntityID != "") && p.Lineage.Denied == nil {
		looked, err := lookUp(c, t.Accessor)
		t.Budget, t.standing, t.IdentityPolicies = looked.Budget, looked.standing, looked.IdentityPolicies
		if page.Status(err) == http.StatusNotFound && p.Lineage.Denied == nil { // it has a lineage, so it exists
			err = page.Errorf(http.StatusForbidden, "You may look up only your own tokens.")
		}
		if page.Status(err) == http.StatusForbidden && t.BudgetID != "" {
			err = c.Read(page.Path(budgetsPath, t.BudgetID).Sudo(), nil, &t.Budget)
		}
		if err != nil && page.Status(err) != http.StatusForbidden {
			return err
		}
	}
	p.Budgets = describeBudgets(c, t.Budget)
	return nil
}

// budgetPage is the form that changes a budget.
type budgetPage struct {
	Budget  *wire.BudgetWithHistory
	Views   []budgetView
	Refills []string
}

func showBudget(c *page.Context) error {
	p := budgetPage{Refills: budget.RefillNames()}
	if err := c.Read(page.Path(budgetsPath, c.Request.PathValue("id")).Sudo(), nil, &p.Budget); err != nil {
		return err
	}
	if name := p.Budget.Customer; name != "" { // its plan has the limits
		return c.Redirect("/ui/api-keys/customer?name=" + url.QueryEscape(name))
	}
	p.Views = describeBudgets(c, &p.Budget.Budget)
	p.Views[0].CanChange = false // this is that page
	return c.Render(page.View{Template: "budget-form", Title: "Token budget", Data: p, Assets: []string{"tokens.css"}})
}

func changeBudget(c *page.Context) error {
	id := c.Request.PathValue("id")
	body := map[string]any{
		"requests": strings.TrimSpace(c.Form("requests")), "tokens": strings.TrimSpace(c.Form("tokens")),
		"refill": c.Form("refill"), "reset": c.Form("reset") != "",
	}
	// Unchanged values are left out, because a cluster with older nodes refuses these fields.
	for _, field := range []string{"warn_percent", "kept_periods"} {
		if value := strings.TrimSpace(c.Form(field)); value != c.Form("stored_"+field) {
			body[field] = value
		}
	}
	if body["requests"] == "0" {
		delete(body, "refill") // it ends with the limit
	}
	if err := c.Write(page.Path(budgetsPath, id).Sudo(), body, nil); err != nil {
		return err
	}
	return c.RedirectWithFlash(budgetsURL+id, "The budget was changed.")
}

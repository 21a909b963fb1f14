package policies

import (
	"net/http"
	"net/url"

	"github.com/tokengrove/grove/httpapi/tokenapi"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

const (
	delegationURL  = "/ui/delegation"
	delegationPath = "sys/grove/delegation"
	affectedShown  = "100"
)

var needDelegation = page.Need(delegationPath, "read", "sudo")

// delegationPage is the data of delegation.html.
type delegationPage struct {
	tokenapi.DelegationStatus
	Affected    tokenapi.Affected
	AffectedErr error
}

// showDelegation shows the switch that makes ancestors limit their descendants, and the tokens for
// which it makes a difference.
func showDelegation(c *page.Context) error {
	var p delegationPage
	if err := c.Read(page.Path(delegationPath).Sudo(), nil, &p.DelegationStatus); err != nil {
		return err
	}
	p.AffectedErr = c.Read(page.Path(delegationPath, "affected").Sudo(), url.Values{"limit": {affectedShown}}, &p.Affected)
	return c.Render(page.View{Template: "delegation", Title: "Delegation", Data: &p})
}

// confirmDelegationStop asks before children get back the rights that their ancestors lack.
func confirmDelegationStop(c *page.Context) error {
	var p delegationPage
	if err := c.Read(page.Path(delegationPath).Sudo(), nil, &p.DelegationStatus); err != nil {
		return err
	}
	if !p.Enforce {
		return c.Redirect(delegationURL)
	}
	p.AffectedErr = c.Read(page.Path(delegationPath, "affected").Sudo(), url.Values{"limit": {"1"}}, &p.Affected)
	return c.Render(page.View{
		Template: "delegation-stop", Title: "Stop enforcing delegation?", Crumbs: []page.Crumb{{Label: "Delegation", URL: delegationURL}}, Data: &p,
	})
}

func enforceDelegation(c *page.Context) error { return switchDelegation(c, true) }

func stopDelegation(c *page.Context) error { return switchDelegation(c, false) }

func switchDelegation(c *page.Context, enforce bool) error {
	body := map[string]any{"enforce": enforce}
	if _, err := c.Call(page.Call{Method: http.MethodPost, Path: page.Path(delegationPath).Sudo(), Body: body}); err != nil {
		return err
	}
	return c.RedirectWithFlash(delegationURL, "Saved the setting.")
}

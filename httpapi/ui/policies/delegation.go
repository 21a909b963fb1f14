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

func switchDelegation(c *page.Context) error {
	body := map[string]any{"enforce": c.Form("enforce")}
	if _, err := c.Call(page.Call{Method: http.MethodPost, Path: page.Path(delegationPath).Sudo(), Body: body}); err != nil {
		return err
	}
	return c.RedirectWithFlash(delegationURL, "Saved the setting.")
}

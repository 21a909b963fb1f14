package leaseui

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

func needRevokePrefix(prefix string) page.Permission {
	return page.Need(revokePrefixPath+"/"+strings.TrimSuffix(prefix, "/"), "update", "sudo")
}

// revocation is the dry run for one lease or a prefix.
type revocation struct {
	Subject, Back                string
	Tokens, Leases, Certificates int
	Warnings                     []string
	Changed                      bool // the confirmed numbers were out of date
}

// Effect names the numbers that the user confirms.
func (r *revocation) Effect() string {
	tokens, leases := page.Count(r.Tokens, "token", "tokens"), page.Count(r.Leases, "lease", "leases")
	switch {
	case r.Tokens == 0:
		return leases
	case r.Leases == 0:
		return tokens
	}
	return tokens + " and " + leases
}

// revoke shows a dry run, and revokes if the form confirms its numbers. Vault's routes take no
// expected number, so a lease that is issued between the two calls ends, too.
func revoke(c *page.Context) error {
	r := &revocation{Subject: c.Query("id"), Back: leaseAddress(c.Query("id"))}
	path, body := page.Path(revokePath), map[string]any{"lease_id": r.Subject}
	if r.Subject == "" {
		r.Subject, r.Back = c.Query("prefix"), folderURL(c.Query("prefix"))
		path, body = page.Path(revokePrefixPath).JoinNested(r.Subject).Sudo(), map[string]any{}
	}
	body["dry_run"] = true
	warnings, err := c.Fetch(page.Call{
		Method: http.MethodPost, Path: path, Body: body, Header: http.Header{"X-Grove-Consistency": {"dry-run"}},
	}, r)
	if err != nil {
		return err
	}
	crumbs, status := crumbsAbove(c, r.Subject), http.StatusOK
	if c.Form("expect") == r.Effect() || c.Form("any_number") != "" {
		delete(body, "dry_run")
		if err := c.Write(path, body, nil); err != nil {
			return err
		}
		return c.RedirectWithFlash(nearest(crumbs), fmt.Sprintf("Revoked %s.", r.Effect()))
	}
	if r.Warnings, r.Changed = warnings, c.Posted(); r.Changed {
		status = http.StatusConflict
	}
	return c.Render(page.View{
		Template: "revoke", Title: "Revoke leases", Data: r, Status: status, Crumbs: crumbs, Assets: assets,
	})
}

// nearest returns the address of the last crumb, or of the start page.
func nearest(crumbs []page.Crumb) string {
	if len(crumbs) == 0 {
		return page.Home
	}
	return crumbs[len(crumbs)-1].URL
}

package leaseui

import (
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

// lease is a lease as a lookup describes it.
type lease struct {
	ID        string
	Issued    time.Time  `json:"issue_time"`
	Expires   time.Time  `json:"expire_time"`
	Renewed   *time.Time `json:"last_renewal"`
	Renewable bool
}

// OfToken reports whether the lease is the lifetime of a token, which only the token's routes renew.
func (l *lease) OfToken() bool { return strings.HasPrefix(l.ID, "auth/") }

func lookUp(c *page.Context, id string) (*lease, error) {
	l := new(lease)
	switch err := c.Write(page.Path(lookupPath), map[string]string{"lease_id": id}, l); {
	case page.Status(err) == http.StatusBadRequest:
		return nil, page.Errorf(http.StatusNotFound, "No live lease has this ID.")
	case err != nil:
		return nil, err
	}
	return l, nil
}

// leasePage is the content of the page of one lease.
type leasePage struct {
	Lease               *lease
	CanRenew, CanRevoke bool
	Increment           string
	Err                 error // of a renewal
}

func showLease(c *page.Context) error { return renderLease(c, nil) }

func renderLease(c *page.Context, refusal error) error {
	l, err := lookUp(c, c.Query("id"))
	if err != nil {
		return err
	}
	can := c.CanEach(page.Need(renewPath, "update"), page.Need(revokePath, "update"))
	p := leasePage{
		Lease: l, CanRenew: can[0] && l.Renewable && !l.OfToken(), CanRevoke: can[1],
		Increment: c.Form("increment"), Err: refusal,
	}
	return c.Render(page.View{
		Template: "lease", Title: "Lease", Data: p, Status: page.Status(refusal),
		Crumbs: crumbsAbove(c, l.ID), Assets: assets,
	})
}

func renewLease(c *page.Context) error {
	body := map[string]string{"lease_id": c.Query("id")}
	if increment := strings.TrimSpace(c.Form("increment")); increment != "" {
		body["increment"] = increment
	}
	rs, err := c.Call(page.Call{Method: http.MethodPost, Path: page.Path(renewPath), Body: body})
	if err != nil {
		return renderLease(c, err)
	}
	return c.RedirectWithFlash(leaseAddress(c.Query("id")), "Renewed the lease.", rs.Warnings...)
}

func leaseAddress(id string) string { return leaseURL + "?" + url.Values{"id": {id}}.Encode() }

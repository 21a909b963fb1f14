package identityui

import (
	"net/http"
	"strconv"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

func offboardPath(id string) page.APIPath { return page.Path(ownersPath, id, "offboard").Sudo() }

// offboarding is the content of the page that ends all tokens of an entity.
type offboarding struct {
	Entity                       *object
	Tokens, Leases, Certificates int
	ByPath                       map[string]int `json:"by_path"`
	ByEngine                     map[string]int `json:"leases_by_engine"`
	Sample                       []token
	Detached                     detachedTokens
	Warnings                     []string
	Keep                         bool // the user has chosen not to disable the entity
	Changed                      bool // the confirmed number of tokens was out of date
	Err                          error
}

// detachedTokens describes the tokens that an offboarding spares.
type detachedTokens struct {
	Tokens int
	Sample []token
	Filter string
}

var errChanged = page.Errorf(http.StatusConflict,
	"The number of tokens has changed since the dry run, so nothing was done. Review the new numbers.")

func offboard(c *page.Context) (err error) {
	p := new(offboarding)
	if p.Entity, err = entities.read(c); err != nil {
		return err
	}
	if c.Posted() {
		p.Keep = c.Form("disable") == ""
		if p.Err = p.apply(c); p.Err == nil {
			return nil
		}
		if p.Changed = page.Status(p.Err) == http.StatusConflict; p.Changed {
			p.Err = errChanged
		}
	}
	// The form explains the choice to disable, so the dry run need not warn of it.
	warnings, err := c.Fetch(page.Call{
		Method: http.MethodPost, Path: offboardPath(p.Entity.ID),
		Body: map[string]bool{"dry_run": true, "disable": true},
	}, p)
	if err != nil {
		return err
	}
	p.Warnings = warnings
	return c.Render(page.View{
		Template: "offboard", Title: "Offboard " + p.Entity.Label(), Crumbs: entities.crumbs(p.Entity), Data: p,
		Status: page.Status(p.Err), Assets: assets,
	})
}

// apply offboards the entity and redirects to it. The user can waive the check of the number,
// because a holder who keeps creating tokens would otherwise prevent the revocation.
func (p *offboarding) apply(c *page.Context) error {
	expect, err := strconv.Atoi(c.Form("expect"))
	if err != nil {
		return errChanged
	}
	body := map[string]any{"disable": !p.Keep}
	if c.Form("any_number") == "" {
		body["expect"] = expect
	}
	var report struct{ Tokens, Leases int }
	if err := c.Write(offboardPath(p.Entity.ID), body, &report); err != nil {
		return err
	}
	done := "Revoked " + page.Count(report.Tokens, "token", "tokens") + " and " + page.Count(report.Leases,
		"lease", "leases")
	if !p.Keep {
		done += ", and disabled the entity"
	}
	return c.RedirectWithFlash(entities.URL+"/"+p.Entity.ID, done+".")
}

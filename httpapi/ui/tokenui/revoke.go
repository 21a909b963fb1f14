package tokenui

import (
	"fmt"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

var needRevokeByFilter = page.Need(tokensPath+"/revoke", "update", "sudo")

// revocation is the action that ends tokens with their descendants and leases.
type revocation struct{}

func (revocation) verb() string { return "Revoke" }

// route prefers the routes for one token, because a revocation by filter delays other requests for
// the time of a scan.
func (revocation) route(c *page.Context, t target) (path page.APIPath, body map[string]any) {
	if path, body := t.tokenRoute(c, "revoke"); t.Token != nil && c.Can(page.Need(path, "update")) {
		return page.Path(path), body
	}
	if t.Token != nil && usesOwnRoute(c, needRevokeByFilter, needRevokeOwn) {
		return page.Path(needRevokeOwn.Path), map[string]any{"accessor": t.Token.Accessor}
	}
	return page.Path(needRevokeByFilter.Path).Sudo(), map[string]any{"filter": t.Filter.Text}
}

func (r revocation) dryRun(c *page.Context, t target) (*effect, error) {
	path, body := r.route(c, t)
	body["dry_run"] = true
	e, err := postForEffect(c, path, body)
	if err == nil && path.String() == needRevokeOwn.Path {
		for i := range e.Sample {
			e.Sample[i].Children = 0 // their number would link to a page of administrators
		}
	}
	if err == nil && hasTwoKeys(c, t, e) {
		e.Warnings = append(e.Warnings,
			"This token was rotated, and both keys work. Revoking it ends the previous key and the new one. "+
				"To end only the previous key, revoke it by its value: grove token revoke KEY")
	}
	return e, err
}

// hasTwoKeys reports whether the target is a single token within its overlap. A pasted key leads here
// as the accessor of its token, so the user may mean only one of the keys.
func hasTwoKeys(c *page.Context, t target, e *effect) bool {
	if t.Token != nil {
		return !t.Token.PreviousKeyEnd.IsZero()
	}
	if e.Matched != 1 || len(e.Sample) == 0 {
		return false
	}
	found, err := lookUp(c, e.Sample[0].Accessor) // the oldest token is the one that matches
	return err == nil && !found.PreviousKeyEnd.IsZero()
}

func (r revocation) apply(c *page.Context, t target, expect *int) error {
	e, err := r.revoke(c, t, expect)
	if err != nil {
		return err
	}
	next := t.BackURL()
	if !c.Can(needSearch) {
		next = page.HolderHome
	} else if t.Token != nil && t.back == "" {
		next = tokensURL
	}
	revoked := page.Count(e.Tokens, "token", "tokens")
	if e.Leases > 0 {
		revoked += " and " + page.Count(e.Leases, "lease", "leases")
	}
	return c.RedirectWithFlash(next, fmt.Sprintf("Revoked %s.", revoked))
}

func (r revocation) revoke(c *page.Context, t target, expect *int) (*effect, error) {
	path, body := r.route(c, t)
	if _, byFilter := body["filter"]; byFilter || path.String() == needRevokeOwn.Path {
		if expect != nil {
			body["expect"] = *expect
		}
		return postForEffect(c, path, body)
	}
	// Vault's routes neither take expect nor return a report.
	e, err := r.dryRun(c, t)
	switch {
	case err != nil:
		return nil, err
	case expect != nil && *expect != e.Tokens:
		return nil, errChanged
	}
	return e, c.Write(path, body, nil)
}

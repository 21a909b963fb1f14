package customerui

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/httpapi/ui/catalog"
	"github.com/tokengrove/grove/httpapi/ui/page"
	"github.com/tokengrove/grove/httpapi/wire"
)

// issueForm is the dot of issue.html.
type issueForm struct {
	Customer, Name, Role string
	Roles                []keyRole
	TypedRole            bool // Roles may lack some, so the user types the name
	Err                  error
}

// canIssue reports whether the user may create the tokens of any role.
func canIssue(c *page.Context) bool { return catalog.CanCreate(c, page.Path(createPath)) }

func issueKey(c *page.Context) error {
	f := &issueForm{Customer: c.Query("customer")}
	if c.Posted() {
		f.Customer, f.Name = strings.TrimSpace(c.Form("customer")), strings.TrimSpace(c.Form("display_name"))
		f.Role = strings.TrimSpace(c.Form("role"))
		if f.Err = f.issue(c); f.Err == nil {
			return nil
		}
	}
	roles, complete, err := listKeyRoles(c)
	if err != nil {
		return err
	}
	f.Roles, f.TypedRole = roles, !complete
	return render(c, page.View{Template: "issue", Title: "Issue a key", Data: f, Status: page.Status(f.Err)})
}

// issue creates the key and shows it once.
func (f *issueForm) issue(c *page.Context) error {
	// Another role would accept the metadata, and issue a key outside of the customer's budget.
	if role, err := readRole(c, f.Role); err == nil && role.Plan == "" {
		return page.Errorf(http.StatusBadRequest, "This role has no plan, so its keys would belong to no customer.")
	}
	rs, err := c.Call(page.Call{Method: http.MethodPost, Path: page.Path(createPath, f.Role), Body: map[string]any{
		"display_name": f.Name, "meta": map[string]string{"customer": f.Customer}, "require_customer_budget": true,
	}})
	if err != nil {
		return err
	}
	var auth struct {
		Key      string `json:"client_token"`
		Accessor string
		Seconds  int64 `json:"lease_duration"`
	}
	if err := json.Unmarshal(rs.Auth, &auth); err != nil {
		return err
	}
	s := page.Secret{
		Title: "New key", Values: []page.SecretValue{{Label: "Key", Value: auth.Key}}, Next: page.HolderHome,
		Warnings: slices.Concat(rs.Warnings, rs.Advice()),
		Facts: []page.Fact{
			{Label: "Customer", Text: f.Customer}, {Label: "Accessor", Text: auth.Accessor},
			{Label: "Lifetime", Text: page.Duration(time.Duration(auth.Seconds) * time.Second)},
		},
	}
	var owner wire.Customer
	if c.Read(pathOfCustomer(f.Customer), nil, &owner) == nil {
		s.Next, s.Facts = urlOfCustomer(owner.Name), slices.Insert(s.Facts, 1, page.Fact{Label: "Plan", Text: owner.Plan})
	}
	return c.RenderSecret(s)
}

// endPreviousKey asks for a confirmation, and ends the overlap of a rotation.
func endPreviousKey(c *page.Context) error {
	accessor, back := c.Query("accessor"), page.LocalURL(c.Query("back"))
	var refusal error
	if c.Posted() {
		if refusal = c.Write(page.Path(previousPath).Sudo(), map[string]any{"accessor": accessor}, nil); refusal == nil {
			return c.RedirectWithFlash(back, "The previous key has ended.")
		}
	}
	var lineage struct{ Tokens []key }
	if err := c.Read(page.Path(tokensPath, accessor, "lineage").Sudo(), nil, &lineage); err != nil {
		return err
	}
	return render(c, page.View{
		Template: "previous", Title: "End the previous key", Status: page.Status(refusal),
		Data: map[string]any{"Key": lineage.Tokens[0], "Back": back, "Err": refusal},
	})
}

// reportLeak never sends the key back to the browser. The API answers every report alike, so a lookup
// finds out whether the key has survived it.
func reportLeak(c *page.Context) error {
	var err error
	if c.Posted() {
		body := map[string]any{"token": strings.TrimSpace(c.Form("key"))}
		if err = c.Write(page.Path("sys/grove/keys/report-leak"), body, nil); err == nil {
			return showLeakOutcome(c, body)
		}
	}
	return render(c, page.View{Template: "leak", Title: "Report a leaked key", Data: err, Status: page.Status(err)})
}

func showLeakOutcome(c *page.Context, body map[string]any) error {
	const lookupPath, leakURL = "auth/token/lookup", listURL + "/leak"
	var alive key
	if c.Can(page.Need(lookupPath, "update")) {
		switch err := c.Write(page.Path(lookupPath), body, &alive); {
		case err == nil:
			return c.RedirectWithFlash("/ui/tokens/"+string(alive.Accessor), "The key still works.",
				"Its role ignores reports of leaks, or it is bound to a certificate, so revoke it here")
		case err.Error() == "bad token":
			return c.RedirectWithFlash(leakURL, "The key is reported, and does not work.")
		}
	}
	return c.RedirectWithFlash(leakURL,
		"The key is reported. It has ended, unless its role ignores reports of leaks or it is bound to a certificate.")
}

// joinForm is the dot of join.html.
type joinForm struct {
	Customer string
	Err      error
}

// addExistingKey never sends the input back, because a user may paste the key instead of its accessor.
func addExistingKey(c *page.Context) error {
	f := &joinForm{Customer: c.Query("name")}
	if c.Posted() {
		body := map[string]any{"accessor": strings.TrimSpace(c.Form("accessor")), "customer": f.Customer}
		if f.Err = c.Write(page.Path(joinPath).Sudo(), body, nil); f.Err == nil {
			return c.RedirectWithFlash(urlOfCustomer(f.Customer), "The key belongs to this customer now. "+
				"Earlier orphan batch tokens have ended if they have one of its policies or name a customer.")
		}
	}
	return render(c, page.View{Template: "join", Title: "Add an existing key", Data: f, Status: page.Status(f.Err)})
}

// Package approvalui has the page on which people ask for offers, decide on requests, and collect tokens.
//
// Contract: a live update never moves the button of a decision, so the requests of others change only with a
// reload. The addresses of the page and of one request are stable, because notices and commands print them.
package approvalui

import (
	"cmp"
	"embed"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/httpapi/ui/page"
	"github.com/tokengrove/grove/httpapi/wire"
)

//go:embed templates assets
var files embed.FS

const listURL = "/ui/approvals"

// Family returns the pages of this package.
func Family() page.Family {
	return page.Family{
		Name: "approvals", Files: files,
		Funcs: map[string]any{"seconds": seconds},
		Links: []page.Link{{
			Group: page.PoliciesGroup, Label: "Approvals", URL: listURL, Icon: "bell",
			Needs: page.Need(wire.OffersPath, "list"), OrIf: asksOrApproves,
		}},
		Routes: []page.Route{
			{Path: listURL, Get: func(c *page.Context) error { return showList(c, nil) }, Post: orShowRefusal(ask)},
			{Path: listURL + "/{id}", Get: showRequest},
			{Path: listURL + "/{id}/decide", Post: orShowRefusal(decide)},
			{Path: listURL + "/{id}/withdraw", Post: orShowRefusal(withdraw)},
			{Path: listURL + "/{id}/collect", Post: orShowRefusal(collect)},
		},
	}
}

func seconds(n int64) string { return page.Duration(time.Duration(n) * time.Second) }

// asksOrApproves reports whether a rule of the user names the path of a request or of an approval. A wildcard
// above those paths grants neither.
func asksOrApproves(c *page.Context) bool {
	return slices.ContainsFunc(c.Access().RulesBelow("sys/grove/access/"), func(r page.Rule) bool {
		return strings.HasPrefix(r.Path, "request/") || strings.HasPrefix(r.Path, "approve/")
	})
}

func requestPath(c *page.Context) page.APIPath {
	return page.Path(wire.AccessRequestsPath, c.Request.PathValue("id"))
}

// list is the data of list.html.
type list struct {
	wire.AccessList
	Single bool              // the page shows one request, and no offers
	Denial *wire.AccessParty // of that request
	Err    error
	// Refused holds the fields of a request that the API has refused.
	Refused struct{ Offer, Reason, TTL string }
}

func (l *list) render(c *page.Context) error {
	v := page.View{Template: "list", Title: "Approvals", Data: l, Status: page.Status(l.Err), Assets: []string{"approvals.css"}}
	if l.Single {
		v.Title, v.Crumbs = "Access request", []page.Crumb{{Label: "Approvals", URL: listURL}}
	}
	return c.Render(v)
}

func showList(c *page.Context, refused error) error {
	l := &list{Err: refused}
	if err := c.Read(page.Path(wire.AccessRequestsPath), nil, &l.AccessList); err != nil {
		return cmp.Or(refused, err)
	}
	if c.Request.URL.Path == listURL {
		l.Refused.Offer, l.Refused.Reason, l.Refused.TTL = c.Form("offer"), c.Form("reason"), c.Form("ttl")
	}
	return l.render(c)
}

// showRequest shows the request that a link names. A link in a chat outlasts its request, and then shows the list.
func showRequest(c *page.Context) error {
	var r wire.AccessRequest
	var self struct {
		EntityID string `json:"entity_id"`
	}
	if err := c.Read(requestPath(c), nil, &r); page.Status(err) == http.StatusNotFound {
		return showList(c, err)
	} else if err != nil {
		return err
	}
	if err := c.Read(page.Path("auth/token/lookup-self"), nil, &self); err != nil {
		return err
	}
	l := &list{Single: true}
	switch {
	case r.Denial != nil:
		l.Denial = r.Denial
	case r.CanCollect || r.Requester.EntityID == self.EntityID:
		l.Own = append(l.Own, r)
	default:
		l.ToApprove = append(l.ToApprove, r)
	}
	return l.render(c)
}

// orShowRefusal returns a handler that shows a refusal above the present list.
func orShowRefusal(handle page.Handler) page.Handler {
	return func(c *page.Context) error {
		err := handle(c)
		if page.IsRefusal(err) {
			return showList(c, err)
		}
		return err
	}
}

func ask(c *page.Context) error {
	body := map[string]string{"reason": c.Form("reason")}
	if ttl := strings.TrimSpace(c.Form("ttl")); ttl != "" {
		body["ttl"] = ttl
	}
	var r wire.AccessRequest
	if err := c.Write(page.Path(wire.RequestAccessPath, c.Form("offer")), body, &r); err != nil {
		return err
	}
	return c.RedirectWithFlash(listURL+"/"+r.ID, "You have asked for "+r.Offer+". Send the address of this page to an approver.")
}

func decide(c *page.Context) error {
	decision := c.Form("decision")
	if decision != "approve" && decision != "deny" {
		return page.Errorf(http.StatusBadRequest, "Choose Approve or Deny.")
	}
	body := map[string]any{"id": c.Request.PathValue("id")}
	if decision == "deny" {
		body["deny"], body["reason"] = true, c.Form("reason")
	}
	var r wire.AccessRequest
	if err := c.Write(page.Path(wire.ApproveAccessPath, c.Form("offer")), body, &r); err != nil {
		return err
	}
	message := "You have approved the request. Stay signed in until its token is collected, or your approval ends."
	switch {
	case decision == "deny":
		message = "You have denied the request."
	case r.State == wire.RequestPending:
		message += " One more person must approve."
	}
	return c.RedirectWithFlash(listURL, message)
}

func withdraw(c *page.Context) error {
	if err := c.Delete(requestPath(c)); err != nil {
		return err
	}
	return c.RedirectWithFlash(listURL, "You have withdrawn the request.")
}

// collect shows the new token, or makes it the token of the session.
func collect(c *page.Context) error {
	rs, err := c.Call(page.Call{Method: http.MethodPost, Path: requestPath(c).Join("collect"), Body: struct{}{}})
	if err != nil {
		return err
	}
	var auth struct {
		Token    string `json:"client_token"`
		Policies []string
		TTL      int64 `json:"lease_duration"`
	}
	if err := json.Unmarshal(rs.Auth, &auth); err != nil {
		return err
	}
	warnings := append(rs.Warnings, "The token is a child of your login, so it ends early if Sign out revokes that login.")
	if c.Form("use") == "session" {
		err := c.StartSession(auth.Token, true)
		if err == nil {
			return c.RedirectWithFlash(page.HolderHome,
				"This browser has the approved access for "+seconds(auth.TTL)+". Sign out to end it earlier.")
		}
		warnings = append(warnings, "This browser cannot use the token. "+err.Error()) // the approval is spent, so show it
	}
	return c.RenderSecret(page.Secret{
		Title: "Your approved token", Values: []page.SecretValue{{Label: "Token", Value: auth.Token}},
		Facts: []page.Fact{
			{Label: "Policies", Text: strings.Join(auth.Policies, ", ")}, {Label: "Ends in", Text: seconds(auth.TTL)},
		},
		Warnings: warnings, Next: listURL,
	})
}

// Package mfaui has the pages of multi-factor authentication: the user's own authenticators, the
// TOTP methods with their entities, and the login enforcements.
//
// Contract: a key appears only in the answer to the form that generates it.
package mfaui

import (
	"embed"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/tokengrove/grove/httpapi/ui/catalog"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

//go:embed templates
var files embed.FS

const (
	home            = "/ui/mfa"
	totpPath        = "identity/mfa/method/totp"
	enforcementPath = "identity/mfa/login-enforcement"
)

var homeCrumb = page.Crumb{Label: "Multi-factor", URL: home}

// Family returns the pages of this package.
func Family() page.Family {
	return page.Family{
		Name: "mfaui", Files: files,
		// The page has parts for users and parts for operators, so its link needs no permission.
		Links: []page.Link{{Group: page.PeopleGroup, Label: homeCrumb.Label, URL: home, Icon: "check",
			Needs: page.Need("identity/mfa/self", "read"), Or: []page.Permission{
				page.Need(totpPath+"/", "list"), page.Need(enforcementPath+"/", "list"),
				page.Need(totpPath+"/generate", "update"),
			}}},
		Routes: []page.Route{
			{Path: home, Get: showOverview},
			{Path: home + "/enroll", Post: enrollSelf},
			{Path: home + "/method", Get: editMethod, Post: editMethod},
			{Path: home + "/method/delete", Get: page.With(readMethod, confirmMethodDeletion), Post: deleteMethod},
			{Path: home + "/secrets", Get: showSecrets, Post: enrollEntity},
			{Path: home + "/secrets/unlock", Post: unlockSecret},
			{Path: home + "/secrets/destroy", Get: page.With(readMethod, confirmDestruction), Post: destroySecret},
			{Path: home + "/enforcement", Get: editEnforcement, Post: editEnforcement},
			{Path: home + "/enforcement/delete", Get: confirmEnforcementDeletion, Post: deleteEnforcement},
		},
	}
}

// overview is the dot of overview.html. A part that the user may not read has an error.
type overview struct {
	Own struct {
		Methods []struct {
			ID, Name, Issuer string
			Enrolled         bool
			Created          time.Time `json:"creation_time"`
		}
	}
	Methods                             []method
	Enforcements                        []enforcement
	OwnErr, MethodsErr, EnforcementsErr error
	CanEnroll, CanAddMethod, CanEnforce bool
}

// MethodLabel returns the name of a method, or its ID.
func (o *overview) MethodLabel(id string) string {
	if i := slices.IndexFunc(o.Methods, func(m method) bool { return m.ID == id }); i >= 0 {
		return o.Methods[i].Label()
	}
	return id
}

func showOverview(c *page.Context) error {
	o := new(overview)
	if o.OwnErr = c.Read(page.Path("identity/mfa/self"), nil, &o.Own); page.Status(o.OwnErr) == http.StatusBadRequest {
		o.OwnErr = page.Errorf(http.StatusBadRequest,
			"Your token belongs to no entity. Sign in with a login method to set up an authenticator.")
	}
	o.Methods, o.MethodsErr = list[method](c, page.Path(totpPath), nil)
	o.Enforcements, o.EnforcementsErr = list[enforcement](c, page.Path(enforcementPath), nil)
	for _, err := range []error{o.OwnErr, o.MethodsErr, o.EnforcementsErr} {
		if err != nil && !page.IsRefusal(err) {
			return err
		}
	}
	can := c.CanEach(page.Need(totpPath+"/generate", "update"), page.Need(totpPath, "update"),
		page.Need(enforcementPath+"/new", "update"))
	o.CanEnroll, o.CanAddMethod, o.CanEnforce = can[0], can[1], can[2]
	return c.Render(page.View{Template: "overview", Title: "Multi-factor authentication", Data: o})
}

// list returns the key_info of a list, in the order of its keys.
func list[T any](c *page.Context, path page.APIPath, query url.Values) (entries []T, err error) {
	info, err := catalog.KeyInfo[T](c, path, query)
	for _, key := range slices.Sorted(maps.Keys(info)) {
		entries = append(entries, info[key])
	}
	return entries, err
}

// confirmation is the dot of confirm.html, whose form posts to the address of the page.
type confirmation struct{ Consequences, Button, Back string }

func confirm(c *page.Context, title string, question confirmation) error {
	return c.Render(page.View{Template: "confirm", Title: title, Crumbs: []page.Crumb{homeCrumb}, Data: question})
}

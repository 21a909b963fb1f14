package identityui

import (
	"cmp"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/tokengrove/grove/httpapi/person"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/ui/authenticator"
	"github.com/tokengrove/grove/httpapi/ui/catalog"
	"github.com/tokengrove/grove/httpapi/ui/form"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

const personURL = "/ui/entities/add-person"

// maxOfferedGroups is the number of groups that the form offers as checkboxes. Others can be typed.
const maxOfferedGroups = "24"

// personForm is the dot of person.html.
type personForm struct {
	person.Request
	OtherGroups                        string
	Methods, OfferedGroups, MFAMethods []string
	Notes                              []string // of a run that has generated no credentials; too long for a flash
	Err                                error
}

// Joins reports whether the checkbox of a group is ticked.
func (f *personForm) Joins(group string) bool { return slices.Contains(f.Groups, group) }

func addPerson(c *page.Context) error {
	f := &personForm{Request: person.Request{Method: "userpass"}}
	if c.Posted() {
		f.read(c)
		added, err := person.Add(personAPI(c), f.Request)
		if refusal, ok := errors.AsType[person.Refusal](err); ok {
			err = page.Errorf(http.StatusBadRequest, "%s%s.", strings.ToUpper(string(refusal[:1])), refusal[1:])
		}
		if f.Err = err; err == nil && added.Password+added.URL == "" && len(added.Notes) > 0 {
			f.Notes = added.Notes
		} else if err == nil || added.URL != "" { // a repeat cannot show the key again
			return showAddedPerson(c, added, err)
		}
	}
	f.readChoices(c)
	if !c.Posted() && len(f.MFAMethods) == 1 {
		f.Passcodes = f.MFAMethods[0]
	}
	return c.Render(page.View{
		Template: "person", Title: "Add a person", Crumbs: entities.crumbs(nil), Data: f, Status: page.Status(f.Err),
		Assets: assets,
	})
}

func (f *personForm) read(c *page.Context) {
	f.Request = person.Request{
		Name: c.Form("name"), Account: c.Form("account"), Method: c.Form("method"), Passcodes: c.Form("passcodes"),
		Groups: c.Request.PostForm["group"],
	}
	f.OtherGroups = c.Form("other_groups")
	f.Groups = append(f.Groups, form.Split(f.OtherGroups, ",")...)
}

// readChoices leaves a list empty if the user may not read it. Adding the person then names the right.
func (f *personForm) readChoices(c *page.Context) {
	var mounts map[string]struct{ Type string }
	if c.Read(page.Path("sys/auth"), nil, &mounts) == nil {
		for _, path := range slices.Sorted(maps.Keys(mounts)) {
			if t := mounts[path].Type; slices.Contains(request.MethodsOfPeople, t) || t == "oidc" || t == "jwt" {
				f.Methods = append(f.Methods, strings.TrimSuffix(path, "/"))
			}
		}
	}
	var found listing
	if c.Read(page.Path(groups.searchPath()), url.Values{"limit": {maxOfferedGroups}}, &found) == nil {
		for _, g := range found.Groups {
			if g.Type != "external" {
				f.OfferedGroups = append(f.OfferedGroups, g.Name)
			}
		}
	}
	if methods, err := catalog.KeyInfo[struct{ Name string }](c, page.Path("identity/mfa/method/totp"), nil); err == nil {
		for id, m := range methods {
			f.MFAMethods = append(f.MFAMethods, cmp.Or(m.Name, id))
		}
		slices.Sort(f.MFAMethods)
	}
}

// personAPI returns the API of the user. Package person validates the names in its paths.
func personAPI(c *page.Context) person.API {
	return func(method, path string, body map[string]any, out any) error {
		call := page.Call{Method: method, Path: page.Path(path)}
		if method == "LIST" {
			call.Query = person.Query(body)
		} else if body != nil {
			call.Body = body
		}
		_, err := c.Fetch(call, out)
		return person.WithStatus(page.Status(err), err)
	}
}

// showAddedPerson shows the password and the key once. failure is the error of a later step, or nil.
func showAddedPerson(c *page.Context, p person.Result, failure error) error {
	next := entities.URL + "/" + p.EntityID
	if p.Password == "" && p.URL == "" {
		return c.RedirectWithFlash(next, "The person is added.")
	}
	s := page.Secret{
		Title: "Credentials of " + p.Name, Next: next,
		Facts: []page.Fact{{Label: "Login method", Text: p.Method}, {Label: "Account", Text: p.Account}},
	}
	for _, note := range p.Notes {
		s.Warnings = append(s.Warnings, strings.TrimPrefix(note, "Warning: ")) // the page has its own label
	}
	if failure != nil {
		s.Next, s.Warnings = personURL, []string{
			"The account was not created. Keep this key, and send the form again. " + failure.Error(),
		}
	}
	if p.Password != "" {
		s.Values = append(s.Values, page.SecretValue{Label: "Password", Value: p.Password})
	}
	if p.URL != "" {
		key := authenticator.Key{URL: p.URL}
		text, textErr := key.Text()
		image, err := key.QRCode()
		if err := cmp.Or(textErr, err); err != nil {
			return err
		}
		s.Values = append(s.Values, page.SecretValue{Label: "Key for the authenticator app", Value: text, Image: image})
	}
	return c.RenderSecret(s)
}

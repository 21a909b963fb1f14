package policies

import (
	"cmp"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/explainapi"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

// maxOffered is the number of policies up to which the tester has a checkbox for each.
const maxOffered = 40

// tester is the data of tester.html.
type tester struct {
	Values  url.Values // of the form
	Subject string     // policies, accessor, token or self
	Offered []string   // the policies with a checkbox
	// AllOffered is false if the user has to type the names of other policies.
	AllOffered bool

	Answer   *explainapi.Answer
	Warnings []string
	Err      error
}

// Capabilities returns the capabilities that a request can need.
func (t *tester) Capabilities() []string {
	return []string{"read", "list", "create", "update", "patch", "delete", "sudo"}
}

// Capability returns the capability in question.
func (t *tester) Capability() string { return cmp.Or(t.Values.Get("capability"), "read") }

// Selected reports whether the checkbox of a policy is checked.
func (t *tester) Selected(name string) bool { return slices.Contains(t.Values["policy"], name) }

// showTester answers the question in the form or in the URL. A token is read only from the form.
func showTester(c *page.Context) error {
	t := &tester{Values: c.Request.URL.Query(), Subject: "policies"}
	if c.Posted() {
		t.Values, t.Subject = c.Request.PostForm, c.Form("subject")
	} else if t.Values.Has("accessor") {
		t.Subject = "accessor"
	}
	names, err := c.List(listPath)
	if t.AllOffered = err == nil && len(names) <= maxOffered; !t.AllOffered {
		names = nil
	}
	t.Offered = engine.ParsePolicies(append(names, t.Values["policy"]...))
	if t.Values.Has("path") {
		t.Err = t.ask(c)
	}
	return c.Render(page.View{
		Template: "tester", Title: "Policy tester", Data: t, Status: page.Status(t.Err),
		Assets: []string{"policies.css"},
	})
}

func (t *tester) ask(c *page.Context) (err error) {
	path := strings.TrimPrefix(strings.TrimSpace(t.Values.Get("path")), "/v1/")
	body := map[string]any{
		"path": strings.TrimPrefix(path, "/"), "capability": t.Capability(), "wrap_ttl": t.Values.Get("wrap_ttl"),
	}
	if text := strings.TrimSpace(t.Values.Get("parameters")); text != "" {
		if text[0] != '{' || !json.Valid([]byte(text)) {
			return page.Errorf(http.StatusBadRequest, `The parameters must be a JSON object, such as {"ttl": "1h"}.`)
		}
		body["parameters"] = json.RawMessage(text)
	}
	if err := t.addSubject(c, body); err != nil {
		return err
	}
	t.Warnings, err = c.Fetch(page.Call{Method: http.MethodPost, Path: page.Path(explainapi.Path), Body: body}, &t.Answer)
	return err
}

func (t *tester) addSubject(c *page.Context, body map[string]any) error {
	switch t.Subject {
	case "self":
	case "accessor":
		body["accessor"] = strings.TrimSpace(t.Values.Get("accessor"))
	case "token":
		body["token"] = strings.TrimSpace(c.Form("token"))
	default:
		names := engine.ParsePolicies(append(strings.Split(t.Values.Get("names"), ","), t.Values["policy"]...))
		if len(names) == 0 {
			return page.Errorf(http.StatusBadRequest, "Choose at least one policy.")
		}
		body["policies"] = names
	}
	return nil
}

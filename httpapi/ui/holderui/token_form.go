package holderui

import (
	"cmp"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/form"
	"github.com/tokengrove/grove/httpapi/ui/page"
	"github.com/tokengrove/grove/httpapi/wire"
)

const createPath = "auth/token/create"

var tokenRoles = nameFamily{list: "auth/token/roles", prefix: createPath + "/", capability: "update"}

func mayUseRole(c *page.Context) bool { return tokenRoles.isOffered(c) }

// tokenForm is the dot of create.html.
type tokenForm struct {
	Values url.Values // as the user has typed them
	// The sources of a token: the caller's own rights, the listed roles, or a role that is typed.
	AsChild, TypedRole bool
	Roles              []string
	Role               string // the chosen one; "" for a child

	Policies []string // that the picker offers
	Preview  *preview // nil if the API refuses the values
	Err      error
}

// Picked reports whether the user has chosen a policy.
func (f *tokenForm) Picked(policy string) bool { return slices.Contains(f.Values["policy"], policy) }

// Refills returns the periods after which a budget can refill.
func (f *tokenForm) Refills() []string { return []string{"hour", "day", "month"} }

func newTokenForm(c *page.Context, values url.Values) (*tokenForm, error) {
	f := &tokenForm{Values: values, AsChild: c.Can(needCreate), Role: strings.TrimSpace(values.Get("role"))}
	f.Roles, f.TypedRole = tokenRoles.usableNames(c)
	switch {
	case f.AsChild || f.Role != "":
	case len(f.Roles) > 0:
		f.Role = f.Roles[0]
	case !f.TypedRole:
		return nil, page.Errorf(http.StatusForbidden, "Your token needs update on %s, or on %[1]s/ROLE for a role.",
			createPath)
	}
	return f, nil
}

func showTokenForm(c *page.Context) error {
	f, err := newTokenForm(c, url.Values{"role": {c.Query("role")}, "track_usage": {"on"}})
	if err != nil {
		return err
	}
	return f.render(c)
}

// submitTokenForm creates the token, or only updates the preview.
func submitTokenForm(c *page.Context) error {
	f, err := newTokenForm(c, c.Request.PostForm)
	if err != nil {
		return err
	}
	if c.Form("create") == "" {
		return f.render(c)
	}
	body, err := f.body()
	if err != nil {
		return f.render(c)
	}
	path := page.Path(createPath)
	if f.Role != "" {
		path = tokenRoles.path(f.Role)
	}
	rs, err := c.Call(page.Call{
		Method: http.MethodPost, Path: path, Body: body, Header: http.Header{wire.DescribeHeader: {"limits"}},
	})
	if f.Err = err; err != nil {
		return f.render(c)
	}
	return showNewToken(c, rs)
}

// The inputs that are sent as the fields of the same name, as texts or as lists of their lines.
var (
	textInputs = []string{
		"display_name", "ttl", "num_uses", "max_depth", "entity_alias", "budget_requests", "budget_tokens",
		"budget_refill",
	}
	listInputs = []string{"allow", "deny", "bound_cidrs"}
)

// body returns the request that creates the token. It omits empty inputs.
func (f *tokenForm) body() (map[string]any, error) {
	body := map[string]any{}
	for _, name := range textInputs {
		if text := strings.TrimSpace(f.Values.Get(name)); text != "" {
			body[name] = text
		}
	}
	for _, name := range listInputs {
		if list := form.Split(f.Values.Get(name), "\n"); len(list) > 0 {
			body[name] = list
		}
	}
	if policies := slices.Concat(f.Values["policy"],
		strings.Fields(strings.ReplaceAll(f.Values.Get("other_policies"), ",", " "))); len(policies) > 0 {
		body["policies"] = policies
	}
	if f.Values.Has("track_usage") {
		body["track_usage"] = true
	}
	meta := map[string]string{}
	for _, line := range form.Split(f.Values.Get("meta"), "\n") {
		key, value, ok := strings.Cut(line, "=")
		if key = strings.TrimSpace(key); !ok || key == "" {
			return nil, page.Errorf(http.StatusBadRequest, "Each line of the metadata needs the form key=value.")
		}
		meta[key], body["meta"] = strings.TrimSpace(value), meta
	}
	return body, nil
}

func (f *tokenForm) render(c *page.Context) error {
	body, err := f.body()
	if err == nil {
		f.Preview, err = readPreview(c, f.Role, body)
	}
	if f.Err = cmp.Or(f.Err, err); page.Status(f.Err) >= http.StatusInternalServerError && c.Form("create") == "" {
		return f.Err
	}
	f.Policies = f.offeredPolicies(c)
	v := page.View{Template: "create", Title: "Create a token", Data: f, Assets: []string{"holder.css", "create.js"}}
	if c.Form("create") != "" {
		v.Status = page.Status(f.Err)
	}
	return c.Render(v)
}

// offeredPolicies returns the policies that a token of the chosen source may have, and those that
// the user has already picked.
func (f *tokenForm) offeredPolicies(c *page.Context) []string {
	names := slices.Clone(f.Values["policy"])
	if all, err := readPreview(c, f.Role, map[string]any{}); err == nil {
		names = append(names, all.Policies...)
	}
	if f.Role == "" &&
		!slices.Contains(c.CanEach(page.Need(createPath, "sudo"), page.Need("sys/policies/acl/", "list")), false) {
		stored, _ := c.List(page.Path("sys/policies/acl")) // the user can still type a name
		names = append(names, slices.DeleteFunc(stored[:min(len(stored), maxOffers)], func(name string) bool {
			return name == "root"
		})...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func showNewToken(c *page.Context, rs *page.Response) error {
	var auth struct {
		Token    string `json:"client_token"`
		Accessor string
		Policies []string
		Seconds  int64 `json:"lease_duration"`
		Orphan   bool
	}
	if err := json.Unmarshal(rs.Auth, &auth); err != nil {
		return err
	}
	var limits wire.NewTokenLimits
	if err := rs.Decode(&limits); err != nil {
		return err
	}
	s := page.Secret{
		Title: "New token", Values: []page.SecretValue{{Label: "Token", Value: auth.Token}}, Next: page.HolderHome,
		Warnings: slices.Concat(rs.Warnings, rs.Advice()),
		Facts: presentFacts(
			page.Fact{Label: "Accessor", Text: auth.Accessor},
			page.Fact{Label: "Policies", Text: strings.Join(limits.Limits.PolicyLabels(auth.Policies), ", ")},
			page.Fact{Label: "Lifetime", Text: cmp.Or(optionalSeconds(auth.Seconds), "Unlimited")},
		),
	}
	if !auth.Orphan && c.Session.Issued {
		s.Warnings = append(s.Warnings,
			"This token is a child of your session. It ends when the session expires or you sign out.")
	}
	return c.RenderSecret(s)
}

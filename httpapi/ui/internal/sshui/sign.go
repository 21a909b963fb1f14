package sshui

import (
	"net/http"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/ui/catalog"
	"github.com/tokengrove/grove/httpapi/ui/form"
	"github.com/tokengrove/grove/httpapi/ui/internal/camount"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

var signSchema = &engine.Schema{Groups: []engine.Group{
	{Fields: []engine.Field{
		{Name: "role", Kind: engine.Text, Required: true, Help: "The role decides what the certificate allows."},
		{
			Name: "public_key", Kind: engine.Text, Format: engine.Multiline, Required: true,
			Help: "The content of a file such as ~/.ssh/id_ed25519.pub.",
		},
		{
			Name: "valid_principals", Kind: engine.Text,
			Help: "The user names or host names, with commas. By default, it is the role's default user.",
		},
		{Name: "ttl", Kind: engine.Seconds, Help: "By default, the role decides."},
		{
			Name: "cert_type", Kind: engine.Text, Default: "user", Choices: []string{"user", "host"},
			Help: "Whether the key belongs to a user or to a host.",
		},
	}},
}}

// signature is the dot of signed.html.
type signature struct {
	Mount     camount.Mount `json:"-"`
	SignedKey string        `json:"signed_key"`
	Serial    string        `json:"serial_number"`
}

func signKey(c *page.Context, m camount.Mount) error {
	p := formPage{
		Mount: m, Form: form.New(signSchema, "", nil), Button: "Sign key",
		Lead: "If the role revokes certificates with their token, this one ends with the token of your session.",
	}
	if !c.Posted() {
		p.Form.Prefill(map[string]any{"role": onlyRole(c, m)})
	} else if s, err := requestSignature(c, m, p.Form); err == nil {
		return m.Render(c, page.View{Template: "signed", Title: "Signed key", Data: s})
	} else if p.Err = err; !page.IsRefusal(err) {
		return err
	}
	return m.Render(c, page.View{Template: "form", Title: "Sign a key", Data: p, Status: page.Status(p.Err)})
}

// onlyRole returns the role with which the user may sign, if the user's rules name exactly one.
func onlyRole(c *page.Context, m camount.Mount) string {
	rules := slices.DeleteFunc(c.Access().RulesBelow(m.Name+"/sign/"),
		func(r page.Rule) bool { return !r.Allows("update") })
	if len(rules) != 1 || rules[0].Prefix {
		return ""
	}
	return rules[0].Path
}

func requestSignature(c *page.Context, m camount.Mount, f *form.Form) (s signature, err error) {
	body, err := catalog.Submit(c, f)
	if err != nil {
		return s, err
	}
	if strings.Contains(c.Form("public_key"), "PRIVATE KEY") { // it must reach neither the API nor the next page
		f.Input("public_key").Texts = nil
		return s, page.Errorf(http.StatusBadRequest,
			"That is a private key. Enter the content of the file that ends in .pub.")
	}
	delete(body, "role")
	s.Mount = m
	err = c.Write(m.Path("sign").Join(strings.TrimSpace(c.Form("role"))), body, &s)
	return s, err
}

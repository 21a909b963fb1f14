package pkiui

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/ui/catalog"
	"github.com/tokengrove/grove/httpapi/ui/form"
	"github.com/tokengrove/grove/httpapi/ui/internal/camount"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

// task is a form that sends one write.
type task struct {
	Verb, Title, Lead string
	path              string // below the mount
	fields            []engine.Field
	needsIssuer       bool
	// done is the message after a write whose data is not shown.
	done string
}

var (
	caNameField = engine.Field{
		Name: "common_name", Kind: engine.Text, Required: true, Help: "The name of the CA, such as Example Services 2030.",
	}
	keyTypeField = engine.Field{
		Name: "key_type", Kind: engine.Text, Default: "ec", Choices: []string{"ec", "rsa", "ed25519"},
		Help: "ECDSA with P-256, RSA with 2048 bits, or Ed25519. The key never leaves Grove.",
	}
	caTTLField = engine.Field{
		Name: "ttl", Kind: engine.Seconds,
		Help: "The lifetime, such as 8760h. The mount's settings have its default and its maximum.",
	}
	domainsField = engine.Field{
		Name: "permitted_dns_domains", Kind: engine.Strings, Help: "If it is set, the CA is valid only for these domains.",
	}
)

var issueTask = &task{
	Verb: "/issue", Title: "Issue a certificate",
	Lead: "If the role revokes certificates with their token, this one ends with the token of your session.",
	fields: []engine.Field{
		{Name: "role", Kind: engine.Text, Required: true, Help: "The role decides which names are allowed."},
		{Name: "common_name", Kind: engine.Text, Help: "The main name, such as www.example.com."},
		{Name: "alt_names", Kind: engine.Strings, Help: "Further DNS names and e-mail addresses."},
		{Name: "ip_sans", Kind: engine.Strings, Help: "IP addresses that the certificate is also valid for."},
		{Name: "uri_sans", Kind: engine.Strings, Help: "URIs, such as a SPIFFE ID."},
		{Name: "ttl", Kind: engine.Seconds, Help: "The lifetime. By default, the role decides."},
		{Name: "csr", Kind: engine.Text, Format: engine.Multiline,
			Help: "A certificate signing request for your own key. Without one, Grove generates a key."},
	},
}

var caTasks = []*task{{
	Verb: "/generate", Title: "Generate a root", path: "root/generate/internal", done: "The root is created.",
	Lead: "The first issuer becomes the default. A further one signs nothing until you or a role choose it.",
	fields: []engine.Field{
		caNameField, {Name: "issuer_name", Kind: engine.Text, Help: "A name by which roles can refer to the issuer."},
		keyTypeField, caTTLField, domainsField,
	},
}, {
	Verb: "/request", Title: "Request an intermediate", path: "intermediate/generate/internal",
	Lead:   "Grove generates a key and a CSR. Have the parent CA sign the CSR, and import the certificate here.",
	fields: []engine.Field{caNameField, keyTypeField},
}, {
	Verb: "/import", Title: "Import", path: "issuers/import/bundle", done: "The issuers are imported.",
	Lead: "Add the signed certificate of an intermediate with its chain, or an existing CA with its key.",
	fields: []engine.Field{{
		Name: "pem_bundle", Kind: engine.Text, Format: engine.Multiline, Required: true, Secret: true,
		Help: "Certificates and unencrypted private keys in PEM.",
	}},
}, {
	Verb: "/intermediate", Title: "Sign an intermediate", path: "root/sign-intermediate", needsIssuer: true,
	Lead: "The default issuer signs. The holder of the new CA can certify every name that you do not exclude.",
	fields: []engine.Field{
		{Name: "csr", Kind: engine.Text, Format: engine.Multiline, Required: true, Help: "The request of the new CA."},
		caTTLField, domainsField,
	},
}}

var tasks = append([]*task{issueTask}, caTasks...)

var inputTitles = map[string]string{
	"csr": "CSR", "alt_names": "Alternative names", "ip_sans": "IP addresses", "uri_sans": "URIs",
	"pem_bundle": "PEM bundle", "permitted_dns_domains": "Permitted domains",
}

// taskPage is the dot of task.html.
type taskPage struct {
	*task
	Mount camount.Mount
	Form  *form.Form
	Err   error
}

func (t *task) serve(c *page.Context, m camount.Mount) error {
	p := taskPage{task: t, Mount: m, Form: form.New(&engine.Schema{Groups: []engine.Group{{Fields: t.fields}}}, "", nil)}
	p.Form.SetTitles(inputTitles)
	if c.Posted() {
		var rs *page.Response
		if rs, p.Err = t.send(c, m, p.Form); p.Err == nil {
			return t.showResult(c, m, rs)
		}
		if status := page.Status(p.Err); status == 0 || status >= http.StatusInternalServerError {
			return p.Err
		}
	} else if t == issueTask {
		if roles := usableRoles(c, m); len(roles) == 1 {
			p.Form.Prefill(map[string]any{"role": roles[0]})
		}
	}
	return m.Render(c, page.View{Template: "task", Title: t.Title, Data: p, Status: page.Status(p.Err)})
}

// usableRoles returns the roles that the user's rules name for issuing or signing. The empty name stands
// for a pattern.
func usableRoles(c *page.Context, m camount.Mount) (roles []string) {
	for _, verb := range []string{"/issue/", "/sign/"} {
		for _, r := range c.Access().RulesBelow(m.Name + verb) {
			if r.Prefix {
				r.Path = ""
			}
			if r.Allows("update") && !slices.Contains(roles, r.Path) {
				roles = append(roles, r.Path)
			}
		}
	}
	return roles
}

func (t *task) send(c *page.Context, m camount.Mount, f *form.Form) (*page.Response, error) {
	body, err := catalog.Submit(c, f)
	if strings.Contains(c.Form("csr"), "PRIVATE KEY") && f.Input("csr") != nil { // the next page must not repeat it
		f.Input("csr").Texts = nil
		return nil, page.Errorf(http.StatusBadRequest, "That is a private key. Enter the certificate signing request.")
	}
	if err != nil {
		return nil, err
	}
	if f.Input("key_type") != nil {
		body["key_type"] = cmp.Or(c.Form("key_type"), keyTypeField.Default) // the API's default is RSA
	}
	path := m.Path(t.path)
	if t == issueTask {
		verb := "issue"
		if delete(body, "role"); body["csr"] != nil {
			verb = "sign"
		}
		path = m.Path(verb).Join(strings.TrimSpace(c.Form("role")))
	}
	call := page.Call{Method: http.MethodPost, Path: path, Body: body}
	if t.done != "" {
		return c.Change(call)
	}
	return c.Call(call)
}

func (t *task) showResult(c *page.Context, m camount.Mount, rs *page.Response) error {
	if t.done != "" {
		return c.RedirectWithFlash(m.URL(""), t.done)
	}
	var data struct {
		CSR, Certificate string
		PrivateKey       string   `json:"private_key"`
		Chain            []string `json:"ca_chain"`
		Serial           string   `json:"serial_number"`
	}
	if err := rs.Decode(&data); err != nil {
		return err
	}
	data.Chain = slices.DeleteFunc(data.Chain, func(text string) bool { return text == data.Certificate })
	s := page.Secret{Title: "New certificate", Warnings: rs.Warnings, Next: m.URL(""), Repeatable: data.PrivateKey == ""}
	s.Values = slices.DeleteFunc([]page.SecretValue{
		{Label: "Private key", Value: data.PrivateKey}, {Label: "Certificate", Value: data.Certificate},
		{Label: "Chain", Value: strings.Join(data.Chain, "\n")}, {Label: "CSR", Value: data.CSR},
	}, func(v page.SecretValue) bool { return v.Value == "" })
	if data.CSR != "" {
		s.Title = "New CSR"
	} else {
		s.Facts = []page.Fact{{Label: "Serial number", Text: data.Serial}}
	}
	return c.RenderSecret(s)
}

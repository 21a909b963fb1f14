package sshui

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/ui/catalog"
	"github.com/tokengrove/grove/httpapi/ui/form"
	"github.com/tokengrove/grove/httpapi/ui/internal/camount"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

type issuer struct {
	ID        string `json:"issuer_id"`
	Name      string `json:"issuer_name"`
	PublicKey string `json:"public_key"`
	IsDefault bool   `json:"is_default"`
	CanDelete bool   `json:"-"`
}

// Line returns the public key without its line break.
func (is issuer) Line() string { return strings.TrimSpace(is.PublicKey) }

// issuersPage is the dot of issuers.html.
type issuersPage struct {
	Mount   camount.Mount
	Issuers []issuer
	// Incomplete names the permission that the user lacks to see more than the default issuer.
	Incomplete                        string
	API                               string // the URL of the mount
	CanAdd, CanSetDefault, CanDisable bool
}

func showIssuers(c *page.Context, m camount.Mount) (err error) {
	p := issuersPage{Mount: m, API: c.Origin() + "/v1/" + m.Name}
	if p.Issuers, err = listIssuers(c, m); page.Status(err) == http.StatusForbidden {
		p.Incomplete = page.Need(m.Path("issuers").String()+"/", "list").Explain()
		p.Issuers, err = readDefaultIssuer(c, m)
	}
	if err != nil {
		return err
	}
	needs := []page.Permission{
		page.Need(m.Path("issuers/import").String(), "update"),
		page.Need(m.Path("config/issuers").String(), "update"),
		page.Need("sys/mounts/"+m.Name, "delete"),
	}
	for _, is := range p.Issuers {
		needs = append(needs, page.Need(m.Path("issuer").Join(is.ID).String(), "delete"))
	}
	can := c.CanEach(needs...)
	p.CanAdd, p.CanSetDefault, p.CanDisable = can[0], can[1], can[2]
	for i := range p.Issuers {
		p.Issuers[i].CanDelete = can[3+i] && p.Incomplete == ""
	}
	return m.Render(c, page.View{Template: "issuers", Data: p})
}

// listIssuers returns the issuers, with the default one first.
func listIssuers(c *page.Context, m camount.Mount) (issuers []issuer, err error) {
	byID, err := catalog.KeyInfo[issuer](c, m.Path("issuers"), nil)
	for _, id := range slices.Sorted(maps.Keys(byID)) {
		is, at := byID[id], len(issuers)
		if is.ID = id; is.IsDefault {
			at = 0
		}
		issuers = slices.Insert(issuers, at, is)
	}
	return issuers, err
}

// readDefaultIssuer needs no permission.
func readDefaultIssuer(c *page.Context, m camount.Mount) ([]issuer, error) {
	rs, err := c.Call(page.Call{Method: http.MethodGet, Path: m.Path("public_key")})
	if err != nil {
		return nil, page.Ignore(err, http.StatusBadRequest)
	}
	return []issuer{{ID: "default", PublicKey: string(rs.Body), IsDefault: true}}, nil
}

var issuerSchema = &engine.Schema{Groups: []engine.Group{
	{Fields: []engine.Field{
		{
			Name: "issuer_name", Kind: engine.Text,
			Help: "A name by which roles can refer to the issuer. Each generated key but the first needs one.",
		},
		{
			Name: "key_type", Kind: engine.Text, Default: "ed25519", Choices: []string{"ed25519", "ec", "rsa"},
			Help: "The type of a generated key: Ed25519, ECDSA with P-256, or RSA with 4096 bits.",
		},
	}},
	{Title: "Import a key instead", Fields: []engine.Field{
		{
			Name: "private_key", Kind: engine.Text, Format: engine.Multiline, Secret: true,
			Help: "In PEM and without a passphrase. Grove never shows it again.",
		},
		{
			Name: "public_key", Kind: engine.Text, Format: engine.Multiline,
			Help: "The content of its file that ends in .pub.",
		},
	}},
}}

// formPage is the dot of form.html.
type formPage struct {
	Mount        camount.Mount
	Lead, Button string
	Form         *form.Form
	Err          error
}

func addIssuer(c *page.Context, m camount.Mount) error {
	p := formPage{
		Mount: m, Form: form.New(issuerSchema, "", nil), Button: "Add issuer",
		Lead: "The first issuer becomes the default. A further one signs nothing until you or a role choose it.",
	}
	if c.Posted() {
		if p.Err = saveIssuer(c, m, p.Form); !page.IsRefusal(p.Err) {
			return p.Err
		}
	}
	return m.Render(c, page.View{Template: "form", Title: "Add issuer", Data: p, Status: page.Status(p.Err)})
}

func saveIssuer(c *page.Context, m camount.Mount, f *form.Form) error {
	body, err := catalog.Submit(c, f)
	if err != nil {
		return err
	}
	body["key_type"] = cmp.Or(strings.TrimSpace(c.Form("key_type")), "ed25519") // the API's default is RSA
	if err := c.Write(m.Path("issuers/import"), body, nil); err != nil {
		return err
	}
	return c.RedirectWithFlash(m.URL(""), "The issuer is added.")
}

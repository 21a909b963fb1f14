package transitui

import (
	"net/http"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/ui/catalog"
	"github.com/tokengrove/grove/httpapi/ui/form"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

var configSchema = &engine.Schema{Groups: []engine.Group{{Fields: []engine.Field{
	{Name: "auto_rotate_period", Kind: engine.Seconds,
		Help: "The age at which Grove rotates the key, at least an hour. With 0, it never does."},
	{Name: "min_decryption_version", Kind: engine.Integer,
		Help: "Earlier versions no longer decrypt or verify. Lowering the number brings them back."},
	{Name: "min_encryption_version", Kind: engine.Integer,
		Help: "Earlier versions only decrypt and verify. With 0, a client may ask for any version in use."},
	{Name: "deletion_allowed", Kind: engine.Boolean, Help: "The key can be deleted, which makes its data unreadable."},
	{Name: "exportable", Kind: engine.Boolean, Help: "The secret key can be exported. This cannot be undone."},
	{Name: "allow_plaintext_backup", Kind: engine.Boolean,
		Help: "An exportable key can be backed up in clear. This cannot be undone."},
}}}}

// configView is the data of config.html.
type configView struct {
	At   location
	Form *form.Form
	Err  error
}

// configure shows the settings of a key, or saves those that the user has changed.
func configure(c *page.Context, at location) error {
	var stored map[string]any
	if err := c.Read(at.path("keys"), nil, &stored); err != nil {
		return err
	}
	v := configView{At: at, Form: form.New(configSchema, "", stored)}
	if c.Posted() {
		var body map[string]any
		if body, v.Err = catalog.Submit(c, v.Form); v.Err == nil && len(body) == 0 {
			return c.RedirectWithFlash(at.URL(""), catalog.NoChanges)
		} else if v.Err == nil {
			v.Err = c.Write(at.path("keys").Join("config"), body, nil)
		}
		if v.Err == nil {
			return c.RedirectWithFlash(at.URL(""), "Saved the key "+at.Name+".")
		} else if page.Status(v.Err) != http.StatusBadRequest {
			return v.Err
		}
	}
	return at.render(c, page.View{Template: "config", Title: "Configure " + at.Name, Data: v, Status: page.Status(v.Err)})
}

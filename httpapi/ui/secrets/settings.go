package secrets

import (
	"net/http"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/ui/catalog"
	"github.com/tokengrove/grove/httpapi/ui/form"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

// settings are the fields of a secret's metadata that users set.
type settings struct {
	MaxVersions        int               `json:"max_versions"`
	CASRequired        bool              `json:"cas_required"`
	DeleteVersionAfter string            `json:"delete_version_after"`
	Custom             map[string]string `json:"custom_metadata"`
}

var settingsSchema = &engine.Schema{Groups: []engine.Group{{Fields: []engine.Field{
	{Name: "max_versions", Kind: engine.Integer,
		Help: "The next write erases older versions for good. Leave it empty to use the setting of the mount."},
	{Name: "delete_version_after", Kind: engine.Seconds,
		Help: "For versions written from now on. Leave it empty to use the setting of the mount."},
	{Name: "cas_required", Kind: engine.Boolean, Help: "Refuses writes that do not name the current version."},
	{Name: "custom_metadata", Kind: engine.Pairs,
		Help: "One key=value on each line, or a JSON object. Do not put secrets here."},
}}}}

var settingsTitles = map[string]string{
	"max_versions": "Versions to keep", "delete_version_after": "Delete versions after",
	"cas_required": "Check-and-set",
}

// settingsForm is the data of settings.html.
type settingsForm struct {
	At   location
	Form *form.Form
	Err  error
}

func (f *settingsForm) render(c *page.Context) error {
	return c.Render(page.View{
		Template: "settings", Title: "Settings of " + f.At.title(), Crumbs: f.At.crumbsWithSelf(),
		Status: page.Status(f.Err), Data: f,
	})
}

// requireMetadata refuses a location that has no metadata. On a mount of version 1, the route of
// the metadata would be that of the values.
func (at location) requireMetadata() error {
	if !at.Versioned() {
		return page.Errorf(http.StatusBadRequest,
			"The mount %s has KV version 1, which keeps no versions and no metadata.", at.Mount.Path)
	}
	return at.requireSecret()
}

// editSettings shows the settings of a secret, or saves those that the user has changed.
func editSettings(c *page.Context, at location) error {
	if err := at.requireMetadata(); err != nil {
		return err
	}
	stored, posted := map[string]any{}, c.Posted()
	if !posted { // saving needs no permission to read
		if err := c.Read(at.route("metadata"), nil, &stored); err != nil {
			return err
		}
	}
	f := &settingsForm{At: at, Form: form.New(settingsSchema, "", stored)}
	f.Form.SetTitles(settingsTitles)
	if !posted {
		return f.render(c)
	}
	body, err := catalog.Submit(c, f.Form)
	if err == nil && len(body) == 0 {
		return c.RedirectWithFlash(at.URL(""), catalog.NoChanges)
	}
	if f.Err = err; err == nil {
		f.Err = c.Write(at.route("metadata"), body, nil)
	}
	if f.Err != nil {
		return f.render(c)
	}
	return c.RedirectWithFlash(at.URL(""), "Saved the settings of "+at.String()+".")
}

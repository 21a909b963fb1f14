package secrets

import (
	"cmp"
	"encoding/json"
	"net/http"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

// settings are the fields of a secret's metadata that users set.
type settings struct {
	MaxVersions        int               `json:"max_versions"`
	CASRequired        bool              `json:"cas_required"`
	DeleteVersionAfter string            `json:"delete_version_after"`
	Custom             map[string]string `json:"custom_metadata"`
}

// settingsForm is the data of settings.html.
type settingsForm struct {
	At location
	settings
	CustomJSON string
	Err        error
}

func (f *settingsForm) render(c *page.Context) error {
	return c.Render(page.View{
		Template: "settings", Title: "Settings of " + f.At.title(), Crumbs: f.At.crumbsWithSelf(), Status: page.Status(f.Err), Data: f,
	})
}

// requireMetadata refuses a location that has no metadata. On a mount of version 1, the route of
// the metadata would be that of the values.
func (at location) requireMetadata() error {
	if !at.Versioned() {
		return page.Errorf(http.StatusBadRequest, "The mount %s has KV version 1, which keeps no versions and no metadata.", at.Mount.Path)
	}
	return at.requireSecret()
}

func showSettings(c *page.Context, at location) error {
	m, err := readMetadata(c, at)
	if err != nil {
		return err
	}
	custom := values{}
	for key, text := range m.Custom {
		custom[key] = quote(text)
	}
	return (&settingsForm{At: at, settings: m.settings, CustomJSON: jsonDraft(custom).JSON}).render(c)
}

func saveSettings(c *page.Context, at location) error {
	if err := at.requireMetadata(); err != nil {
		return err
	}
	f := &settingsForm{At: at}
	if f.Err = f.read(c); f.Err == nil {
		f.Err = c.Write(at.route("metadata"), f.settings, nil)
	}
	if f.Err != nil {
		return f.render(c)
	}
	return c.RedirectWithFlash(at.URL(""), "Saved the settings of "+at.String()+".")
}

func (f *settingsForm) read(c *page.Context) (err error) {
	f.CASRequired, f.CustomJSON, f.Custom = c.Form("cas_required") != "", c.Form("custom_metadata"), map[string]string{}
	f.DeleteVersionAfter = cmp.Or(strings.TrimSpace(c.Form("delete_version_after")), "0s")
	if f.MaxVersions, err = strconv.Atoi(cmp.Or(c.Form("max_versions"), "0")); err != nil {
		return page.Errorf(http.StatusBadRequest, "The number of versions must be a whole number.")
	}
	if json.Unmarshal([]byte(cmp.Or(strings.TrimSpace(f.CustomJSON), "{}")), &f.Custom) != nil {
		return page.Errorf(http.StatusBadRequest, `The custom metadata must be a JSON object of texts, such as {"owner": "payments"}.`)
	}
	return nil
}

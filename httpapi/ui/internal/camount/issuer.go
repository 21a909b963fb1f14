package camount

import (
	"embed"
	"net/http"

	"github.com/tokengrove/grove/httpapi/ui/internal/dependents"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

//go:embed templates
var files embed.FS

// Family returns the pages of this package.
func Family() page.Family {
	return page.Family{Name: "camount", Files: files, Routes: []page.Route{
		PKI.Route("/default", confirmDefaultIssuer, setDefaultIssuer),
		SSH.Route("/default", confirmDefaultIssuer, setDefaultIssuer),
	}}
}

// Issuers returns the issuers of a mount by their IDs.
func Issuers[T any](c *page.Context, m Mount) (map[string]T, error) {
	rs, err := c.Call(page.Call{Method: "LIST", Path: m.Path("issuers")})
	if page.Status(err) == http.StatusNotFound {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	var data struct {
		Info map[string]T `json:"key_info"`
	}
	err = rs.Decode(&data)
	return data.Info, err
}

func confirmDefaultIssuer(c *page.Context, m Mount) error {
	return c.Render(page.View{Template: "default", Title: "Replace the default issuer?", Crumbs: m.crumbs(), Data: struct {
		Mount              Mount
		Issuer, Dependents string
	}{m, c.Query("issuer"), dependents.Of(c, m.Name, "default")}})
}

func setDefaultIssuer(c *page.Context, m Mount) error {
	if err := c.Write(m.Path("config/issuers"), map[string]string{"default": c.Form("issuer")}, nil); err != nil {
		return err
	}
	return c.RedirectWithFlash(m.URL(""), "The default issuer is changed.")
}

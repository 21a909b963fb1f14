package camount

import (
	"embed"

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

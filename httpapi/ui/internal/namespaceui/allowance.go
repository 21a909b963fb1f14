package namespaceui

import (
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

const allowancesPath = "sys/grove/namespace-allowances"

// allowanceForm is the dot of allowance.html. Each list has one entry a line.
type allowanceForm struct {
	ID, Addresses, Plugins string
	Digest                 string // of the lists that the form was opened with
	CanSet                 bool
	Err                    error
}

func showAllowance(c *page.Context, n *child) error {
	var a struct {
		Addresses, Plugins []string
		Digest             string
	}
	if err := c.Read(page.Path(allowancesPath, n.Name), nil, &a); err != nil {
		return err
	}
	return renderAllowance(c, n, allowanceForm{
		Addresses: strings.Join(a.Addresses, "\n"), Plugins: strings.Join(a.Plugins, "\n"), Digest: a.Digest,
	})
}

func renderAllowance(c *page.Context, n *child, f allowanceForm) error {
	f.ID, f.CanSet = n.ID, c.Can(page.Need(allowancesPath+"/"+n.Name, "update"))
	return c.Render(page.View{
		Template: "allowance", Title: "Allowance of " + n.Path, Status: page.Status(f.Err), Data: f,
		Crumbs: []page.Crumb{{Label: "Namespaces", URL: listURL}},
	})
}

func setAllowance(c *page.Context, n *child) error {
	f := allowanceForm{Addresses: c.Form("addresses"), Plugins: c.Form("plugins"), Digest: c.Form("cas")}
	body := map[string]any{"addresses": strings.Fields(f.Addresses), "plugins": strings.Fields(f.Plugins), "cas": f.Digest}
	switch f.Err = c.Write(page.Path(allowancesPath, n.Name), body, nil); {
	case page.IsRefusal(f.Err):
		return renderAllowance(c, n, f)
	case f.Err != nil:
		return f.Err
	}
	return c.RedirectWithFlash(listURL, "Saved the allowance of "+n.Path+".")
}

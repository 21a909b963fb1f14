package namespaceui

import (
	"net/http"
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

// findChild reads the namespace that the address names. A confirmation also has the ID that its page has shown,
// because another namespace may have the name by now.
func findChild(c *page.Context) (*child, error) {
	n := &child{Name: c.Query("name")}
	if err := c.Read(page.Path(namespacesPath, n.Name), nil, n); err != nil {
		return nil, err
	}
	if c.Posted() && c.Form("id") != n.ID {
		return nil, page.Errorf(http.StatusConflict, "Another namespace has the name %s now. Nothing was changed.", n.Name)
	}
	return n, nil
}

// ask returns the handler of a page that asks for the confirmation of an action.
func ask(template, verb string) page.Handler {
	return page.With(findChild, func(c *page.Context, n *child) error {
		return c.Render(page.View{
			Template: template, Title: verb + " the namespace " + n.Path, Data: n,
			Crumbs: []page.Crumb{{Label: "Namespaces", URL: listURL}},
		})
	})
}

func lock(c *page.Context, n *child) error {
	var answer struct {
		Key string `json:"unlock_key"`
	}
	if err := c.Write(page.Path(namespacesPath+"/api-lock/lock", n.Name), nil, &answer); err != nil {
		return err
	}
	return c.RenderSecret(page.Secret{
		Title: "Locked the namespace " + n.Path, Next: listURL,
		Values: []page.SecretValue{{Label: "Unlock key", Value: answer.Key}},
	})
}

func unlock(c *page.Context, n *child) error {
	body := map[string]string{"unlock_key": strings.TrimSpace(c.Form("key"))}
	if err := c.Write(page.Path(namespacesPath+"/api-lock/unlock", n.Name), body, nil); err != nil {
		return err
	}
	return c.RedirectWithFlash(listURL, "Unlocked the namespace "+n.Path+".")
}

func remove(c *page.Context, n *child) error {
	if err := c.Delete(page.Path(namespacesPath, n.Name)); err != nil {
		return err
	}
	return c.RedirectWithFlash(listURL, "Deleted the namespace "+n.Path+".")
}

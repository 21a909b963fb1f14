package secrets

import (
	"net/http"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

// unknownPath is the data of unknown.html.
type unknownPath struct {
	Path     string // empty if it lies in no mount
	CanWrite bool
}

// openPath receives a typed path. The text may be a token, so it becomes a part of the address only
// if it names something that exists.
func openPath(c *page.Context) error {
	path := strings.TrimLeft(strings.TrimSpace(c.Form("path")), "/")
	// Audit devices record the path of a call in clear, so these texts must not reach the API.
	inMount := func(m page.Mount) bool { return m.IsKV() && strings.HasPrefix(path+"/", m.Path) }
	if !slices.ContainsFunc(c.Access().Mounts, inMount) || filter.HasMintedToken(path) {
		return unknownPath{}.render(c)
	}
	at, err := locatePath(c, path)
	if err != nil {
		return err
	}
	// Final spaces count only if a secret has them in its name.
	if spaces := len(c.Form("path")) - len(strings.TrimRight(c.Form("path"), " ")); spaces > 0 && !at.IsFolder() {
		exact := at
		exact.Name += strings.Repeat(" ", spaces)
		if found, _ := isKnown(c, exact); found { // an error repeats below
			return c.Redirect(exact.URL(""))
		}
	}
	switch found, err := isKnown(c, at); {
	case err != nil:
		return err
	case found:
		return c.Redirect(at.URL(""))
	}
	can := c.CanEach(at.need("data", "create"), at.need("data", "update"))
	return unknownPath{at.String(), !at.IsFolder() && slices.Contains(can, true)}.render(c)
}

func (u unknownPath) render(c *page.Context) error {
	return c.Render(page.View{
		Template: "unknown", Title: "Open a path", Crumbs: location{}.crumbs(), Assets: assets,
		Status: http.StatusNotFound, Data: u,
	})
}

// isKnown reports whether the user's policies name the location, or the user can see that it is a
// secret or a folder.
func isKnown(c *page.Context, at location) (bool, error) {
	named := func(r page.Rule) bool { return strings.HasPrefix(r.Path, at.Name) }
	if at.Name == "" ||
		slices.ContainsFunc(c.Access().RulesBelow(location{Mount: at.Mount}.route("data").String()+"/"), named) {
		return true, nil
	}
	if !at.IsFolder() {
		if at.Versioned() {
			if _, err := readMetadata(c, at); !isMissingOrDenied(err) {
				return err == nil, err
			}
		}
		if _, err := readVersion(c, at, 0); !isMissingOrDenied(err) {
			return err == nil, err
		}
		at = at.Child("/")
	}
	names, err := listNames(c, at, "", 1)
	if isMissingOrDenied(err) {
		return false, nil
	}
	return len(names) > 0, err
}

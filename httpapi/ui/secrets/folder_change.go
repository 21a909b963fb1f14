package secrets

import (
	"cmp"
	"net/http"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

// folderVerbs are the labels of the routes below sys/grove/kv/.
var folderVerbs = map[string]struct{ Do, Done string }{
	"move": {"Move", "Moved"}, "copy": {"Copy", "Copied"}, "delete": {"Erase", "Erased"},
}

// folderChange moves, copies or erases a folder, or moves or copies one secret, after a dry run. It
// is the data of change.html.
type folderChange struct {
	At      location
	Route   string // a key of folderVerbs
	To      string
	Preview *folderResult // nil until a dry run has succeeded
	Err     error
}

// folderResult is the response of the API.
type folderResult struct {
	Secrets, Versions int
	Keys              []string
}

// ShownKeys returns the first keys of a dry run.
func (r folderResult) ShownKeys() []string { return r.Keys[:min(len(r.Keys), pageSize)] }

// Verb returns the label of the change.
func (f *folderChange) Verb() string { return folderVerbs[f.Route].Do }

// Erases reports whether the change has no destination.
func (f *folderChange) Erases() bool { return f.Route == "delete" }

func newFolderChange(c *page.Context, at location) (*folderChange, error) {
	f := &folderChange{
		At: at, Route: cmp.Or(c.Form("do"), c.Query("do")), To: strings.Trim(cmp.Or(c.Form("to"), c.Query("to")), "/"),
	}
	if _, ok := folderVerbs[f.Route]; !ok {
		return nil, page.Errorf(http.StatusNotFound, "There is no action %q.", f.Route)
	}
	if filter.HasMintedToken(f.To) { // audit devices record the destination as it is
		return nil, page.Errorf(http.StatusBadRequest,
			"The destination contains a token. Enter a path, such as secret/team/app.")
	}
	if f.To != "" && at.IsFolder() {
		f.To += "/"
	}
	return f, nil
}

// send adds the paths to a body, and calls the API.
func (f *folderChange) send(c *page.Context, body map[string]any) (*folderResult, error) {
	if f.Erases() {
		body["path"] = f.At.String()
	} else {
		body["from"], body["to"] = f.At.String(), f.To
	}
	result := new(folderResult)
	if err := c.Write(page.Path("sys/grove/kv", f.Route), body, result); err != nil {
		return nil, err
	}
	return result, nil
}

// renderPreview shows the form, with a dry run if the change is complete.
func (f *folderChange) renderPreview(c *page.Context) error {
	if f.Erases() || f.To != "" {
		var err error
		if f.Preview, err = f.send(c, map[string]any{"dry_run": true}); err != nil {
			f.Err = err
		}
	}
	return c.Render(page.View{
		Template: "change", Title: f.Verb() + " " + f.At.title(), Crumbs: f.At.crumbsWithSelf(), Assets: assets,
		Status: page.Status(f.Err), Data: f,
	})
}

func previewFolderChange(c *page.Context, at location) error {
	f, err := newFolderChange(c, at)
	if err != nil {
		return err
	}
	return f.renderPreview(c)
}

// runFolderChange carries out a change if it affects as many secrets as its dry run did.
func runFolderChange(c *page.Context, at location) error {
	f, err := newFolderChange(c, at)
	if err != nil {
		return err
	}
	expect, err := strconv.Atoi(c.Form("expect"))
	if err != nil {
		return page.Errorf(http.StatusBadRequest, "The form is incomplete. Nothing was changed.")
	}
	result, err := f.send(c, map[string]any{"expect": expect})
	if page.Status(err) == http.StatusConflict {
		f.Err = err
		return f.renderPreview(c)
	}
	if err != nil {
		return err
	}
	next := at.parent()
	if !f.Erases() {
		next = location{Name: f.To} // the name includes the mount, which may be another one
	}
	return c.RedirectWithFlash(next.URL(""),
		folderVerbs[f.Route].Done+" "+page.Count(result.Secrets, "secret", "secrets")+".")
}

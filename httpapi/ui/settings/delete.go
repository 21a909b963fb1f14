package settings

import (
	"net/http"
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/internal/dependents"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

// confirmation is the data of confirm.html.
type confirmation struct {
	Consequences string
	Effect       *effect // nil if nothing was counted
	Warnings     []string
	Retype       string // the text that the user must enter, if any
	Typed        string
	Button, Back string
	Destructive  bool
	Undoable     bool // with an archive
	Retains      bool // protected keys return without an archive too
	Err          error
}

// effect is the result of a dry run.
type effect struct{ Tokens, Leases uint64 }

func confirmDeletion(c *page.Context, col *collection) error { return renderDeletion(c, col, nil) }

func renderDeletion(c *page.Context, col *collection, failure error) error {
	name := c.Query("name")
	if err := col.checkDeletion(name); err != nil {
		return err
	}
	v := confirmation{
		Consequences: col.Schema.Deletion, Button: col.DeleteVerb() + " " + col.Schema.Noun, Back: col.ObjectURL(name),
		Typed: c.Form("confirm"), Destructive: true, Err: failure,
		Undoable: col.Mount != nil || col.holdsMounts() || col.Schema.Noun == "token role",
		Retains:  col.holdsMounts() && col.Area == secretsEngines,
	}
	if col.IsTable() {
		if err := v.addTableEffects(c, col, name); err != nil {
			return err
		}
	}
	if col.Mount != nil && col.Tab == "issuer" {
		v.addDependents(c, col.Mount.Name, name)
	}
	title := col.DeleteVerb() + " " + col.describe(name) + "?"
	return col.render(c, page.View{Template: "confirm", Title: title, Data: v, Status: page.Status(failure)})
}

func (col *collection) checkDeletion(name string) error {
	if col.Schema.Deletion == "" {
		return page.Errorf(http.StatusBadRequest, "The %s cannot be deleted.", col.Schema.Noun)
	}
	return col.checkName(name)
}

func (v *confirmation) addTableEffects(c *page.Context, col *collection, name string) error {
	switch entries, _, err := col.Area.readTable(c); {
	case err != nil:
		return err
	case entries[name] == nil:
		return page.Errorf(http.StatusNotFound, "There is no %s.", col.describe(name))
	case col.holdsMounts():
		v.Retype = name
		if kind := entries[name]["type"]; kind == "pki" || kind == "ssh" {
			v.addDependents(c, name, "*")
		}
		return v.addDryRun(c, col.Area.prefix+name)
	case len(entries) == 1:
		v.Warnings = []string{"This is the last audit device. Without it, no request is recorded."}
	}
	return nil
}

func (v *confirmation) addDependents(c *page.Context, mountPath, issuer string) {
	if text := dependents.Of(c, mountPath, issuer); text != "" {
		v.Warnings = append(v.Warnings, "This deletes a certificate authority. "+text)
	}
}

// addDryRun counts the tokens and leases that end with a mount.
func (v *confirmation) addDryRun(c *page.Context, mountPath string) error {
	rs, err := c.Call(page.Call{
		Method: http.MethodPost, Path: page.Path("sys/leases/revoke-prefix").JoinNested(mountPath).Sudo(),
		Body: map[string]any{"dry_run": true}, Header: http.Header{"X-Grove-Consistency": {"dry-run"}},
	})
	if err != nil {
		v.Warnings = append(v.Warnings, "The tokens and leases could not be counted. "+err.Error())
		return nil
	}
	v.Warnings = append(v.Warnings, rs.Warnings...)
	return rs.Decode(&v.Effect)
}

func deleteObject(c *page.Context, col *collection) error {
	name := c.Query("name")
	if err := col.checkDeletion(name); err != nil {
		return err
	}
	if col.holdsMounts() && strings.Trim(c.Form("confirm"), "/ ") != strings.TrimSpace(name) {
		return renderDeletion(c, col,
			page.Errorf(http.StatusBadRequest, "The path does not match. Nothing was changed."))
	}
	if err := c.Delete(col.ObjectPath(name)); err != nil {
		return renderDeletion(c, col, err)
	}
	return c.RedirectWithFlash(col.URL(""), col.DeleteVerb()+"d "+col.describe(name)+".")
}

package identityui

import (
	"cmp"
	"net/http"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

// prune shows the unused entities, and deletes them after a confirmation.
func prune(c *page.Context) error {
	var report struct {
		Entities int
		Sample   []object
	}
	unusedFor := cmp.Or(c.Form("unused_for"), c.Query("unused_for"), "90d")
	warnings, err := c.Fetch(page.Call{
		Method: http.MethodPost, Path: page.Path(needPrune.Path).Sudo(),
		Body: map[string]any{"unused_for": unusedFor, "dry_run": !c.Posted()},
	}, &report)
	switch {
	case err == nil && c.Posted():
		return c.RedirectWithFlash(entities.URL, "Deleted "+page.Count(report.Entities, "entity", "entities")+".",
			warnings...)
	case err != nil && page.Status(err) != http.StatusBadRequest:
		return err
	}
	data := map[string]any{"UnusedFor": unusedFor, "Count": report.Entities, "Sample": report.Sample, "Err": err}
	return c.Render(page.View{
		Template: "prune", Title: "Prune entities", Crumbs: entities.crumbs(nil), Data: data,
		Status: page.Status(err), Assets: assets,
	})
}

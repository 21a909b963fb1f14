package tokenui

import (
	"net/http"
	"slices"
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

var selectionActions = []string{"renew", "lock", "revoke", "export"}

// actOnSelection leads from the ticked rows of a table to the dry run of an action. The filter names
// each token, so the action cannot reach one that the user has not seen, except for descendants.
func actOnSelection(c *page.Context) error {
	action, accessors := c.Form("action"), c.Request.PostForm["accessor"]
	switch {
	case !slices.Contains(selectionActions, action):
		return page.Errorf(http.StatusBadRequest, "Choose one of these actions: %s.",
			strings.Join(selectionActions, ", "))
	case len(accessors) == 0 || len(accessors) > tableRows:
		return page.Errorf(http.StatusBadRequest, "Select 1 to %d tokens. Nothing was changed.", tableRows)
	}
	conditions := make([]string, len(accessors))
	for i, accessor := range accessors {
		conditions[i] = condition("accessor", "==", accessor)
	}
	return c.Redirect(page.URL(tokensURL+"/"+action, "filter", strings.Join(conditions, " or "), "back", c.Form("back")))
}

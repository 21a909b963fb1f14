package secrets

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

// action is a change of a secret that the user confirms first.
type action struct {
	name    string // in URLs
	method  string // a POST names one version
	segment string // of the route

	Verb, Consequence string
	Final             bool // cannot be undone
	done              string
}

var (
	unversionedActions = []action{
		{"erase", http.MethodDelete, "data", "Delete", "This mount keeps no earlier versions.", true, "Deleted"},
	}
	versionedActions = []action{
		{
			"delete", http.MethodPost, "delete", "Delete",
			"Reads of this version fail until it is undeleted.", false, "Deleted",
		},
		// Many policies allow only this way to delete.
		{
			"delete-current", http.MethodDelete, "data", "Delete the current version of",
			"Reads of the secret fail until it is undeleted or written again.", false,
			"Deleted the current version of",
		},
		{
			"undelete", http.MethodPost, "undelete", "Undelete", "This version becomes readable again.",
			false, "Undeleted",
		},
		{"destroy", http.MethodPost, "destroy", "Destroy", "The values of this version are erased.", true, "Destroyed"},
		{
			"erase", http.MethodDelete, "metadata", "Erase",
			"All versions and the settings of the secret are erased.", true, "Erased",
		},
	}
)

func actionsOf(at location) []action {
	if at.Versioned() {
		return versionedActions
	}
	return unversionedActions
}

func (a action) need(at location) page.Permission {
	if a.method == http.MethodDelete {
		return at.need(a.segment, "delete")
	}
	return at.need(a.segment, "update")
}

// selectedAction is the action that a URL selects. It is the data of confirm.html.
type selectedAction struct {
	action
	At      location
	subject string
	call    page.Call
	Others  []removal // the ways that remove more
}

func selectAction(c *page.Context, at location) (*selectedAction, error) {
	if err := at.requireSecret(); err != nil {
		return nil, err
	}
	offered := actionsOf(at)
	i := slices.IndexFunc(offered, func(a action) bool { return a.name == c.Query("do") })
	if i < 0 {
		return nil, page.Errorf(http.StatusNotFound, "This mount has no action %q.", c.Query("do"))
	}
	s := &selectedAction{
		action: offered[i], At: at, subject: at.String(),
		call: page.Call{Method: offered[i].method, Path: at.route(offered[i].segment)},
	}
	if s.method == http.MethodPost {
		number, err := versionParameter(c, "version")
		if err != nil || number == 0 {
			return nil, page.Errorf(http.StatusBadRequest, "This action needs the number of a version.")
		}
		s.subject, s.call.Body = fmt.Sprintf("version %d of %s", number, at), map[string][]int{"versions": {number}}
	}
	return s, nil
}

func confirmAction(c *page.Context, at location) error {
	s, err := selectAction(c, at)
	if err != nil {
		return err
	}
	if s.name != "undelete" {
		number, _ := versionParameter(c, "version") // without one, only actions on the whole secret are offered
		offered := removals(at, version{Number: number}, true, permittedActions(c, at))
		s.Others = s.furtherThan(offered)
	}
	return c.Render(page.View{
		Template: "confirm", Title: s.Verb + " " + s.subject + "?", Crumbs: at.crumbsWithSelf(), Assets: assets, Data: s,
	})
}

func runAction(c *page.Context, at location) error {
	s, err := selectAction(c, at)
	if err != nil {
		return err
	}
	if _, err := c.Call(s.call); err != nil {
		return err
	}
	if s.name == "erase" {
		at = at.parent()
	}
	return c.RedirectWithFlash(at.URL(""), s.done+" "+s.subject+".")
}

// Button returns the label of the button that confirms the action.
func (a action) Button() string {
	word, _, _ := strings.Cut(a.Verb, " ")
	return word
}

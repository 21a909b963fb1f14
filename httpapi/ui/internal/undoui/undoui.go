// Package undoui has the pages that list the recent destructive requests, and undo one.
//
// Contract: a dry run replays the archive, so no page repeats it in the background.
package undoui

import (
	"embed"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/ui/page"
	"github.com/tokengrove/grove/httpapi/wire"
)

//go:embed templates
var files embed.FS

const undoPath = "sys/grove/undo"

// Family returns the pages of this package.
func Family() page.Family {
	return page.Family{
		Name: "undo", Files: files,
		Links: []page.Link{{
			Group: page.OperationsGroup, Label: "Undo", URL: page.UndoURL, Icon: "refresh",
			Needs: page.Need(undoPath, "read", "sudo"),
		}},
		Routes: []page.Route{
			{Path: page.UndoURL, Get: showList, Post: page.QueryForm(showList)},
			{Path: page.UndoURL + "/{id}", Get: undo, Post: undo},
		},
	}
}

// list is the data of list.html.
type list struct {
	wire.DestructiveRequests
	Search string
}

func readList(c *page.Context, search string) (list, error) {
	l := list{Search: search}
	err := c.Read(page.Path(undoPath).Sudo(), page.Parameters("search", search, "limit", "50"), &l.DestructiveRequests)
	return l, err
}

func showList(c *page.Context) error {
	l, err := readList(c, c.Query("search"))
	if err != nil {
		return err
	}
	return c.Render(page.View{Template: "list", Title: "Undo", Data: l})
}

// report is the data of report.html.
type report struct {
	wire.UndoReport
	Listed *wire.DestructiveRequest // nil if the user cannot see the request in the list
}

// undo shows the dry run, and after its confirmation the result.
func undo(c *page.Context) error {
	c.AllowTime(fsm.ReplayTimeout)
	r, id := new(report), c.Request.PathValue("id")
	if err := c.Write(page.Path(undoPath, id).Sudo(), map[string]bool{"dry_run": !c.Posted()}, &r.UndoReport); err != nil {
		return err
	}
	l, _ := readList(c, id) // the report is complete without it
	for _, listed := range l.Requests {
		if listed.ID == id {
			r.Listed = &listed
		}
	}
	return c.Render(page.View{
		Template: "report", Title: "Undo a request", Data: r, Crumbs: []page.Crumb{{Label: "Undo", URL: page.UndoURL}},
	})
}

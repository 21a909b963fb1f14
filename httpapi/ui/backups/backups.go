// Package backups has the pages of scheduled snapshots: their results, and a form for each schedule.
// It also downloads a snapshot.
//
// Contract: the API validates all values. No page shows a secret, not even one that was just typed.
package backups

import (
	"cmp"
	"embed"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/tokengrove/grove/httpapi/ui/catalog"
	"github.com/tokengrove/grove/httpapi/ui/form"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

//go:embed templates
var files embed.FS

const (
	listURL    = "/ui/backups"
	configPath = "sys/storage/raft/snapshot-auto/config"
	statusPath = "sys/storage/raft/snapshot-auto/status"
)

var crumbs = []page.Crumb{{Label: "Backups", URL: listURL}}

// Family returns the pages of this package.
func Family() page.Family {
	return page.Family{
		Name: "backups", Files: files,
		Links: []page.Link{{
			Group: page.OperationsGroup, Label: "Backups", URL: listURL, Icon: "download",
			Needs: page.Need(configPath+"/", "list", "sudo"), Tab: "Snapshots",
		}},
		Routes: []page.Route{
			{Path: listURL, Get: showList},
			{Path: listURL + "/download", Post: download},
			{Path: listURL + "/new", Get: showNew, Post: create},
			{Path: listURL + "/edit", Get: edit, Post: edit},
			{Path: listURL + "/delete", Get: confirmDeletion, Post: deleteSchedule},
		},
	}
}

func schedulePath(name string) page.APIPath { return page.Path(configPath, name).Sudo() }

// status is the status of a schedule as the API describes it.
type status struct {
	Name      string
	Failures  int       `json:"consecutive_errors"`
	Error     string    `json:"last_snapshot_error"`
	Folder    string    `json:"folder_error"`
	URL       string    `json:"last_snapshot_url"`
	LastStart string    `json:"last_snapshot_start"` // "" before the first snapshot
	Next      time.Time `json:"next_snapshot_start"`
}

// Last returns the start of the last verified snapshot.
func (s status) Last() (time.Time, error) { return time.Parse(time.RFC3339Nano, s.LastStart) }

func showList(c *page.Context) error {
	names, err := c.List(page.Path(configPath).Sudo())
	if err != nil {
		return err
	}
	var all []status
	for _, name := range names {
		s := status{Name: name}
		switch err := c.Read(page.Path(statusPath, name).Sudo(), nil, &s); {
		case err == nil:
			all = append(all, s)
		case page.Status(err) != http.StatusNotFound: // 404: deleted meanwhile
			return err
		}
	}
	can := c.CanEach(page.Need(configPath+"/new", "update", "sudo"), needSnapshot)
	data := map[string]any{"Schedules": all, "CanCreate": can[0], "CanDownload": can[1]}
	return c.Render(page.View{Template: "list", Title: "Backups", Data: data})
}

// editor is the data of edit.html.
type editor struct {
	Name  string
	IsNew bool
	Form  *form.Form
	Err   error
}

// newEditor returns the form of a stored schedule, or of a new one if stored is nil.
func newEditor(name string, stored map[string]any) *editor {
	f := form.New(scheduleSchema, "", stored)
	f.SetTitles(titles)
	f.Input("storage_type").Labels = storageTypes
	return &editor{Name: name, IsNew: stored == nil, Form: f}
}

func (e *editor) render(c *page.Context) error {
	title := e.Name
	if e.IsNew {
		title = "New schedule"
	}
	return c.Render(page.View{Template: "edit", Title: title, Crumbs: crumbs, Data: e, Status: page.Status(e.Err)})
}

func showNew(c *page.Context) error {
	e := newEditor("", nil)
	e.Form.Prefill(map[string]any{"interval": "24h"})
	return e.render(c)
}

func create(c *page.Context) error {
	e := newEditor(strings.TrimSpace(c.Form("name")), nil)
	err := catalog.CheckFree(c, page.Path(configPath).Sudo(), e.Name)
	if errors.Is(err, catalog.ErrTaken) {
		err = page.Errorf(http.StatusBadRequest, "A schedule named %s exists already. Choose another name.", e.Name)
	}
	return e.save(c, err)
}

// edit shows the form of an existing schedule, or saves it.
func edit(c *page.Context) error {
	var stored map[string]any
	if err := c.Read(schedulePath(c.Query("name")), nil, &stored); err != nil {
		return err
	}
	e := newEditor(c.Query("name"), stored)
	if c.Posted() {
		return e.save(c, nil)
	}
	return e.render(c)
}

// save writes the schedule, unless nameErr is set. After a refusal, it shows the form again.
func (e *editor) save(c *page.Context, nameErr error) error {
	body, err := catalog.Submit(c, e.Form)
	switch err = cmp.Or(nameErr, err); {
	case err != nil:
	case len(body) == 0 && !e.IsNew && !missesFolder(c, e.Name):
		return c.RedirectWithFlash(listURL, catalog.NoChanges)
	default:
		e.Form.RepeatAll(body) // a write without a change accepts the new folder
		if e.IsNew {           // the API has no default
			body["storage_type"] = c.Form("storage_type")
		}
		err = c.Write(schedulePath(e.Name), body, nil)
	}
	if err == nil {
		return c.RedirectWithFlash(listURL, fmt.Sprintf("Saved the schedule %s.", e.Name))
	}
	if e.Err = err; page.Status(err) != http.StatusBadRequest {
		return err
	}
	return e.render(c)
}

// missesFolder reports whether the folder of a schedule is gone or is another one.
func missesFolder(c *page.Context, name string) bool {
	var s status
	return c.Read(page.Path(statusPath, name).Sudo(), nil, &s) == nil && s.Folder != ""
}

func confirmDeletion(c *page.Context) error {
	name := c.Query("name")
	if err := c.Read(schedulePath(name), nil, nil); err != nil {
		return err
	}
	return c.Render(page.View{Template: "delete", Title: "Delete " + name, Crumbs: crumbs})
}

func deleteSchedule(c *page.Context) error {
	name := c.Query("name")
	if err := c.Delete(schedulePath(name)); err != nil {
		return err
	}
	return c.RedirectWithFlash(listURL, fmt.Sprintf("Deleted the schedule %s. Its snapshots stay.", name))
}

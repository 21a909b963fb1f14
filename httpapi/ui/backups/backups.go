// Package backups has the pages of scheduled snapshots: their results, and a form for each schedule.
// It also downloads a snapshot.
//
// Contract: the API validates all values. No page shows a secret, not even one that was just typed.
package backups

import (
	"embed"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/tokengrove/grove/httpapi/ui/catalog"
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
		Links: []page.Link{{Group: "Operations", Label: "Backups", URL: listURL, Icon: "refresh", Needs: page.Need(configPath+"/", "list", "sudo")}},
		Routes: []page.Route{
			{Pattern: "GET " + listURL, Handle: showList},
			{Pattern: "POST " + listURL + "/download", Handle: download},
			{Pattern: "GET " + listURL + "/new", Handle: showNew},
			{Pattern: "POST " + listURL + "/new", Handle: create},
			{Pattern: "GET " + listURL + "/edit", Handle: showSchedule},
			{Pattern: "POST " + listURL + "/edit", Handle: update},
			{Pattern: "GET " + listURL + "/delete", Handle: confirmDeletion},
			{Pattern: "POST " + listURL + "/delete", Handle: deleteSchedule},
		},
	}
}

func schedulePath(name string) page.APIPath { return page.Path(configPath, name).Sudo() }

// status is the status of a schedule as the API describes it.
type status struct {
	Name      string
	Failures  int       `json:"consecutive_errors"`
	Error     string    `json:"last_snapshot_error"`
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

// editor is the data of the form.
type editor struct {
	Name     string // "" for a new schedule
	Values   url.Values
	Sections []section
	Err      error
}

func (e editor) render(c *page.Context) error {
	v := page.View{Template: "edit", Title: e.Name, Crumbs: crumbs}
	if e.Name == "" {
		v.Title = "New schedule"
	}
	if e.Err != nil {
		v.Status = page.Status(e.Err)
	}
	e.Sections = sections
	v.Data = e
	return c.Render(v)
}

func showNew(c *page.Context) error {
	return editor{Values: url.Values{"interval": {"24h"}, "retain": {"7"}, "storage_type": {"aws-s3"}}}.render(c)
}

func showSchedule(c *page.Context) error {
	var stored map[string]any
	e := editor{Name: c.Query("name"), Values: url.Values{}}
	if err := c.Read(schedulePath(e.Name), nil, &stored); err != nil {
		return err
	}
	for name, v := range stored { // order: fills a map
		e.Values.Set(name, fmt.Sprint(v))
	}
	return e.render(c)
}

func create(c *page.Context) error {
	name := strings.TrimSpace(c.Form("name"))
	err := catalog.CheckFree(c, page.Path(configPath).Sudo(), name)
	if errors.Is(err, catalog.ErrTaken) {
		err = page.Errorf(http.StatusBadRequest, "A schedule named %s exists already. Choose another name.", name)
	}
	if err == nil {
		err = save(c, name)
	}
	return showRefusal(c, "", err)
}

func update(c *page.Context) error { return showRefusal(c, c.Query("name"), save(c, c.Query("name"))) }

// showRefusal shows the form again if err is about its values.
func showRefusal(c *page.Context, name string, err error) error {
	if err == nil || page.Status(err) != http.StatusBadRequest {
		return err
	}
	return editor{Name: name, Values: c.Request.PostForm, Err: err}.render(c)
}

func save(c *page.Context, name string) error {
	body := map[string]string{"storage_type": c.Form("storage_type")}
	for _, s := range sections {
		for _, in := range s.Inputs {
			if v := strings.TrimSpace(c.Form(in.Name)); v != "" {
				body[in.Name] = v
			}
		}
	}
	rs, err := c.Call(page.Call{Method: http.MethodPost, Path: schedulePath(name), Body: body})
	if err != nil {
		return err
	}
	return c.RedirectWithFlash(listURL, fmt.Sprintf("Saved the schedule %s.", name), rs.Warnings...)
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

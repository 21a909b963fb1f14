// Package archiveui has the pages of the archive: its lag, the role of the cluster, the drills, and the dry
// run of a restore to a moment.
//
// Contract: no page restores. A restore may end the session that has asked for it, so the dry run shows
// the command instead.
package archiveui

import (
	"embed"
	"fmt"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/ui/page"
	"github.com/tokengrove/grove/httpapi/wire"
)

//go:embed templates
var files embed.FS

const (
	statusURL   = page.StandbyHome
	archivePath = "sys/storage/raft/archive/"
)

var (
	needDrills  = page.Need(archivePath+"drill", "read", "sudo")
	needDrill   = page.Need(archivePath+"drill", "update", "sudo")
	needRestore = page.Need(archivePath+"restore", "update", "sudo")
)

// Family returns the pages of this package.
func Family() page.Family {
	return page.Family{
		Name: "archive", Files: files,
		Links: []page.Link{{
			Group: page.OperationsGroup, Label: "Archive", URL: statusURL, Icon: "folder",
			Needs: page.Need(archivePath+"status", "read"), TabOf: "/ui/backups",
		}},
		Routes: []page.Route{
			{Path: statusURL, Get: showStatus, WithoutQuorum: true},
			{Path: statusURL + "/drill", Post: runDrill, OnStandby: true},
			{Path: statusURL + "/restore", Get: showRestore, Post: previewRestore},
		},
	}
}

// timeText is a time of the API, which is empty if it is unknown.
type timeText string

// Time parses the text.
func (t timeText) Time() (time.Time, error) { return time.Parse(time.RFC3339Nano, string(t)) }

// drill is the result of a drill as the API describes it.
type drill struct {
	OK             bool
	Error, Node    string
	Start          timeText
	RestoreSeconds float64 `json:"restore_seconds"`
	Tokens         int64
	Secrets        int64 `json:"secrets_decrypted"`
}

// drills is their schedule with the last results.
type drills struct {
	Interval int64
	Next     timeText `json:"next_drill"`
	Failures int      `json:"consecutive_errors"`
	Last     *drill   `json:"last_drill"`
	Good     *drill   `json:"last_good_drill"`
}

// Every returns the interval.
func (d *drills) Every() time.Duration { return time.Duration(d.Interval) * time.Second }

// status is the data of status.html.
type status struct {
	wire.ArchiveStatus
	Warnings             []string
	Drills               *drills // nil if the user may not read them
	CanDrill, CanRestore bool
}

// Time returns one of the times of the status.
func (status) Time(text string) (time.Time, error) { return timeText(text).Time() }

func showStatus(c *page.Context) error {
	var s status
	warnings, err := c.Fetch(page.Call{Method: "GET", Path: page.Path(archivePath + "status")}, &s.ArchiveStatus)
	if err != nil {
		return err
	}
	can := c.CanEach(needDrills, needDrill, needRestore)
	s.Warnings, s.CanDrill, s.CanRestore = warnings, can[1], can[2] && c.Node.Serving()
	if s.Enabled && can[0] && (c.Node.Serving() || c.Node.Standby()) { // otherwise the call would wait for a leader
		s.Drills = new(drills)
		if c.Read(page.Path(archivePath+"drill").Sudo(), nil, s.Drills) != nil {
			s.Drills = nil // the page still shows the role
		}
	}
	return c.Render(page.View{Template: "status", Title: "Archive", Data: s})
}

func runDrill(c *page.Context) error {
	c.AllowTime(fsm.ReplayTimeout)
	var d drill
	if err := c.Write(page.Path(archivePath+"drill").Sudo(), struct{}{}, &d); err != nil {
		return err
	}
	if !d.OK {
		return c.Redirect(statusURL) // which shows the error
	}
	return c.RedirectWithFlash(statusURL,
		fmt.Sprintf("The drill has restored the archive into a temporary replica in %.1f seconds.", d.RestoreSeconds))
}

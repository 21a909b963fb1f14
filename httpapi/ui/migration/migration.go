// Package migration has the page that shows the adoption of an old server's tokens.
//
// Contract: the page only reads. The API never returns the token for the old server.
package migration

import (
	"embed"
	"time"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

//go:embed templates
var files embed.FS

const (
	statusURL  = "/ui/migration"
	statusPath = "sys/grove/migration/adoption"
)

// Family returns the pages of this package.
func Family() page.Family {
	return page.Family{
		Name: "migration", Files: files,
		Links: []page.Link{{
			Group: page.OperationsGroup, Label: "Migration", URL: statusURL, Icon: "login",
			Needs: page.Need(statusPath, "read", "sudo"),
		}},
		Routes: []page.Route{{Path: statusURL, Get: showStatus}},
	}
}

// status is the adoption as the API describes it. Times that are null there are zero.
type status struct {
	Active, Hold  bool
	Address       string
	Until         time.Time
	CheckInterval int64 `json:"check_interval"`
	Adopted       int64
	Revoked       int64            `json:"revoked_by_old_server"`
	LastCheck     time.Time        `json:"last_check"`
	CheckError    string           `json:"check_error"`
	IssuedAfter   time.Time        `json:"only_issued_after"`
	Attempts      map[string]int64 `json:"node_attempts"`
	LastProblem   string           `json:"node_last_problem"`
}

func showStatus(c *page.Context) error {
	var s status
	if err := c.Read(page.Path(statusPath).Sudo(), nil, &s); err != nil {
		return err
	}
	return c.Render(page.View{Template: "status", Title: "Migration", Data: s})
}

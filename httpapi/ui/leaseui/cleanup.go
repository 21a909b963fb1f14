package leaseui

import (
	"net/url"
	"time"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

// cleanup is the removal of the external resource of an ended lease.
type cleanup struct {
	ID              string `json:"lease_id"`
	Namespace       string
	State, Resource string
	Attempts        int
	Error           string     `json:"last_error"`
	Next            *time.Time `json:"next_attempt"`

	CanRetry, CanForce bool
}

// queue is the content of the page of clean-ups.
type queue struct {
	Pending, Retrying, Parked, Held int
	Cleanups                        []cleanup `json:"revocations"`
	NextAfter                       string    `json:"next_after"`

	State   string // selects the rows, "" for all
	CanList bool
}

func cleanupPath(id string) page.APIPath { return page.Path(queuePath).JoinNested(id).Sudo() }

func showCleanup(c *page.Context) error {
	q := &queue{State: c.Query("state")}
	if err := c.Read(page.Path(queuePath).Sudo(),
		url.Values{"limit": {"50"}, "state": {q.State}, "after": {c.Query("after")}}, q); err != nil {
		return err
	}
	needs := []page.Permission{needList(tokenFolder)}
	for _, row := range q.Cleanups {
		path := cleanupPath(row.ID).String()
		needs = append(needs, page.Need(path+"/retry", "update", "sudo"), page.Need(path+"/force", "update", "sudo"))
	}
	can := c.CanEach(needs...)
	q.CanList = can[0]
	for i := range q.Cleanups {
		q.Cleanups[i].CanRetry, q.Cleanups[i].CanForce = can[1+2*i], can[2+2*i]
	}
	return c.Render(page.View{Template: "cleanup", Title: "Leases", Data: q, Assets: assets})
}

func retryCleanup(c *page.Context) error {
	if err := c.Write(cleanupPath(c.Form("id")).Join("retry"), nil, nil); err != nil {
		return err
	}
	return c.RedirectWithFlash(cleanupURL, "The leader tries again now.")
}

func confirmForce(c *page.Context) error {
	var row cleanup
	if err := c.Read(cleanupPath(c.Query("id")), nil, &row); err != nil {
		return err
	}
	return c.Render(page.View{
		Template: "force", Title: "Give up a clean-up", Data: row,
		Crumbs: []page.Crumb{{Label: "Clean-up", URL: cleanupURL}},
	})
}

func forceCleanup(c *page.Context) error {
	if err := c.Write(cleanupPath(c.Query("id")).Join("force"), nil, nil); err != nil {
		return err
	}
	return c.RedirectWithFlash(cleanupURL, "The leader tries once more, and then forgets the resource.")
}

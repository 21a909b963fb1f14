// Package overview serves the page "Cluster": the nodes of the cluster, its activity and recent events.
//
// Contract: the parts of the page fail separately. Each explains a missing permission, and those
// that need no quorum remain when the cluster has lost it.
package overview

import (
	"embed"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine/event"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/history"
	"github.com/tokengrove/grove/httpapi/ui/page"
	"github.com/tokengrove/grove/httpapi/wire"
)

//go:embed templates assets
var files embed.FS

// Family returns the pages of this package.
func Family() page.Family {
	return page.Family{
		Name: "overview", Files: files,
		Links: []page.Link{{
			Group: page.OperationsGroup, Label: "Cluster", URL: page.Home, Icon: "cluster",
			Needs: partNeeds[0], Or: partNeeds[1:],
		}},
		Routes: []page.Route{{Path: "/ui/{$}", Get: showCluster, WithoutQuorum: true}},
	}
}

// partNeeds are the permissions of the parts of the page. A user without any is led to page.HolderHome.
var partNeeds = []page.Permission{
	page.Need("sys/grove/stats", "read", "sudo"), page.Need("sys/grove/events", "read", "sudo"),
	page.Need("sys/ha-status", "read"), page.Need("sys/storage/raft/autopilot/state", "read"),
}

var (
	errNoQuorum = page.Errorf(http.StatusServiceUnavailable, "This needs a quorum.")
	errStandby  = page.Errorf(http.StatusServiceUnavailable, "A standby reports no events.")
)

// part is the data of one call, or the reason for its absence.
type part[T any] struct {
	Data T
	Err  error
}

func (p *part[T]) read(c *page.Context, path page.APIPath, query url.Values) {
	p.Err = c.Read(path, query, &p.Data)
}

// cluster is the data of the page.
type cluster struct {
	Node    page.Node
	Period  period
	Stats   part[stats]
	Members part[struct{ Nodes []member }]
	Health  part[health]
	Recent  part[struct{ Events []recentEvent }]
	Slow    slowRequests
	Self    *wire.TokenData // nil unless Stats is denied
	User    string          // the name of the session
}

func showCluster(c *page.Context) error {
	if c.Node.Leader != "" && !slices.Contains(c.CanEach(partNeeds...), true) {
		return c.Redirect(page.HolderHome)
	}
	d := &cluster{Node: c.Node, User: c.Session.Name, Period: findPeriod(c.Query("period"))}
	d.Stats.read(c, page.Path("sys/grove/stats").Sudo(), url.Values{"history": {d.Period.Name}})
	d.Members.read(c, page.Path("sys/ha-status"), nil)
	d.Health.Err, d.Recent.Err = errNoQuorum, errNoQuorum
	if c.Node.Standby() {
		d.Health.read(c, page.Path("sys/storage/raft/autopilot/state"), nil)
		d.Recent.Err = errStandby
	} else if c.Node.Serving() && c.Node.Leader != "" { // otherwise these calls would wait for a leader
		d.Health.read(c, page.Path("sys/storage/raft/autopilot/state"), nil)
		d.Recent.read(c, page.Path("sys/grove/events").Sudo(), url.Values{"follow": {"false"}, "last": {"10"}})
		slices.Reverse(d.Recent.Data.Events)
	}
	if page.Status(d.Stats.Err) == http.StatusForbidden && !c.Node.Standby() {
		if err := c.Read(page.Path("auth/token/lookup-self"), nil, &d.Self); err != nil {
			return err
		}
	}
	if d.Stats.Err == nil { // last, because the page gives up its slot to wait for the other nodes
		d.Slow = readSlowRequests(c, d.Period)
	}
	return c.Render(page.View{
		Template: "cluster", Title: "Cluster", Data: d, Assets: []string{"cluster.css", "charts.js"},
	})
}

// stats is the response of sys/grove/stats.
type stats struct {
	Tokens, Leases, Locks uint64
	Revocations           struct{ Pending, Retrying, Parked uint64 }
	History               *history.Series
	Quorum                *quorum // nil while the node has a leader
	Memory                memory
}

// memory is the usage of the memory budget.
type memory struct {
	Budget  int64 `json:"budget_bytes"`
	Used    int64 `json:"used_bytes"`
	Percent int64 `json:"used_percent"`
	Level   fsm.MemoryLevel
	Warning string
}

// Sizes describes the usage in words.
func (m memory) Sizes() string {
	return fsm.FormatBytes(m.Used) + " of its memory budget of " + fsm.FormatBytes(m.Budget)
}

// recentEvent is an element of the response of sys/grove/events.
type recentEvent struct {
	ID, Cause string
	Time      time.Time
	Type      fsm.EventType
	Token     *event.Token
	Count     uint64
	Lease     string `json:"lease_id"`
	Namespace string `json:"namespace_path"`

	Lock, Filter, Prefix, Policy, Leader string
	Quota                                string
}

// TokenLabel names the token of the event, which must have one.
func (e recentEvent) TokenLabel() string {
	t := wire.TokenData{DisplayName: e.Token.DisplayName, Path: e.Token.Path, Role: e.Token.Role, Meta: e.Token.Meta}
	return t.Label(strings.TrimPrefix(e.Token.Owner.Name, e.Token.NamespacePath))
}

// Tone returns the class of the event's badge.
func (e recentEvent) Tone() string {
	switch e.Type {
	case fsm.EventTokenCreated, fsm.EventTokenRenewed, fsm.EventLeaseIssued, fsm.EventLeaseRenewed:
		return "ok"
	case fsm.EventTokenRevoked, fsm.EventLeaseFailed, fsm.EventLeaseParked:
		return "danger"
	case fsm.EventTokenLocked, fsm.EventLeaderChanged:
		return "warn"
	}
	return "info"
}

package page

import (
	"encoding/json"
	"net/http"

	"github.com/tokengrove/grove/fsm"
)

// Node is the public state of the node that serves a request.
type Node struct {
	ID          string `json:"node_id"`
	ClusterName string `json:"cluster_name"`
	Leader      string `json:"leader_id"`
	Version     string `json:"version"`
	Initialized bool   `json:"initialized"`
	Removed     bool   `json:"removed_from_cluster"`
	// ClusterVersion is the version of the replicated behavior in force.
	ClusterVersion uint32 `json:"cluster_version"`
	// Seal is the type of the seal that encrypts the node's keys. SealPending says why that is not
	// the configured one.
	Seal        string `json:"seal"`
	SealPending string `json:"seal_pending"`
	// SealFailure says why the last check of the key service has failed.
	SealFailure string `json:"seal_failure"`
	// Cause and Reason say why the node cannot serve. They are empty if it can.
	Cause  fsm.HealthCause `json:"unhealthy_cause"`
	Reason string          `json:"unhealthy_reason"`
	// Applied is the log index before the page reads its data. Live updates continue from it.
	Applied uint64 `json:"raft_applied_index"`

	unhealthy, standby bool
}

// standbyStatus is the status of sys/health on a healthy node of a cluster that is not the primary.
const standbyStatus = 472

// Serving reports whether the node can answer requests that need a quorum.
func (n Node) Serving() bool { return !n.unhealthy }

// Standby reports whether the node is healthy, but serves no client because its cluster is not the
// primary. It then answers only the routes that operate a cluster.
func (n Node) Standby() bool { return n.standby }

// Faulty reports whether the node needs a repair, and does not merely wait for a leader or catch up.
func (n Node) Faulty() bool {
	switch n.Cause {
	case "", fsm.CauseStarting, fsm.CauseBehind, fsm.CauseNoLeader, fsm.CauseRemoved:
		return false
	}
	return n.Cause != fsm.CauseNoQuorum || n.Leader != ""
}

// readNode asks routes that need neither a token nor a quorum. A node that cannot serve is thus
// recognized at once, instead of after a timeout for each call of the page. Rate limits do not count
// these calls: they would count as a stranger's, so users and strangers could stop each other.
func (c *Context) readNode() error {
	for _, path := range []string{"sys/health", "sys/leader", "sys/grove/cluster"} {
		rs, err := c.roundTrip(Call{Method: http.MethodGet, Path: Path(path), uncounted: true})
		if err != nil {
			return err
		}
		if rs.Status != http.StatusOK {
			c.Node.unhealthy, c.Node.standby = true, rs.Status == standbyStatus
		}
		if err := json.Unmarshal(rs.Body, &c.Node); err != nil {
			return err
		}
	}
	return nil
}

// renderUnavailable explains why the node cannot serve, and names the remedy.
func (c *Context) renderUnavailable() error {
	title := "This node has no quorum"
	switch {
	case !c.Node.Initialized:
		title = "This node is not initialized"
	case c.Node.Removed:
		title = "This node was removed from its cluster"
	case c.Node.Standby():
		title = "This cluster is a standby"
	case c.Node.Faulty():
		title = "This node cannot serve"
	case c.Node.Leader != "":
		title = "This node is catching up"
	}
	if c.wantsJSON() || c.Posted() {
		return Errorf(http.StatusServiceUnavailable, "%s. Nothing was changed.", title)
	}
	return c.render(c.site.shared, View{
		Template: "unavailable", Title: title, Status: http.StatusServiceUnavailable, Data: c.Node,
		Assets: []string{"retry.js"},
	})
}

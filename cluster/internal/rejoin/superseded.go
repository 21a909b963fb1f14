package rejoin

import (
	"context"
	"fmt"
	"net"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/internal/datadir"
	"github.com/tokengrove/grove/cluster/internal/guard"
	"github.com/tokengrove/grove/cluster/internal/repair"
	"github.com/tokengrove/grove/cluster/nodeinfo"
	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/fsm"
)

// A data directory is superseded once another one has run as its node. It lacks the votes and the
// acknowledged entries of that successor, so its vote could undo committed writes. The node learns of its
// successor from a member, in one of two ways:
//
//   - A successor that began empty has a new incarnation, and the members refuse the former one.
//   - A copy has the same incarnation, but the members list it at an address that this directory never had.
//
// The node then marks the directory, and stops. The next Open sets the data aside, and the node
// rejoins without a log, as a new incarnation. The leader admits it only if the successor is silent.

// supersede stops a member for good. by is the ID of the member that knows the successor.
func (m *Member) supersede(by string) {
	m.startAnew(fmt.Sprintf("node %s knows that another one has run as node %s since", by, m.cfg.Raft.ID()))
}

// startAnew marks the data directory as superseded for a reason, and stops the node.
func (m *Member) startAnew(reason string) {
	if !m.cfg.Guards.MarkSuperseded() {
		return
	}
	m.cfg.Peers.Port.Suspend(true)
	m.expelled.Store(true)
	m.cfg.Leader.SetRemoved(true)
	err := fmt.Errorf("%w: %s. This node sets its data aside, and rejoins", guard.ErrSuperseded, reason)
	if failure := datadir.MarkSuperseded(m.cfg.DataDir); failure != nil {
		err = fmt.Errorf("%v at its next start, but cannot record that: %w", err, failure)
	}
	m.cfg.Logger.Warn("stopping this node", "reason", err)
	m.cfg.Replica.StopQuietly(err)
}

// OnReplaced handles a peer's report that this directory was replaced. It ignores a peer whose own
// directory has left the cluster: after a recovery, that peer knows only an abandoned history. It also
// ignores any node that a recovered cluster does not list, because the abandoned history may have
// admitted that node.
func (m *Member) OnReplaced(by pki.Name) {
	r := m.cfg.Raft.Get()
	if r == nil && !m.cfg.Joiner.LacksLog() {
		return // a new node enrolls again, and a starting member asks the others before it votes
	}
	listed := m.cfg.Raft.HasServer(by.Node)
	left := false
	m.cfg.Replica.View(func(state *fsm.Machine) {
		members := state.Membership()
		removed := !listed && members.Incarnation(by.Node) == by.Incarnation
		left = removed || slices.Contains(members.FormerIncarnations(), fsm.Incarnation{Node: by.Node, ID: by.Incarnation})
	})
	recovered := r != nil && r.CurrentTerm() >= repair.RecoveryTermIncrement
	mayBeOfAbandonedHistory := left || (recovered && !listed)
	if !mayBeOfAbandonedHistory {
		m.supersede(by.Node)
	}
}

// CheckSucceededByCopy supersedes this directory if a member's newer configuration lists this node
// at an address that the directory never had, because a copy has then run as this node. The caller
// has already looked for a duplicate at that address. If the copy still runs, this process waits
// instead.
func (m *Member) CheckSucceededByCopy(member nodeinfo.Info) {
	self := m.cfg.Peers.Info.Local()
	id := raft.ServerID(m.cfg.Raft.ID())
	addr := member.Addresses[id]
	if _, _, err := net.SplitHostPort(string(addr)); err != nil {
		return // the member has no address for this node
	}
	if m.cfg.Duplicates.Waits() || m.cfg.Tasks.Context().Err() != nil {
		return
	}
	if !m.cfg.LogGuard.CaughtUpSinceJoin() {
		return // the address may be that of an earlier directory with this node ID
	}
	movedSince := self.LogEnd().Behind(member.LogEnd()) && addr != self.Addresses[id]
	if movedSince && !m.cfg.Identity.HasAdvertised(string(addr)) {
		m.supersede(member.Member.ID)
	}
}

// AskAcrossRotation asks the member at addr whether this directory was replaced. That member is in
// this node's cluster, but has a newer CA. The two cannot use their certificates, and prove the
// cluster key or the seal instead.
//
// A CA rotation does not wait for a node that was cleaned up as dead. If that has happened to this
// node, it starts anew, and the same key or seal admits it. As in OnReplaced, the node ignores an
// abandoned history: a leader whose cluster has had fewer recoveries than this directory.
func (m *Member) AskAcrossRotation(ctx context.Context, addr string) {
	if m.askedAcrossRotation.Load() { // each query may call the key service
		return
	}
	answer, err := m.cfg.Enroll.QueryMembership(ctx, addr)
	if err != nil || answer.Cluster != m.cfg.Identity.ClusterID() {
		return
	}
	m.askedAcrossRotation.Store(true)
	ownRecoveries := m.cfg.Raft.CurrentTerm() / repair.RecoveryTermIncrement
	leaderRecoveries := answer.Term / repair.RecoveryTermIncrement
	switch {
	case ownRecoveries > leaderRecoveries:
		m.cfg.Logger.Warn("ignoring a leader of the cluster that this node's recovery has abandoned: stop its nodes",
			"address", addr)
	case answer.Replaced:
		m.supersede("at " + addr)
	case answer.MayReturn:
		m.startAnew("the cluster has cleaned this node up as dead, and has rotated its CA since")
	}
}

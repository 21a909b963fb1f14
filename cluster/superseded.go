package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/internal/datadir"
	"github.com/tokengrove/grove/cluster/nodeinfo"
	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/fsm"
)

// A data directory is superseded once another one has run as its node. It lacks the votes and the
// acknowledged entries of that successor, so its vote could undo committed writes. Any member that knows
// tells it so:
//
//   - A successor that began empty has a new incarnation, and the members refuse the former one.
//   - A copy has the same incarnation, but the members list it at an address that this directory never had.
//
// The directory then marks itself, and the node stops. The next Open sets the data aside, and the node
// rejoins without a log, as a new incarnation. The leader admits it only if the successor is silent.

// ErrSuperseded is wrapped by the error of Node.Failed if another data directory has taken this one's
// place. Close the node and open it again: it then sets its data aside, and rejoins.
var ErrSuperseded = errors.New("this data directory is superseded")

// supersede stops a member for good. by is the ID of the member that knows the successor.
func (j *joiner) supersede(by string) {
	j.startAnew(fmt.Sprintf("node %s knows that another one has run as node %s since", by, j.raft.ID()))
}

// startAnew marks the data directory as superseded for a reason, and stops the node.
func (j *joiner) startAnew(reason string) {
	if j.votes.superseded.Swap(true) {
		return
	}
	j.peers.port.Suspend(true)
	j.expelled.Store(true)
	j.leader.SetRemoved(true)
	err := fmt.Errorf("%w: %s. This node sets its data aside, and rejoins", ErrSuperseded, reason)
	if failure := datadir.MarkSuperseded(j.cfg.DataDir); failure != nil {
		err = fmt.Errorf("%v at its next start, but cannot record that: %w", err, failure)
	}
	j.cfg.Logger.Warn("stopping this node", "reason", err)
	j.runner.replica.StopQuietly(err)
}

// onReplaced handles a peer's word that this directory was replaced. A directory that has left the cluster
// is not believed: after a recovery, its knowledge belongs to an abandoned history. The same holds for
// any node that a recovered cluster does not list, because the abandoned history may have admitted it.
func (j *joiner) onReplaced(by pki.Name) {
	r := j.raft.Get()
	if r == nil && !j.lacksLog.Load() {
		return // an applicant enrolls again, and a member that still starts asks before it votes
	}
	listed, left := j.raft.HasServer(by.Node), false
	j.runner.replica.View(func(m *fsm.Machine) {
		left = !listed && m.Membership().Incarnation(by.Node) == by.Incarnation ||
			slices.Contains(m.Membership().FormerIncarnations(), fsm.Incarnation{Node: by.Node, ID: by.Incarnation})
	})
	recovered := r != nil && r.CurrentTerm() >= recoveryTermIncrement
	if !left && (listed || !recovered) {
		j.supersede(by.Node)
	}
}

// checkSucceededByCopy supersedes this directory if a member's newer configuration shows that a copy has
// run as this node. The caller has asked at that address: while the copy runs, this process waits instead.
func (j *joiner) checkSucceededByCopy(member nodeinfo.Info) {
	self, id := j.reporter.localInfo(), raft.ServerID(j.raft.ID())
	addr := member.Addresses[id]
	switch _, _, invalid := net.SplitHostPort(string(addr)); {
	case invalid != nil: // the member has no address for this node
	case j.duplicates.problem().Exists(), j.tasks.Context().Err() != nil:
	case !j.votes.caughtUpSinceJoin(): // the address may be that of a predecessor
	case self.LogEnd().Behind(member.LogEnd()) && addr != self.Addresses[id] && !j.identity.hasAdvertised(string(addr)):
		j.supersede(member.Member.ID)
	}
}

// askAcrossRotation asks the member at addr whether this directory was replaced. That member is in this
// node's cluster, but has a later authority, so the two prove the cluster key or the seal instead.
//
// A node that was cleaned up as dead has not held up the rotation. It returns as a new node, which the same
// proof admits. A leader whose history lacks a recovery of this directory is not believed, as in onReplaced.
func (j *joiner) askAcrossRotation(ctx context.Context, addr string) {
	if j.askedAcrossRotation.Load() { // each query may call the key service
		return
	}
	answer, err := j.queryMembership(ctx, addr)
	if err != nil || answer.Cluster != j.identity.clusterID() {
		return
	}
	switch j.askedAcrossRotation.Store(true); {
	case j.raft.CurrentTerm()/recoveryTermIncrement > answer.Term/recoveryTermIncrement:
		j.cfg.Logger.Warn("ignoring a leader of the cluster that this node's recovery has abandoned: stop its nodes",
			"address", addr)
	case answer.Replaced:
		j.supersede("at " + addr)
	case answer.MayReturn:
		j.startAnew("the cluster has cleaned this node up as dead, and has rotated its CA since")
	}
}

// renewIncarnation gives the directory a new incarnation and a certificate for it.
func renewIncarnation(ids *identityStore, peers *peerNetwork) error {
	incarnation, err := randomID(ids.cfg.Rand)
	if err == nil {
		err = ids.update(func(id *identity) { id.Incarnation = incarnation })
	}
	if err == nil {
		err = peers.tls.Reincarnate(incarnation)
	}
	return err
}

// maxPastAddrs bounds identity.PastAddrs.
const maxPastAddrs = 16

// withPastAddr returns the identity with addr as the last of its PastAddrs.
func (id identity) withPastAddr(addr string) identity {
	past := slices.DeleteFunc(strings.Fields(id.PastAddrs), func(a string) bool { return a == addr })
	if id.PastAddrs == "" && id.ClusterAddr != "" && id.ClusterAddr != addr { // written by an earlier release
		past = append(past, id.ClusterAddr)
	}
	id.PastAddrs = strings.Join(append(past[max(0, len(past)-maxPastAddrs+1):], addr), " ")
	return id
}

// hasAdvertised reports whether a process on this directory may have given addr to a leader.
func (s *identityStore) hasAdvertised(addr string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return addr == s.current.ClusterAddr || slices.Contains(strings.Fields(s.current.PastAddrs), addr)
}

package membership

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm"
)

// A node that comes back without its data, under the ID that it had, joins like a new one: it is
// told apart by the birth of its data directory, which its certificate carries, or by its own word,
// if it has lost only its log. Either way it does not start Raft before the leader has taken the
// vote away that the ID had; it does not vote before it knows of that (sworn); and it gets its vote
// back from the autopilot. Whoever had the ID before is refused by every link from then on.

// incarnationTakeoverDelay is for how long a member must have said nothing before another data
// directory may take over its ID.
const incarnationTakeoverDelay = 3 * time.Second

// CheckIncarnation says why the peer with a certificate of that name is no member any more: another
// data directory has its ID now. One that this node has never heard of is taken: the state here may
// be older than its admission, and it may be the leader that brings the news.
func (mm *Manager) CheckIncarnation(name pki.Name) (err error) {
	var gone bool
	mm.cfg.Replica.View(func(m *fsm.Machine) { gone = m.IncarnationReplaced(name.Node, name.Incarnation) })
	if gone {
		return rpc.RefusedError(fmt.Sprintf("node %s was replaced by another with the same ID and an empty data directory", name.Node))
	}
	return nil
}

func (mm *Manager) IncarnationOf(node string) (incarnation string) {
	mm.cfg.Replica.View(func(m *fsm.Machine) { incarnation = m.Incarnation(node) })
	return incarnation
}

// CheckMemberGone refuses a newcomer whose ID a member has that is there, or was a moment ago.
func (mm *Manager) CheckMemberGone(ctx context.Context, r *raft.Raft, node pki.Name) error {
	s, ok := localraft.FindServer(r, raft.ServerID(node.Node))
	if !ok {
		return nil
	}
	if incarnation := mm.IncarnationOf(node.Node); incarnation != "" && incarnation == node.Incarnation {
		return nil // the same node once more: it lost an answer
	}
	if node.Node != mm.cfg.Raft.ID() && mm.timeSinceContact(node.Node) > mm.cfg.Raft.Scale(incarnationTakeoverDelay) {
		if in, err := mm.cfg.Info.Fetch(ctx, node.Node, string(s.Address)); err != nil || in.Member.ID != node.Node {
			return nil
		}
	}
	return rpc.RefusedError(fmt.Sprintf("node %s is a member already, and answers: take it out first (`grove operator raft remove-peer`), or give the new node another node_id. If this is that node with its data lost, wait a few seconds", node.Node))
}

// timeSinceContact is for how long this leader has heard nothing from a member. One that has just
// begun has heard of nobody yet.
func (mm *Manager) timeSinceContact(id string) time.Duration {
	return min(time.Since(mm.reports.LastSeen(id)), time.Since(mm.cfg.Leader.LeaderSince()))
}

// ReplaceIncarnation gives the ID of a member to another data directory: first the vote goes, then
// the links.
func (mm *Manager) ReplaceIncarnation(ctx context.Context, r *raft.Raft, node pki.Name) error {
	mm.changeMu.Lock()
	defer mm.changeMu.Unlock()
	if err := mm.DemoteVoter(r, raft.ServerID(node.Node)); err != nil {
		return err
	}
	return mm.recordIncarnation(ctx, node.Node, node.Incarnation)
}

// DemoteVoter takes the vote of a node that has lost its log. n.changing is held.
func (mm *Manager) DemoteVoter(r *raft.Raft, id raft.ServerID) error {
	s, ok := localraft.FindServer(r, id)
	if !ok || s.Suffrage != raft.Voter {
		return nil
	}
	mm.cfg.Logger.Warn("a node comes back without its data: it loses its vote until it has caught up", "id", id)
	return membershipError(mm.cfg.Raft.WaitForFuture(r.DemoteVoter(id, 0, ChangeTimeout)))
}

// recordIncarnation notes which data directory an ID belongs to.
func (mm *Manager) recordIncarnation(ctx context.Context, node, incarnation string) error {
	if incarnation == "" || mm.IncarnationOf(node) == incarnation {
		return nil
	}
	_, err := mm.cfg.Proposer.Apply(ctx, &fsm.AdmitNode{Node: fsm.Incarnation{Node: node, ID: incarnation}})
	return err
}

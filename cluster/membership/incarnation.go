package membership

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/nodeinfo"
	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm"
)

// A node that returns under its old ID without its data joins like a new node. The leader
// recognizes it by the new incarnation in its certificate request or, if it has kept its credentials, by
// its join request. The leader demotes the ID before the node starts Raft. The node does not vote until it
// has replicated that demotion, and the autopilot promotes it later. From then on all members
// refuse connections of the previous incarnation.

// incarnationTakeoverDelay is how long a member must be silent before a new incarnation may take
// over its ID.
const incarnationTakeoverDelay = 3 * time.Second

// IncarnationOf returns the recorded incarnation of a node, or "".
func (svc *Service) IncarnationOf(node string) (incarnation string) {
	svc.cfg.Replica.View(func(m *fsm.Machine) { incarnation = m.Membership().Incarnation(node) })
	return incarnation
}

// CheckMemberGone refuses a new node if a member with its ID answers or was seen recently. With
// onlyIfVacant, it refuses the node as long as that member exists.
func (svc *Service) CheckMemberGone(ctx context.Context, r *raft.Raft, node pki.Name, onlyIfVacant bool) error {
	s, ok := localraft.FindServer(r, raft.ServerID(node.Node))
	if !ok {
		return nil
	}
	if incarnation := svc.IncarnationOf(node.Node); incarnation != "" && incarnation == node.Incarnation {
		return nil // the same node retries after a lost response
	}
	if onlyIfVacant {
		return duplicateError(s)
	}
	if _, err := svc.cfg.Info.Fetch(ctx, node.Node, string(s.Address)); err == nil {
		return duplicateError(s)
	}
	if svc.timeSinceContact(node.Node) <= svc.cfg.Raft.Scale(incarnationTakeoverDelay) {
		return rpc.RefusedError(fmt.Sprintf("node %s is already a member, and may still be running. %s",
			node.Node, waitMarker))
	}
	return nil
}

// waitMarker ends the refusal of a node whose predecessor has not been silent for long enough. Nodes compare the
// text, so it is part of the wire format.
const waitMarker = "If it has lost its data and is rejoining, wait a few seconds"

// MustWaitForPredecessor reports whether a join has failed only because the former member with the node's ID was
// seen recently.
func MustWaitForPredecessor(err error) bool {
	return err != nil && strings.Contains(err.Error(), waitMarker)
}

// checkSuccession is CheckMemberGone for a join request. If the node only has to wait for the old
// member to be silent long enough, the result is a plain error instead of an rpc.RefusedError, so
// the node retries.
func (svc *Service) checkSuccession(ctx context.Context, r *raft.Raft, in nodeinfo.Info) error {
	err := svc.CheckMemberGone(ctx, r, pki.Name{Node: in.Member.ID, Incarnation: in.Incarnation}, in.OnlyIfVacant)
	if _, duplicate := DuplicateAddress(err); err != nil && !duplicate {
		return errors.New(err.Error())
	}
	return err
}

// timeSinceContact returns the time since a member last answered, at most the time since this node
// became the leader.
func (svc *Service) timeSinceContact(id string) time.Duration {
	return min(time.Since(svc.reports.LastSeen(id)), time.Since(svc.cfg.Leader.LeaderSince()))
}

// ReplaceIncarnation assigns a member's ID to a new incarnation. It demotes the member first, and
// then records the incarnation, which locks out the old one.
func (svc *Service) ReplaceIncarnation(ctx context.Context, r *raft.Raft, node pki.Name) error {
	svc.changeMu.Lock()
	defer svc.changeMu.Unlock()
	if err := svc.DemoteVoter(ctx, r, raft.ServerID(node.Node)); err != nil {
		return err
	}
	return svc.recordIncarnation(ctx, node.Node, node.Incarnation)
}

// DemoteVoter demotes a node that has lost its log. The caller holds ChangeLock.
func (svc *Service) DemoteVoter(ctx context.Context, r *raft.Raft, id raft.ServerID) error {
	s, ok := localraft.FindServer(r, id)
	if !ok || s.Suffrage != raft.Voter {
		return nil
	}
	svc.cfg.Logger.Warn("a node returned without its data: demoting it until it has caught up", "id", id)
	return svc.takeVote(ctx, r, demotion, id)
}

// recordIncarnation replicates the current incarnation of a node ID.
func (svc *Service) recordIncarnation(ctx context.Context, node, incarnation string) error {
	if incarnation == "" || svc.IncarnationOf(node) == incarnation {
		return nil
	}
	_, err := svc.cfg.Proposer.Apply(ctx, &fsm.AdmitNode{Node: fsm.Incarnation{Node: node, ID: incarnation}})
	return err
}

package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/internal/guard"
	"github.com/tokengrove/grove/cluster/internal/leader"
	"github.com/tokengrove/grove/cluster/leadership"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/membership"
	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm"
)

// memberAdmin changes who is a member, who votes and who leads.
type memberAdmin struct {
	raft     *localraft.Handle
	replica  *replica.Replica
	leader   *leadership.Tracker
	members  *membership.Service
	transfer *leader.Transfer
	guards   *guard.Set
}

// PeerIDs returns the other members, in the order of Raft's configuration.
func (a *memberAdmin) PeerIDs() (ids []string) {
	if r := a.raft.Get(); r != nil {
		for _, s := range r.GetConfiguration().Configuration().Servers {
			if string(s.ID) != a.raft.ID() {
				ids = append(ids, string(s.ID))
			}
		}
	}
	return ids
}

// IsVoter reports whether this node has a vote in Raft's latest configuration.
func (a *memberAdmin) IsVoter() bool {
	r := a.raft.Get()
	if r == nil {
		return false
	}
	self, found := localraft.FindServer(r, raft.ServerID(a.raft.ID()))
	return found && self.Suffrage == raft.Voter
}

// RemovePeer removes a node from the cluster. It works on any member. The removed node keeps its
// data and refuses requests. Removing a node that the autopilot has cleaned up as dead ends its
// right to return. The error has the code Invalid for an unknown ID, and for a removal after which
// no majority of the voters would answer.
func (a *memberAdmin) RemovePeer(ctx context.Context, id string) error {
	return a.changePeer(ctx, rpc.CallRemove, id)
}

// PromotePeer lets the autopilot give a non-voter a vote once it has caught up. It works on any member.
func (a *memberAdmin) PromotePeer(ctx context.Context, id string) error {
	return a.changePeer(ctx, rpc.CallPromote, id)
}

// DemotePeer makes a node a non-voter until PromotePeer is called. It works on any member.
func (a *memberAdmin) DemotePeer(ctx context.Context, id string) error {
	return a.changePeer(ctx, rpc.CallDemote, id)
}

// changePeer asks the leader to remove, promote or demote the member id, depending on kind.
func (a *memberAdmin) changePeer(ctx context.Context, kind byte, id string) error {
	if a.raft.Get() == nil {
		return localraft.NoClusterError()
	}
	if !a.knowsPeer(kind, id) {
		return fsm.Errorf(fsm.Invalid, "no node %q in the raft configuration", id)
	}
	return a.requestChange(ctx, kind, id)
}

// knowsPeer reports whether id is a valid target for a call of the given kind: a member, or for a
// removal also a node that the autopilot has cleaned up as dead.
func (a *memberAdmin) knowsPeer(kind byte, id string) bool {
	if a.raft.HasServer(id) {
		return true
	}
	return kind == rpc.CallRemove && memberRecord(a.replica, id).CleanedUp
}

// changeAttempts is how often a change of the members is sent while its outcome stays unknown.
const changeAttempts = 5

// requestChange sends a change of the members to the leader. Every change is idempotent, so it is
// sent again if the leader or its response is lost. A failure after such a loss proves nothing
// about the earlier attempt, and the outcome stays unknown.
func (a *memberAdmin) requestChange(ctx context.Context, kind byte, id string) error {
	ctx, cancel := context.WithTimeout(ctx, rpc.TimeoutOf(kind))
	defer cancel()
	var unknown error
	for range changeAttempts {
		_, err := a.leader.Call(ctx, kind, []byte(id))
		var failure *fsm.Error
		switch {
		case errors.As(err, &failure) && failure.Code == fsm.OutcomeUnknown:
			unknown = err
		case err != nil && unknown != nil:
			return fsm.Errorf(fsm.OutcomeUnknown, "%v. A further attempt has failed: %v", unknown, err)
		default:
			return err
		}
	}
	return unknown
}

// serveRemove is the handler for rpc.CallRemove. It accepts only members as callers, with one
// exception: a former member may repeat the request for its own removal, because it may have lost
// the first response.
func (a *memberAdmin) serveRemove(ctx context.Context, id []byte) ([]byte, error) {
	if rpc.CallerOf(ctx) == string(id) && !a.raft.HasServer(string(id)) {
		return a.members.ServeLeave(ctx, id)
	}
	return a.raft.RequireMember(a.members.ServeRemove)(ctx, id)
}

// leaveTimeout bounds Leave.
const leaveTimeout = 10 * time.Second

// Leave asks the leader to remove this node from the configuration. The leader refuses if too few
// voters would remain or answer. The node needs an empty data directory to join again.
func (a *memberAdmin) Leave(ctx context.Context) error {
	if a.raft.Get() == nil {
		return localraft.NoClusterError()
	}
	if a.guards.IsSuperseded() {
		return fsm.Errorf(fsm.Invalid, "%v, and its successor stays a member", ErrSuperseded)
	}
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	return a.requestChange(ctx, rpc.CallLeave, a.raft.ID())
}

// StepDown makes the leader transfer leadership to another voter. It works on any member.
func (a *memberAdmin) StepDown(ctx context.Context) error {
	_, err := a.leader.Call(ctx, rpc.CallStepDown, nil)
	return err
}

// Yield transfers leadership if this node leads and another voter can take over. Called before a
// shutdown, it saves clients the wait for an election timeout. The node stays a member.
func (a *memberAdmin) Yield(ctx context.Context) { a.transfer.Yield(ctx) }

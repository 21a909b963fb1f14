package membership

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/nodeinfo"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm"
)

// ServeJoin adds a node as a non-voter, or updates a member's address. It returns the leader's last
// index.
func (svc *Service) ServeJoin(ctx context.Context, arg []byte) ([]byte, error) {
	var in nodeinfo.Info
	if err := json.Unmarshal(arg, &in); err != nil || in.Member.ID == "" || in.Member.ClusterAddr == "" {
		return nil, rpc.RefusedError("malformed join request")
	}
	if from := rpc.CallerOf(ctx); from != "" && from != in.Member.ID {
		return nil, rpc.RefusedError(fmt.Sprintf("node %s sent a join request for node %s", from, in.Member.ID))
	}
	if own := svc.cfg.ClusterID(); in.Cluster != own {
		return nil, rpc.RefusedError(fmt.Sprintf("this is cluster %s, not %s", own, in.Cluster))
	}
	if _, err := svc.cfg.Leader.WaitUntilReady(ctx); err != nil {
		return nil, err
	}
	r, err := svc.cfg.Raft.Leading()
	if err != nil {
		return nil, err
	}
	svc.joinMu.RLock()
	defer svc.joinMu.RUnlock()
	svc.changeMu.Lock()
	defer svc.changeMu.Unlock()
	if err := svc.addServer(ctx, r, in); err != nil {
		return nil, err
	}
	if in.Member.Sealed { // a rekey must know of a sealed node, even one that never answers a poll
		if err := svc.announce(ctx, in.Member); err != nil {
			return nil, err
		}
	}
	return binary.BigEndian.AppendUint64(nil, r.LastIndex()), nil
}

// addServer adds the node to the configuration or updates its address. The caller holds changeMu.
func (svc *Service) addServer(ctx context.Context, r *raft.Raft, in nodeinfo.Info) error {
	if err := svc.refuseOldBuild(in); err != nil {
		return err
	}
	id, addr := raft.ServerID(in.Member.ID), raft.ServerAddress(in.Member.ClusterAddr)
	s, known := localraft.FindServer(r, id)
	if err := svc.checkJoin(ctx, r, in, s, known); err != nil {
		return err
	}
	if in.Empty {
		if err := svc.DemoteVoter(ctx, r, id); err != nil {
			return err
		}
	}
	if err := svc.reclaimAddress(ctx, r, addr, id, known); err != nil {
		return err
	}
	if err := svc.recordIncarnation(ctx, in.Member.ID, in.Incarnation); err != nil {
		return err
	}
	switch {
	case known && s.Address == addr:
		return nil
	case known:
		svc.cfg.Logger.Info("a node changed its address", "id", id, "from", s.Address, "to", addr)
	default:
		svc.cfg.Logger.Info("adding a node to the cluster", "id", id, "address", addr)
	}
	return svc.setAddress(r, id, addr)
}

// setAddress changes a server's address and keeps its vote. An unknown server becomes a non-voter.
func (svc *Service) setAddress(r *raft.Raft, id raft.ServerID, addr raft.ServerAddress) error {
	future := r.AddNonvoter(id, addr, 0, ChangeTimeout)
	return membershipError(svc.cfg.Raft.WaitForFuture(future))
}

// checkJoin refuses a node that was replaced or removed, has outdated credentials, or already runs
// elsewhere. s is its entry in the configuration if known is true. A new incarnation without a log
// may take the place of a silent member. A node that the cleanup of dead servers has removed may
// return with its data.
func (svc *Service) checkJoin(ctx context.Context, r *raft.Raft, in nodeinfo.Info, s raft.Server, known bool) error {
	id := in.Member.ID
	var trust fsm.Trust
	var replaced bool
	svc.cfg.Replica.View(func(m *fsm.Machine) {
		trust = m.Membership().Trust()
		replaced = m.Membership().IncarnationReplaced(id, in.Incarnation)
	})
	newIncarnation := known && svc.IncarnationOf(id) != "" && in.Incarnation != svc.IncarnationOf(id)
	returns := in.Returning && svc.MayReturn(id, in.Incarnation)
	missedRotation := in.Trust.Version < trust.Version
	switch {
	case newIncarnation && (replaced || !in.Empty):
		return rpc.RefusedError(
			fmt.Sprintf("node %s was replaced by another with the same ID", id))
	case returns && missedRotation: // not a refusal: the node enrolls again after the rotation
		return fmt.Errorf("node %s has missed a step of the rotation of the cluster's CA, and must wait for its end", id)
	case in.Returning && !known && !returns:
		return rpc.RefusedError(fmt.Sprintf("node %s is not a member of the cluster, or was removed", id))
	case (!known || newIncarnation) && missedRotation:
		return rpc.RefusedError(fmt.Sprintf("the credentials of node %s predate a rotation of the cluster's CA: "+
			"join with a new join token", id))
	case newIncarnation:
		return svc.checkSuccession(ctx, r, in)
	case known:
		return svc.checkProcess(ctx, in, s)
	}
	return nil
}

// reclaimAddress frees addr for claimant if the configuration assigns it to another server.
//   - If claimant is a member, the two may have swapped addresses. The other server gets an
//     unreachable address until it announces its new one.
//   - If claimant is new, it replaces the other server. A node without a configured ID returns
//     under a new ID after losing its data.
//
// While the other server may still be alive, the error is not a refusal, so claimant retries. The
// caller holds changeMu.
func (svc *Service) reclaimAddress(
	ctx context.Context, r *raft.Raft, addr raft.ServerAddress, claimant raft.ServerID, member bool,
) error {
	servers := r.GetConfiguration().Configuration().Servers
	i := slices.IndexFunc(servers, func(s raft.Server) bool { return s.Address == addr && s.ID != claimant })
	if i < 0 {
		return nil
	}
	old := servers[i].ID
	there, err := svc.cfg.Info.FetchAt(ctx, string(addr))
	switch {
	case err != nil:
		return fmt.Errorf("address %s belongs to node %s, and no other node answers there: %v", addr, old, err)
	case there.Member.ID != string(claimant):
		return fmt.Errorf("address %s belongs to node %s, which answers there", addr, there.Member.ID)
	case member:
		svc.cfg.Logger.Info("a member took over the address of another member, which must announce a new one",
			"id", claimant, "address", addr, "other", old)
		return svc.setAddress(r, old, unreachableAddress(old))
	}
	if svc.timeSinceContact(string(old)) < svc.cfg.AddressTakeoverDelay {
		return fmt.Errorf("address %s belongs to node %s, which was seen recently and may have moved", addr, old)
	}
	svc.cfg.Logger.Warn("replacing a member with a new node at the same address", "id", claimant, "address", addr,
		"other", old)
	return svc.takeVote(ctx, r, removal, old)
}

// unreachableAddress returns an address that cannot be dialed. It contains id because Raft requires
// unique addresses.
func unreachableAddress(id raft.ServerID) raft.ServerAddress {
	return raft.ServerAddress(fmt.Sprintf("unknown (%s)", id))
}

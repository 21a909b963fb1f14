package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/disk"
	"github.com/tokengrove/grove/cluster/leadership"
	"github.com/tokengrove/grove/cluster/membership"
	"github.com/tokengrove/grove/cluster/nodeinfo"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/task"
)

const (
	// addressCheckInterval is how often a member checks that it has a leader which knows its address.
	addressCheckInterval = time.Second
	// memberSearchInterval is how often a member with such a leader looks for missing members, and a
	// duplicate for the removal of its member.
	memberSearchInterval = 5 * time.Second
)

// addressKeeper keeps a member in touch with its cluster when its own address or those of the others
// have changed. Only one goroutine uses it.
type addressKeeper struct {
	*joiner
	successor   bool // this process has become a new incarnation to succeed a removed member
	incomplete  bool // the last search has missed a member
	searchedAt  time.Time
	lastFailure string // of an announcement
}

// run returns when ctx ends.
func (k *addressKeeper) run(ctx context.Context) {
	for k.incomplete = true; ctx.Err() == nil && !k.votes.superseded.Load(); {
		_, hasLeader, _ := k.leader.Current()
		waits := k.duplicates.problem().Exists()
		misplaced := string(k.raft.ConfiguredAddress(raft.ServerID(k.raft.ID()))) != k.raft.Addr()
		lost := !hasLeader && time.Since(k.leader.LostSince()) > k.raft.Scale(leadership.WaitTimeout)
		due := time.Since(k.searchedAt) >= memberSearchInterval
		if hasLeader && !waits && k.raft.HasServer(k.raft.ID()) { // the refusal came from an outdated leader
			k.expelled.Store(false)
		}
		switch {
		case k.expelled.Load() || waits && !due:
		case waits || misplaced || lost:
			k.rejoin(ctx)
		case hasLeader && k.incomplete && due:
			k.search(ctx)
		}
		select {
		case <-task.Tick(addressCheckInterval):
		case <-ctx.Done():
		}
	}
}

func (k *addressKeeper) search(ctx context.Context) (reports map[string]nodeinfo.Info) {
	reports, k.incomplete = k.findMembers(ctx)
	k.searchedAt = time.Now()
	return reports
}

// rejoin looks for the members, and follows the one with the newest configuration. If another process
// is where that configuration has this node, this one waits. Otherwise it tells the leader its address.
func (k *addressKeeper) rejoin(ctx context.Context) {
	reports := k.search(ctx)
	newest := k.reporter.localInfo()
	for _, in := range reports { // order: equal logs have equal configurations
		if !newest.Leads() && (in.Leads() || newest.LogEnd().Behind(in.LogEnd())) {
			newest = in
		}
	}
	k.duplicates.ask(ctx, string(newest.Addresses[raft.ServerID(k.raft.ID())]))
	if k.checkSucceededByCopy(newest); k.votes.superseded.Load() || !newest.Leads() {
		return
	}
	var refused rpc.RefusedError
	err := k.announceTo(ctx, newest)
	switch addr, duplicate := membership.DuplicateAddress(err); {
	case err == nil:
	case duplicate:
		k.duplicates.wait(newest.Cluster, addr)
	case errors.As(err, &refused):
		k.markExpelled(err)
	case err.Error() != k.lastFailure:
		k.lastFailure = err.Error()
		k.cfg.Logger.Warn("failed to announce this node's address", "leader", newest.Member.ID, "error", err)
	}
}

// announceTo sends this node's address to a leader, which may be this node. A process that waits for a
// duplicate joins as a new member instead, once that one was removed.
func (k *addressKeeper) announceTo(ctx context.Context, leader nodeinfo.Info) error {
	known := string(leader.Addresses[raft.ServerID(k.raft.ID())])
	switch waits := k.duplicates.problem().Exists(); {
	// A successor is already listed if the response to its last request was lost.
	case waits && leader.Addresses != nil && (known == "" || k.successor && known == k.raft.Addr()):
		return k.succeedDuplicate(ctx, leader)
	case waits || known == k.raft.Addr():
		return nil
	}
	in := k.newJoinRequest(leader.Cluster, false)
	in.Returning = true
	_, err := k.requestJoin(ctx, leader.Leader, in)
	return err
}

// succeedDuplicate joins with the copy of a removed member's data. The copy becomes a new incarnation,
// so that the members refuse the original, which may still be running. Like any new node, it votes only
// after it has replicated its admission.
func (k *addressKeeper) succeedDuplicate(ctx context.Context, leader nodeinfo.Info) error {
	if !k.successor {
		if err := renewIncarnation(k.identity, k.peers); err != nil {
			return err
		}
		k.successor = true
	}
	admitted, err := k.requestJoin(ctx, leader.Leader, k.newJoinRequest(leader.Cluster, false))
	if err != nil {
		return err
	}
	k.successor = false
	k.cfg.Logger.Info("joining in the place of a removed member")
	return k.completeJoin(leader.Cluster, admitted, false)
}

// markExpelled records that the cluster no longer has this node as a member.
func (j *joiner) markExpelled(reason error) {
	if !j.expelled.Swap(true) {
		j.cfg.Logger.Error("the cluster refuses this node. "+disk.SetAsideAdvice, "reason", reason)
	}
	j.leader.SetRemoved(true)
}

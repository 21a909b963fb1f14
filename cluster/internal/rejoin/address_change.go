package rejoin

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/leadership"
	"github.com/tokengrove/grove/cluster/membership"
	"github.com/tokengrove/grove/cluster/nodeinfo"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/task"
)

const (
	// addressCheckInterval is how often a member checks that it has a leader which knows its address.
	addressCheckInterval = time.Second
	// memberSearchInterval is how often a member whose leader knows its address looks for missing
	// members. It is also how often a process that waits for a duplicate checks whether that
	// duplicate was removed.
	memberSearchInterval = 5 * time.Second
)

// KeepInTouch keeps this node connected to its cluster when its own address or those of the others
// change. It returns when ctx ends, or when the data directory is superseded.
func (m *Member) KeepInTouch(ctx context.Context) {
	keeper := addressKeeper{cfg: &m.cfg, member: m, incomplete: true}
	for ctx.Err() == nil && !m.cfg.Guards.IsSuperseded() {
		keeper.check(ctx)
		select {
		case <-task.Tick(addressCheckInterval):
		case <-ctx.Done():
		}
	}
}

// addressKeeper holds the state of KeepInTouch. Only one goroutine uses it.
type addressKeeper struct {
	cfg    *Config
	member *Member

	successor   bool // this process has become a new incarnation to succeed a removed member
	incomplete  bool // the last search has missed a member
	searchedAt  time.Time
	lastFailure string // of an announcement
}

// check rejoins if this process waits for a duplicate, has another address than the Raft
// configuration lists, or has had no leader for a while. Otherwise it repeats the search for
// members that the last search has missed.
func (k *addressKeeper) check(ctx context.Context) {
	_, hasLeader, _ := k.cfg.Leader.Current()
	waits := k.cfg.Duplicates.Waits()
	misplaced := string(k.cfg.Raft.ConfiguredAddress(raft.ServerID(k.cfg.Raft.ID()))) != k.cfg.Raft.Addr()
	lost := !hasLeader && time.Since(k.cfg.Leader.LostSince()) > k.cfg.Raft.Scale(leadership.WaitTimeout)
	due := time.Since(k.searchedAt) >= memberSearchInterval
	// The node has a leader and is in the configuration, so an earlier refusal came from an outdated
	// leader.
	if hasLeader && !waits && k.cfg.Raft.HasServer(k.cfg.Raft.ID()) {
		k.member.expelled.Store(false)
	}
	switch {
	case k.member.IsExpelled():
	case waits && !due:
	case waits || misplaced || lost:
		k.rejoin(ctx)
	case hasLeader && k.incomplete && due:
		k.search(ctx)
	}
}

func (k *addressKeeper) search(ctx context.Context) (reports map[string]nodeinfo.Info) {
	reports, k.incomplete = k.member.findMembers(ctx)
	k.searchedAt = time.Now()
	return reports
}

// rejoin looks for the members, and selects the leader's report, or else the one with the newest
// log. If another process answers at the address that this report has for this node, this process
// waits. Otherwise it tells the leader its address.
func (k *addressKeeper) rejoin(ctx context.Context) {
	reports := k.search(ctx)
	newest := k.cfg.Peers.Info.Local()
	for _, in := range reports { // order: equal logs have equal configurations
		if !newest.Leads() && (in.Leads() || newest.LogEnd().Behind(in.LogEnd())) {
			newest = in
		}
	}
	k.cfg.Duplicates.Ask(ctx, string(newest.Addresses[raft.ServerID(k.cfg.Raft.ID())]))
	k.member.CheckSucceededByCopy(newest)
	if k.cfg.Guards.IsSuperseded() || !newest.Leads() {
		return
	}
	var refused rpc.RefusedError
	err := k.announceTo(ctx, newest)
	switch addr, duplicate := membership.DuplicateAddress(err); {
	case err == nil:
	case duplicate:
		k.cfg.Duplicates.StartWaiting(newest.Cluster, addr)
	case errors.As(err, &refused):
		k.member.markExpelled(err)
	case err.Error() != k.lastFailure:
		k.lastFailure = err.Error()
		k.cfg.Logger.Warn("failed to announce this node's address", "leader", newest.Member.ID, "error", err)
	}
}

// announceTo sends this node's address to a leader, which may be this node. A process that waits
// for a duplicate joins as a new member instead, once the duplicate was removed.
func (k *addressKeeper) announceTo(ctx context.Context, leader nodeinfo.Info) error {
	known := string(leader.Addresses[raft.ServerID(k.cfg.Raft.ID())])
	waits := k.cfg.Duplicates.Waits()
	// A successor is already listed if the response to its last request was lost.
	listedAsSuccessor := k.successor && known == k.cfg.Raft.Addr()
	placeIsFree := leader.Addresses != nil && (known == "" || listedAsSuccessor)
	switch {
	case waits && placeIsFree:
		return k.succeedDuplicate(ctx, leader)
	case waits || known == k.cfg.Raft.Addr():
		return nil
	}
	return k.cfg.Joiner.Announce(ctx, leader)
}

// succeedDuplicate joins with the copy of a removed member's data. The copy becomes a new incarnation,
// so that the members refuse the original, which may still be running. Like any new node, it votes only
// after it has replicated its admission.
func (k *addressKeeper) succeedDuplicate(ctx context.Context, leader nodeinfo.Info) error {
	if !k.successor {
		if err := k.cfg.Identity.RenewIncarnation(k.cfg.Peers.TLS); err != nil {
			return err
		}
		k.successor = true
	}
	admitted, err := k.cfg.Joiner.RequestAdmission(ctx, leader)
	if err != nil {
		return err
	}
	k.successor = false
	k.cfg.Logger.Info("joining in the place of a removed member")
	return k.cfg.Joiner.Complete(leader.Cluster, admitted, false)
}

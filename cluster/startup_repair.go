package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/disk"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/peertls"
	"github.com/tokengrove/grove/cluster/raftlog"
	"github.com/tokengrove/grove/cluster/snapshotstore"
	"github.com/tokengrove/grove/cluster/task"
)

// A node with damaged files repairs itself if other nodes have the lost data. It deletes the
// unreadable parts, starts, and catches up like any follower. The cluster relies on every entry
// that the node has acknowledged, so the node neither votes nor leads until it has them again (see
// voteGuard). A leader elected without its vote has all committed entries.

// recovery repairs the data directory before Raft starts.
type recovery struct {
	cfg      *Config
	tasks    *task.Group
	raft     *localraft.Handle
	identity *identityStore
	votes    *voteGuard
	tls      *peertls.Store
}

// openLog opens and repairs the log of a member. It returns nil if there is neither a log nor a
// snapshot: both were lost, or the node was admitted and has received nothing yet. The log of a
// bootstrapping node may be empty.
func (rc *recovery) openLog() (*raftlog.Store, error) {
	dir := rc.cfg.DataDir
	if _, err := rc.readPeersFile(); errors.Is(err, errPeersUnconfirmed) {
		return nil, err
	}
	votes, err := raftlog.OpenStable(dir)
	if _, noFile := os.Stat(peersFile(dir)); errors.Is(err, raftlog.ErrDamaged) && noFile == nil {
		rc.cfg.Logger.Warn("raft.db is damaged. Recreating it, "+
			"because a recovery with peers.json discards earlier votes", "error", err)
		if err = os.Remove(filepath.Join(dir, "raft.db")); err == nil {
			votes, err = raftlog.OpenStable(dir)
		}
	}
	if err != nil {
		return nil, err
	}
	// The library leaves unfinished snapshots behind. No other process is writing one, because
	// raft.db is locked now.
	disk.RemoveLeftovers(dir, "snapshots/*.tmp")
	store, err := rc.repairLog(votes)
	if store == nil {
		return nil, errors.Join(err, votes.Close())
	}
	return store, err
}

// repairLog deletes damaged files and opens the log after the latest readable snapshot.
func (rc *recovery) repairLog(votes *raftlog.Stable) (*raftlog.Store, error) {
	if err := finishRewrite(rc.cfg.DataDir); err != nil {
		return nil, err
	}
	votes.SetSegmentSize(rc.cfg.Tune.SegmentBytes)
	votes.SetKey(rc.requiredDiskKey())
	votes.AcceptKey(rc.tls.DiskKey())
	snapshots, err := snapshotstore.Inspect(rc.cfg.DataDir, rc.requiredDiskKey(), rc.cfg.Logger)
	if err == nil {
		err = snapshots.DiscardInterrupted(votes)
	}
	if err != nil {
		return nil, err
	}
	latest := snapshots.Latest()
	found, err := votes.Inspect(latest.Index)
	if err != nil {
		return nil, fmt.Errorf("inspecting the log: %w", err)
	}
	empty := found.Last+latest.Index == 0 && !rc.identity.isBootstrapping()
	damage := append(snapshots.Damage, found.Damage...)
	if err := rc.checkRepairable(votes, found, latest, errors.Join(damage...), empty); err != nil {
		return nil, err
	}
	for _, err := range damage {
		rc.cfg.Logger.Error("the data directory is damaged. "+
			"Deleting the unreadable data and fetching it from the other nodes", "error", err)
	}
	if err := snapshots.DeleteDamaged(); err != nil || empty {
		return nil, err
	}
	store, err := rc.openInspectedLog(votes, found, snapshots)
	if err != nil {
		return nil, err
	}
	rc.votes.setMissingEntries(found.Missing)
	return store, nil
}

// checkRepairable returns an error if this node has lost data that no other node can supply: its
// votes, or the only copy of some entries. By writing peers.json an operator accepts that loss.
func (rc *recovery) checkRepairable(
	votes *raftlog.Stable, found *raftlog.Recovery, latest raft.SnapshotMeta, damage error, empty bool,
) error {
	_, err := os.Stat(peersFile(rc.cfg.DataDir))
	switch missing := found.Missing != (raftlog.Position{}); {
	case err == nil && missing:
		rc.cfg.Logger.Warn("log entries are lost. Continuing without them, because peers.json requests a recovery",
			"last_entry", found.Last, "lost_until", found.Missing.Index)
		return found.GiveUpMissing()
	case err == nil:
		return nil
	case missing && !rc.othersHaveLog(found, latest):
		return fmt.Errorf("%w. No other node has the log entries from %d to %d. To continue without them, "+
			"list this node in %s as the only member "+
			"(docs/cluster.md, \"Losing the majority\")",
			damage, max(found.Last, latest.Index)+1, found.Missing.Index, peersFile(rc.cfg.DataDir))
	case empty || rc.identity.isBootstrapping():
		return nil
	}
	return votes.CheckVotes()
}

// othersHaveLog reports whether another voter can supply lost entries. It uses the latest readable
// Raft configuration, or retry_join if there is none.
func (rc *recovery) othersHaveLog(found *raftlog.Recovery, latest raft.SnapshotMeta) bool {
	c, inLog := found.Members(rc.requiredDiskKey())
	if !inLog {
		c = latest.Configuration
	}
	if len(c.Servers) == 0 {
		return rc.cfg.Join.automatic()
	}
	return slices.ContainsFunc(c.Servers, func(s raft.Server) bool {
		return s.Suffrage == raft.Voter && string(s.ID) != rc.raft.ID()
	})
}

package cluster

import (
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/internal/datadir"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/peertls"
	"github.com/tokengrove/grove/cluster/raftlog"
	"github.com/tokengrove/grove/cluster/snapshotstore"
	"github.com/tokengrove/grove/cluster/task"
)

// A node with damaged files repairs itself if other nodes have the lost data. It sets those
// files aside, starts, and catches up like any follower. The cluster relies on every entry
// that the node has acknowledged, so the node neither votes nor leads until it has them again (see
// voteGuard). A leader elected without its vote has all committed entries.
//
// A repair also sets aside the intact files that depend on a damaged one: the rest of its snapshot, and the
// log after it. If that happens on a majority, no leader can supply them. Each start therefore judges the
// files in their places together with those that are set aside, so returning the damaged file is enough.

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
	_, recovering, err := rc.requestedMembers() // an invalid file must change nothing
	if err != nil {
		return nil, err
	}
	votes, err := raftlog.OpenStable(dir)
	if recovering && errors.Is(err, raftlog.ErrDamaged) {
		rc.cfg.Logger.Warn("raft.db is damaged. Recreating it, "+
			"because a recovery with peers.json discards earlier votes", "error", err)
		if err = datadir.SetAside(dir, "raft.db"); err == nil {
			votes, err = raftlog.OpenStable(dir)
		}
	}
	if err != nil {
		return nil, err
	}
	store, err := rc.repairLog(votes, recovering)
	if store == nil {
		return nil, errors.Join(err, votes.Close())
	}
	return store, err
}

// repairLog sets damaged files aside, and opens the log after the latest readable snapshot.
func (rc *recovery) repairLog(votes *raftlog.Stable, recovering bool) (*raftlog.Store, error) {
	if err := finishRewrite(rc.cfg.DataDir); err != nil {
		return nil, err
	}
	votes.SetSegmentSize(rc.cfg.Tune.SegmentBytes)
	votes.SetKey(rc.requiredDiskKey())
	votes.AcceptKey(rc.tls.DiskKey())
	batches, err := batchesOfThisLog(rc.cfg.DataDir)
	if err == nil {
		err = snapshotstore.PutBack(rc.cfg.DataDir, batches)
	}
	if err != nil {
		return nil, err
	}
	snapshots, err := snapshotstore.Inspect(rc.cfg.DataDir, rc.requiredDiskKey(), rc.cfg.Logger)
	if err == nil {
		err = snapshots.DiscardInterrupted(votes)
	}
	if err != nil {
		return nil, err
	}
	latest := snapshots.Latest()
	found, err := rc.inspectLog(votes, latest.Index, batches)
	if err != nil {
		return nil, fmt.Errorf("inspecting the log: %w", err)
	}
	empty := found.Last+latest.Index == 0 && !rc.identity.isBootstrapping()
	damage := append(snapshots.Damage, found.Damage...)
	if recovering {
		err = rc.checkRecoverable(found, datadir.JoinInLine(damage...), empty)
	} else {
		err = rc.checkRepairable(votes, found, latest, datadir.JoinInLine(damage...), empty)
	}
	if err != nil {
		return nil, err
	}
	for _, err := range damage {
		rc.cfg.Logger.Error("the data directory is damaged. "+
			"Setting the unusable data aside and fetching it from the other nodes", "error", err)
	}
	if err := snapshots.SetDamagedAside(); err != nil || empty {
		return nil, err
	}
	store, err := rc.openInspectedLog(votes, found, snapshots)
	if err != nil {
		return nil, err
	}
	if !recovering {
		rc.votes.setMissingEntries(found.Missing)
	}
	return store, nil
}

// inspectLog inspects the log. If entries are missing, it first puts back intact files that an earlier start
// has set aside.
func (rc *recovery) inspectLog(votes *raftlog.Stable, snapshot uint64, batches []string) (*raftlog.Recovery, error) {
	found, err := votes.Inspect(snapshot)
	if err != nil || found.Missing == (raftlog.Position{}) || len(batches) == 0 {
		return found, err
	}
	batch, err := found.PutBack(batches, snapshot)
	if err != nil || batch == "" {
		return found, err
	}
	rc.cfg.Logger.Info("the missing files are back, so the node uses the log that it had set aside", "folder", batch)
	return votes.Inspect(snapshot)
}

// lostDataAdvice names the remedies for data that no other node has.
const lostDataAdvice = "Put the damaged or missing files back, or restore a backup " +
	"(docs/backups.md, \"Restoring on a new cluster\")"

// checkRecoverable returns an error if a recovery has no data to begin with. By writing peers.json an
// operator accepts the loss of votes and entries.
func (rc *recovery) checkRecoverable(found *raftlog.Recovery, damage error, empty bool) error {
	if empty && damage != nil {
		return rc.refuseRecovery(fmt.Errorf("%w. This node has no data to recover, so delete peers.json. "+
			"If no other node has the data: %s", damage, lostDataAdvice))
	}
	if empty {
		return rc.refuseRecovery(errNothingToRecover)
	}
	if found.Missing != (raftlog.Position{}) {
		rc.cfg.Logger.Warn("log entries are lost. Continuing without them, because peers.json requests a recovery",
			"last_entry", found.Last, "lost_until", found.Missing.Index)
	}
	return nil
}

// checkRepairable returns an error if this node has lost data that no other node can supply: its
// votes, or the only copy of some entries.
func (rc *recovery) checkRepairable(
	votes *raftlog.Stable, found *raftlog.Recovery, latest raft.SnapshotMeta, damage error, empty bool,
) error {
	switch {
	case found.Missing != (raftlog.Position{}) && !rc.othersHaveLog(found, latest):
		err := fmt.Errorf("%w. No other node has the log entries from %d to %d. %s",
			damage, max(found.Last, latest.Index)+1, found.Missing.Index, lostDataAdvice)
		if empty { // a recovery would have nothing to begin with
			return err
		}
		return fmt.Errorf("%w. To continue without those entries, list this node in %s as the only member "+
			"(docs/cluster.md, \"Losing the majority\")", err, peersFile(rc.cfg.DataDir))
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

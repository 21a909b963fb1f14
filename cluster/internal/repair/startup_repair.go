// Package repair makes a data directory fit for Raft. It sets damaged files aside, encrypts or decrypts
// the log when the seal has changed, and recovers a cluster that has lost its majority from peers.json.
//
// Contract: a repair runs before Raft starts, and the next start continues it after a crash. It sets
// files aside instead of deleting them. DeleteSetAside deletes them once the cluster has replaced them.
// Only peers.json makes a node give up entries that no other node has.
package repair

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/internal/datadir"
	"github.com/tokengrove/grove/cluster/internal/nodeid"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/peertls"
	"github.com/tokengrove/grove/cluster/raftlog"
	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cluster/snapshotstore"
	"github.com/tokengrove/grove/cluster/task"
)

// A node with damaged files repairs itself if other nodes have the lost data. It sets those
// files aside, starts, and catches up like any follower. The cluster relies on every entry
// that the node has acknowledged, so the node neither votes nor leads until it has them again (see
// package guard). A leader elected without its vote has all committed entries.
//
// A repair also sets aside the intact files that depend on a damaged one: the rest of its snapshot,
// and the log after it. If that happens on a majority, no leader can supply their data. Each start
// therefore considers the files that are set aside together with those in their usual places. So an
// operator only has to put back a good copy of the damaged file.

// Votes withholds the node's vote while its log lacks entries. guard.Log implements it.
type Votes interface {
	// SetMissingEntries withholds the vote until the log reaches a position.
	SetMissingEntries(until raftlog.Position)
	// SetJoinIndex withholds the vote until the log reaches the node's admission. 0 withholds nothing.
	SetJoinIndex(index uint64)
}

// Config holds the dependencies of a Service.
type Config struct {
	Logger   hclog.Logger
	Tasks    *task.Group
	Replica  *replica.Replica
	Raft     *localraft.Handle
	Identity *nodeid.Store
	TLS      *peertls.Store
	Seal     *seal.Keeper
	Votes    Votes
	Rand     io.Reader

	DataDir      string
	SegmentBytes int
	// ConfirmedPeers is the PeersChecksum that the operators gave with their unseal keys.
	ConfirmedPeers string
	// HasRetryJoin is true if the node can look for its cluster without an operator.
	HasRetryJoin bool
}

// Service repairs the data directory of one node.
type Service struct{ cfg Config }

// New returns a Service.
func New(cfg Config) *Service { return &Service{cfg: cfg} }

// OpenLog opens and repairs the log of a member. It returns nil if there is neither a log nor a
// snapshot: both were lost, or the node was admitted and has received nothing yet. The log of a
// bootstrapping node may be empty.
func (svc *Service) OpenLog() (*raftlog.Store, error) {
	dir := svc.cfg.DataDir
	_, recovering, err := svc.requestedMembers() // an invalid peers.json must change nothing
	if err != nil {
		return nil, err
	}
	votes, err := raftlog.OpenStable(dir)
	if recovering && errors.Is(err, raftlog.ErrDamaged) {
		svc.cfg.Logger.Warn("raft.db is damaged. Recreating it, "+
			"because a recovery with peers.json discards earlier votes", "error", err)
		if err = datadir.SetAside(dir, "raft.db"); err == nil {
			votes, err = raftlog.OpenStable(dir)
		}
	}
	if err != nil {
		return nil, err
	}
	store, err := svc.repairLog(votes, recovering)
	if store == nil {
		return nil, errors.Join(err, votes.Close())
	}
	return store, err
}

// repairLog sets damaged files aside, and opens the log after the latest readable snapshot.
func (svc *Service) repairLog(votes *raftlog.Stable, recovering bool) (*raftlog.Store, error) {
	if err := finishRewrite(svc.cfg.DataDir); err != nil {
		return nil, err
	}
	votes.SetSegmentSize(svc.cfg.SegmentBytes)
	votes.SetKey(svc.requiredDiskKey())
	votes.AcceptKey(svc.cfg.TLS.DiskKey())
	batches, err := batchesOfThisLog(svc.cfg.DataDir)
	if err == nil {
		err = snapshotstore.PutBack(svc.cfg.DataDir, batches)
	}
	if err != nil {
		return nil, err
	}
	snapshots, err := snapshotstore.Inspect(svc.cfg.DataDir, svc.requiredDiskKey(), svc.cfg.Logger)
	if err == nil {
		err = snapshots.DiscardInterrupted(votes)
	}
	if err != nil {
		return nil, err
	}
	latest := snapshots.Latest()
	found, err := svc.inspectLog(votes, latest.Index, batches)
	if err != nil {
		return nil, fmt.Errorf("inspecting the log: %w", err)
	}
	empty := found.Last+latest.Index == 0 && !svc.cfg.Identity.IsBootstrapping()
	damage := append(snapshots.Damage, found.Damage...)
	if recovering {
		err = svc.checkRecoverable(found, datadir.JoinInLine(damage...), empty)
	} else {
		err = svc.checkRepairable(votes, found, latest, datadir.JoinInLine(damage...), empty)
	}
	if err != nil {
		return nil, err
	}
	for _, err := range damage {
		svc.cfg.Logger.Error("the data directory is damaged. "+
			"Setting the unusable data aside and fetching it from the other nodes", "error", err)
	}
	if err := snapshots.SetDamagedAside(); err != nil || empty {
		return nil, err
	}
	store, err := svc.openInspectedLog(votes, found, snapshots)
	if err != nil {
		return nil, err
	}
	if !recovering {
		svc.cfg.Votes.SetMissingEntries(found.Missing)
	}
	return store, nil
}

// inspectLog inspects the log. If entries are missing, it first puts back intact files that an earlier start
// has set aside.
func (svc *Service) inspectLog(votes *raftlog.Stable, snapshot uint64, batches []string) (*raftlog.Recovery, error) {
	found, err := votes.Inspect(snapshot)
	if err != nil || found.Missing == (raftlog.Position{}) || len(batches) == 0 {
		return found, err
	}
	batch, err := found.PutBack(batches, snapshot)
	if err != nil || batch == "" {
		return found, err
	}
	svc.cfg.Logger.Info("the missing files are back, so the node uses the log that it had set aside", "folder", batch)
	return votes.Inspect(snapshot)
}

// lostDataAdvice names the remedies for data that no other node has.
const lostDataAdvice = "Put the damaged or missing files back, or restore a backup " +
	"(docs/backups.md, \"Restoring on a new cluster\")"

// checkRecoverable returns an error if a recovery has no data to begin with. By writing peers.json an
// operator accepts the loss of votes and entries.
func (svc *Service) checkRecoverable(found *raftlog.Recovery, damage error, empty bool) error {
	if empty && damage != nil {
		return svc.refuseRecovery(fmt.Errorf("%w. This node has no data to recover, so delete peers.json. "+
			"If no other node has the data: %s", damage, lostDataAdvice))
	}
	if empty {
		return svc.refuseRecovery(errNothingToRecover)
	}
	if found.Missing != (raftlog.Position{}) {
		svc.cfg.Logger.Warn("log entries are lost. Continuing without them, because peers.json requests a recovery",
			"last_entry", found.Last, "lost_until", found.Missing.Index)
	}
	return nil
}

// checkRepairable returns an error if this node has lost data that no other node can supply: its
// votes, or the only copy of some entries.
func (svc *Service) checkRepairable(
	votes *raftlog.Stable, found *raftlog.Recovery, latest raft.SnapshotMeta, damage error, empty bool,
) error {
	switch {
	case found.Missing != (raftlog.Position{}) && !svc.othersHaveLog(found, latest):
		err := fmt.Errorf("%w. No other node has the log entries from %d to %d. %s",
			damage, max(found.Last, latest.Index)+1, found.Missing.Index, lostDataAdvice)
		if empty { // a recovery would have nothing to begin with
			return err
		}
		return fmt.Errorf("%w. To continue without those entries, list this node in %s as the only member "+
			"(docs/cluster.md, \"Losing the majority\")", err, peersFile(svc.cfg.DataDir))
	case empty || svc.cfg.Identity.IsBootstrapping():
		return nil
	}
	return votes.CheckVotes()
}

// othersHaveLog reports whether another voter can supply lost entries. It uses the latest readable
// Raft configuration, or retry_join if there is none.
func (svc *Service) othersHaveLog(found *raftlog.Recovery, latest raft.SnapshotMeta) bool {
	c, inLog := found.Members(svc.requiredDiskKey())
	if !inLog {
		c = latest.Configuration
	}
	if len(c.Servers) == 0 {
		return svc.cfg.HasRetryJoin
	}
	return svc.hasOtherVoter(c)
}

func (svc *Service) hasOtherVoter(c raft.Configuration) bool {
	return slices.ContainsFunc(c.Servers, func(s raft.Server) bool {
		return s.Suffrage == raft.Voter && string(s.ID) != svc.cfg.Raft.ID()
	})
}

package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/internal/datadir"
	"github.com/tokengrove/grove/cluster/raftlog"
	"github.com/tokengrove/grove/cluster/snapshotstore"
	"github.com/tokengrove/grove/cluster/task"
)

// catchUpCheckInterval is how often a node that has set files aside checks whether it has caught up.
const catchUpCheckInterval = time.Second

// deleteSetAside deletes the files that the node has set aside, once the cluster has replaced them: the
// node has all entries that it had acknowledged, and all that the leader has committed.
func (n *Node) deleteSetAside(ctx context.Context) {
	dir := n.cfg.DataDir
	batches, err := datadir.Batches(dir)
	if err == nil && len(batches) > 0 {
		for !n.runner.votes.mayVote() || n.Barrier(ctx) != nil {
			if task.Sleep(ctx, catchUpCheckInterval); ctx.Err() != nil {
				return
			}
		}
		err = n.deleteReplaced(batches)
	}
	if err != nil {
		n.cfg.Logger.Warn("failed to delete the files that were set aside: the next start tries again", "error", err)
	}
}

// deleteReplaced deletes the batches of this cluster. It keeps those of a former one, and those of a
// superseded directory that may hold writes which the cluster lacks.
func (n *Node) deleteReplaced(batches []string) (err error) {
	dir, cluster, incarnation := n.cfg.DataDir, n.identity.clusterID(), n.identity.incarnation()
	for _, batch := range batches {
		of := storedIdentity(filepath.Join(dir, batch))
		keep := of.ClusterID != "" && of.ClusterID != cluster
		if !keep && of.ClusterID != "" && of.Incarnation != incarnation {
			if doubt := n.checkLogContains(filepath.Join(dir, batch)); doubt != nil {
				n.cfg.Logger.Warn("the superseded data may have writes that the cluster lacks", "reason", doubt)
				keep = true
			}
		}
		if keep {
			err = errors.Join(err, keepBatch(n.cfg, batch))
			continue
		}
		n.cfg.Logger.Info("this node has caught up, and deletes the files that it had set aside",
			"folder", filepath.Join(dir, batch))
		err = errors.Join(err, datadir.DeleteBatch(dir, batch))
	}
	return err
}

// checkLogContains returns an error unless this node has applied all writes of the data in a folder. The
// last command proves that. Its index and term are not enough, because two histories can use the same term.
func (n *Node) checkLogContains(folder string) error {
	key := n.peers.tls.DiskKey()
	theirs, last, err := raftlog.LastCommand(folder, key)
	if err != nil {
		return err
	}
	snapshots, err := snapshotstore.Inspect(folder, key, n.cfg.Logger)
	if err == nil {
		err = errors.Join(snapshots.Damage...)
	}
	var ours raft.Log
	switch {
	case err != nil:
		return err
	case theirs == nil || snapshots.Latest().Index > last:
		return errors.New("its last write is in a snapshot, which cannot be compared")
	case theirs.Index > n.replica.Applied():
		return fmt.Errorf("the cluster's log ends before its entry %d", theirs.Index)
	case n.raft.Store().GetLog(theirs.Index, &ours) != nil:
		return fmt.Errorf("this node has entry %d only in a snapshot, which cannot be compared", theirs.Index)
	case ours.Term != theirs.Term || !bytes.Equal(ours.Data, theirs.Data):
		return fmt.Errorf("its entry %d differs from the cluster's", theirs.Index)
	}
	return nil
}

// batchesOfThisLog returns the batches that this incarnation has set aside, with its present encryption.
func batchesOfThisLog(dir string) ([]string, error) {
	batches, err := datadir.Batches(dir)
	own := storedIdentity(dir)
	return slices.DeleteFunc(batches, func(batch string) bool {
		of := storedIdentity(filepath.Join(dir, batch))
		return of.ClusterID != own.ClusterID || of.Incarnation != own.Incarnation ||
			of.DiskKeyID != own.DiskKeyID || of.Encrypted != own.Encrypted
	}), err
}

// keepSetAside prevents the deletion of all files that are set aside now.
func keepSetAside(cfg *Config) error {
	batches, err := datadir.Batches(cfg.DataDir)
	for _, batch := range batches {
		err = errors.Join(err, keepBatch(cfg, batch))
	}
	return err
}

func keepBatch(cfg *Config, batch string) error {
	kept, err := datadir.Keep(cfg.DataDir, batch)
	if err == nil {
		cfg.Logger.Warn("no other node has replaced the files that were set aside, so they stay until you delete them",
			"folder", kept)
	}
	return err
}

// finishSuperseded sets all data aside after datadir.MarkSuperseded. The log must be closed.
func finishSuperseded(cfg *Config) (marked bool, err error) {
	marked, err = datadir.FinishSuperseded(cfg.DataDir)
	if marked && err == nil {
		cfg.Logger.Warn("set the data of this superseded directory aside until the node has caught up",
			"directory", cfg.DataDir)
	}
	return marked, err
}

// SetDataAside moves the data of a stopped node into a folder of its data directory, and returns that folder.
// The node then starts anew. The directory itself stays, because it may be a mount point.
func SetDataAside(dir string) (kept string, err error) {
	err = withStoppedNode(dir, func(path string) error {
		kept, err = datadir.KeepAll(path)
		return err
	})
	return filepath.Join(dir, filepath.Base(filepath.Dir(kept)), filepath.Base(kept)), err
}

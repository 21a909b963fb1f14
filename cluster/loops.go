package cluster

import (
	"context"

	"github.com/hashicorp/raft"
)

// startBasicLoops starts the loops that run even before the node is in a cluster.
func (w *wiring) startBasicLoops() {
	ctx := w.tasks.Context()
	w.tasks.Go(func() { w.peers.Port.Serve(w.serveConnection) })
	w.proposer.Start()
	w.tasks.Go(w.forwarder.Run)
	w.tasks.Go(func() { w.node.pauses.Run(ctx) }) // a node must notice a pause before its init, too
	w.tasks.Go(func() { w.sealMigration.MonitorService(ctx) })
	w.tasks.Go(w.stopWhenDataDirIsLost)
}

// startRaftLoops starts the loops that run on every member, once Raft is running. The caller holds
// the identity lock.
func (w *wiring) startRaftLoops(r *raft.Raft, notify <-chan bool) {
	ctx := w.tasks.Context()
	w.leaderLoop.Start(r, notify)
	w.tasks.Go(func() { w.runner.StopWhenBroken(r) })
	w.tasks.Go(func() { w.runner.LimitLogSize(r, w.raft.Store()) })
	w.tasks.Go(w.clocks.Run)
	w.tasks.Go(func() { w.peers.RefreshNames(ctx) })
	w.tasks.Go(w.stamper.Run)
	w.tasks.Go(w.stamper.Scan)
	campaign := w.runner.Transport().Campaign
	w.tasks.Go(func() { w.leaderDeath.Run(ctx, campaign) })
	w.tasks.Go(func() { w.member.KeepInTouch(ctx) })
	w.tasks.Go(w.reads.KeepFresh)
	w.tasks.Go(func() { w.replaced.Run(ctx) })
	w.tasks.Go(func() { w.deleteSetAside(ctx) })
	w.tasks.Go(w.runner.VerifyClusterID)
	w.tasks.Go(func() { w.foreign.Run(ctx) })
	w.tasks.Go(w.caRotation.Follow)
	w.tasks.Go(w.keys.Data.MonitorSealKey)
	w.tasks.Go(w.health.Run)
	w.keys.StartSealLoops()
	w.tasks.Go(func() { w.uses.Run(ctx) })
	w.tasks.Go(func() { w.usage.Run(ctx) })
	w.tasks.Go(func() { w.node.precheck.ReportQuotaRefusals(ctx) })
	w.tasks.Go(func() { w.backup.WatchFolders(ctx) })
	w.tasks.Go(func() { w.archiver.WatchClaims(ctx) })
	w.tasks.Go(func() { w.archiver.KeepCopy(ctx) })
	w.tasks.Go(func() { w.archiver.LogAfterUnloggedTokens(ctx) })
	if !w.cfg.Tune.NoGossip {
		w.peers.Gossip.Start(w.identity.CurrentLocked().ClusterID)
	}
}

// startLeaderLoops starts the loops that run on the leader. ctx ends with the leadership.
func (w *wiring) startLeaderLoops(ctx context.Context, r *raft.Raft) {
	w.tasks.Go(func() { w.expirer.Run(ctx) })
	w.tasks.Go(func() { w.checker.Run(ctx) })
	w.tasks.Go(func() { w.members.Monitor(ctx, r, w.caRotation.Advance) })
	w.tasks.Go(func() { w.members.RaiseClusterVersion(ctx, r) })
	w.tasks.Go(func() { w.backup.RunSchedules(ctx) })
	w.tasks.Go(func() { w.archiver.Lead(ctx) })
	w.tasks.Go(func() { w.archiver.NoteLostFollowers(ctx, r) })
	w.tasks.Go(func() { w.keys.Data.RotateWhenDue(ctx) })
	w.tasks.Go(func() { w.keys.Seal.PublishWrappedKey(ctx) })
	w.tasks.Go(func() { w.uses.WriteBatches(ctx) })
	if w.cfg.LeaderTask != nil {
		w.tasks.Go(func() { w.archiver.WhileServing(ctx, func(ctx context.Context) { w.cfg.LeaderTask(ctx, w.node) }) })
	}
}

// stopWhenDataDirIsLost stops the node when the path of the data directory no longer leads to the
// directory that the node has locked.
func (w *wiring) stopWhenDataDirIsLost() {
	select {
	case <-w.cfg.Lock.Lost():
		w.cfg.Logger.Error("the data directory has changed since the start: stopping node", "error", w.cfg.Lock.Err())
		w.replica.StopQuietly(w.cfg.Lock.Err())
	case <-w.tasks.Done():
	}
}

// deleteSetAside deletes the files that a repair has set aside, once the node has caught up.
func (w *wiring) deleteSetAside(ctx context.Context) {
	caughtUp := func() bool { return w.guards.MayVote() && w.node.Barrier(ctx) == nil }
	w.repair.DeleteSetAside(ctx, caughtUp)
}

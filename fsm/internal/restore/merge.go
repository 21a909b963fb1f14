package restore

import (
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/token"
)

// Merge turns m, an earlier state, into the next state of the cluster whose present state is now. It only
// reads now. DescribeRestore completes the report.
func Merge(m, now *core.Machine, way core.Way) RestoreReport {
	if way.Promotion {
		return mergeAreas(m, now, way, nil)
	}
	keepRenewals(m, now, m.Meta.At)
	fork, isRelated := now.ForkWith(m)
	way.KeepsEnded = !way.Revive && now.Meta.Supports(core.EndedCredentialsVersion) && isRelated
	if way.KeepsEnded {
		return mergeKeepingEnds(m, now, fork, way)
	}
	return mergeAreas(m, now, way, keepPasswords(m, now, false))
}

// mergeAreas is the step with which snapshots, moments and promotions all end. kept begins the report.
func mergeAreas(m, now *core.Machine, way core.Way, kept core.RestoreChanges) RestoreReport {
	mg := &core.RestoreMerge{
		Way: way, Restored: m, PresentEpoch: now.Epoch(), SameCluster: !way.Promotion && OriginMismatch(m, now) == "",
		Snapshot: m.Meta, SnapshotVersion: m.StateVersion(), SnapshotHasKeys: len(m.Keyring().Keys) > 0, Kept: kept,
		Inherits: core.Inherits(m, now, way),
	}
	at, aged := max(m.Meta.At, now.Meta.At), Aging(m, now, now.Meta.At)
	if way.RealNow != 0 {
		at, aged = m.Calendar().Resume(m.Meta.At, way.RealNow), 0
	}
	for _, hook := range m.Hooks.Restoring {
		hook(m)
	}
	m.Meta.Index, m.Meta.At, m.Meta.Version = now.Meta.Index, at, now.Meta.Version
	m.Meta.Cluster.ClusterID, m.Meta.Cluster.ClusterName = now.Meta.Cluster.ClusterID, now.Meta.Cluster.ClusterName
	present := map[core.Side]*core.Machine{core.Site: now, core.Data: now}
	if way.Promotion {
		present[core.Data] = now.Registry.NewMachine()
	}
	mg.Present = present[core.Data]
	mg.ClearReturnedNamespaces()
	for _, a := range m.Areas.All {
		if merger, ok := a.(core.Merger); ok {
			mg.Present = present[a.BelongsTo()]
			merger.Merge(mg)
		}
	}
	mg.Present = present[core.Data]
	mg.KeepNamespaces()
	m.RecountUsage()
	return RestoreReport{
		Cluster: mg.Snapshot.Cluster.ClusterID, Index: mg.Snapshot.Index, At: mg.Snapshot.At,
		StoreEpoch: m.Restores.Last.StoreEpoch, Effects: &RestoreEffects{Changes: mg.Kept},
		Aged: aged, KeepsEnded: way.KeepsEnded, Copy: m.Restores.Last.Copy,
	}
}

// Aging returns RestoreReport.Aged for a restore of m into the state now, at the cluster time at.
func Aging(m, now *core.Machine, at token.Instant) time.Duration {
	own, offset := m.Calendar(), now.Calendar().Offset()
	return max(0, min(offset-own.Offset(), at.Sub(own.Resume(m.Meta.At, at.Add(-offset)))))
}

// OriginMismatch returns the reason why the snapshot does not come from the cluster with the
// state now, "" if it does.
func OriginMismatch(snapshot, now *core.Machine) string {
	switch {
	case !snapshot.Initialized():
		return "it is of a cluster that was never initialized"
	case snapshot.Meta.Cluster.ClusterID != now.Meta.Cluster.ClusterID:
		return "it is of cluster " + snapshot.Meta.Cluster.ClusterID + ", this is cluster " + now.Meta.Cluster.ClusterID
	case snapshot.Meta.Cluster.Salt != now.Meta.Cluster.Salt:
		return "its token hashes were made with another salt: since it was taken, " +
			"a snapshot of another cluster was restored here"
	}
	return ""
}

package cluster_test

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/cluster/archive"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/snapshot"
	"github.com/tokengrove/grove/test/harness"
)

// archivedCluster is a cluster with an archive in a folder.
type archivedCluster struct {
	*harness.Cluster
	t        *testing.T
	location fsm.ArchiveLocation
}

func startArchived(t *testing.T, o harness.Options) *archivedCluster {
	t.Helper()
	c := &archivedCluster{Cluster: startWith(t, o), t: t}
	c.archiveTo(fsm.ArchiveLocation{PathPrefix: filepath.Join(t.TempDir(), "archive")})
	return c
}

// archiveTo enables or moves the archive.
func (c *archivedCluster) archiveTo(location fsm.ArchiveLocation) {
	c.t.Helper()
	c.location = location
	enableArchive(c.t, c.Any(), location)
	c.flush()
}

func enableArchive(t *testing.T, n *harness.Node, location fsm.ArchiveLocation) {
	t.Helper()
	put := &fsm.PutArchive{Config: fsm.ArchiveConfig{Location: location, Retention: time.Hour, BaseInterval: time.Hour}}
	harness.Await(t, "the archive", func() bool {
		var err error
		put.Setup, err = n.PrepareArchive(ctx, fsm.ArchiveAccess{Location: location}, false)
		return err == nil
	})
	n.View(func(m *fsm.Machine) { put.Config.Revision = m.Maintenance().Archive().Revision })
	apply(t, n, put)
}

// prepareArchive returns only the error of PrepareArchive.
func prepareArchive(n *harness.Node, access fsm.ArchiveAccess, takeOver bool) error {
	_, err := n.PrepareArchive(ctx, access, takeOver)
	return err
}

func (c *archivedCluster) flush() {
	c.t.Helper()
	if err := c.Any().FlushArchive(ctx); err != nil {
		c.t.Fatal(err)
	}
}

// interruptStore puts a file in the place of the folder, until the result is called.
func (c *archivedCluster) interruptStore() (resume func()) { return c.interrupt(c.location.PathPrefix) }

func (c *archivedCluster) interrupt(dir string) (resume func()) {
	must := func(errs ...error) {
		if err := errors.Join(errs...); err != nil {
			c.t.Fatal(err)
		}
	}
	away := dir + ".away"
	must(os.WriteFile(away, nil, 0o600), exchangeNames(dir, away))
	return func() { must(exchangeNames(dir, away), os.Remove(away)) }
}

// clusterState is the hash of a replica at an index.
type clusterState struct {
	index uint64
	hash  [32]byte
}

func stateOf(t *testing.T, f *fsm.Frozen) clusterState {
	t.Helper()
	hash, err := snapshot.Digest(f)
	if err != nil {
		t.Fatal(err)
	}
	return clusterState{f.Index(), hash}
}

// write adds a log entry, and returns the leader's state after it.
func (c *archivedCluster) write() clusterState {
	c.t.Helper()
	leader := c.Leader()
	apply(c.t, leader, &fsm.Tick{})
	f, err := leader.Freeze()
	if err != nil {
		c.t.Fatal(err)
	}
	return stateOf(c.t, f)
}

func (c *archivedCluster) replay(timeline uint32, index uint64) (clusterState, error) {
	a, err := c.Any().OpenArchive(ctx, fsm.ArchiveAccess{})
	if err != nil {
		return clusterState{}, err
	}
	defer a.Close()
	cursor, err := a.Replay(ctx, archive.Target{Timeline: timeline, Index: index})
	if err != nil {
		return clusterState{}, err
	}
	return stateOf(c.t, cursor.Machine().Freeze()), nil
}

func (c *archivedCluster) wantRestorable(timeline uint32, states ...clusterState) {
	c.t.Helper()
	for _, want := range states {
		if got, err := c.replay(timeline, want.index); err != nil || got != want {
			c.t.Errorf("timeline %d: got %v, %v, want the state %v", timeline, got, err, want)
		}
	}
}

func (c *archivedCluster) timelines() []fsm.ArchiveTimeline {
	c.t.Helper()
	timelines, err := c.Any().ArchiveTimelines(ctx, fsm.ArchiveAccess{})
	if err != nil {
		c.t.Fatal(err)
	}
	return timelines
}

func TestTheArchiveContinuesThroughAFailoverDuringAnOutage(t *testing.T) {
	t.Parallel()
	c := startArchived(t, harness.Options{Nodes: 3})
	create(c.Cluster, c.Any(), 0)
	states := []clusterState{c.write()}
	c.flush()
	resume := c.interruptStore()
	create(c.Cluster, c.Any(), 0)
	states = append(states, c.write())
	checkError(t, c.Any().FlushArchive(ctx), "lacks the end of the log")
	if st, err := c.Any().ArchiveStatus(ctx); err != nil || st.Error == "" || st.Lag == 0 || st.LagEntries == 0 {
		t.Errorf("got %+v, %v, want an error and a lag", st, err)
	}
	c.Leader().Kill()
	states = append(states, c.write())
	if err := c.Leader().CheckServing(ctx); err != nil {
		t.Errorf("a cluster without a standby depends on the store: %v", err)
	}
	resume()
	c.flush()
	c.wantRestorable(1, states...)
	if got := c.timelines(); len(got) != 1 || len(got[0].Spans) != 1 {
		t.Errorf("got %+v, want one span", got)
	}
}

func TestMomentsBetweenSealKeyRotationsInAnOutageDecrypt(t *testing.T) {
	t.Parallel()
	c := startArchived(t, harness.Options{Nodes: 1})
	resume := c.interruptStore()
	var moments []clusterState
	for range 3 {
		if err := c.Any().RotateSealKey(ctx, false); err != nil {
			t.Fatal(err)
		}
		moments = append(moments, c.write())
	}
	resume()
	for _, m := range moments {
		run, err := c.Any().Drill(ctx, fsm.DrillRequest{Point: fsm.RestorePoint{Index: m.index}})
		if err != nil || run.Error != "" {
			t.Errorf("the drill of index %d got %v, %q, want no error", m.index, err, run.Error)
		}
	}
}

func TestAnOutageThatOutlastsTheLogLeavesAGap(t *testing.T) {
	t.Parallel()
	c := startArchived(t, harness.Options{Nodes: 1, Tune: cluster.Tuning{TrailingLogs: 2}})
	before := c.write()
	c.flush()
	resume := c.interruptStore()
	lost := c.write()
	for range 5 {
		c.write()
	}
	if err := c.Leader().TakeSnapshot(); err != nil {
		t.Fatal(err)
	}
	c.Nodes[0].Kill() // an open segment still yields its deleted entries
	restartAlone(t, c.Nodes[0])
	resume()
	c.flush()
	after := c.write()
	c.flush()
	c.wantRestorable(1, before, after)
	if _, err := c.replay(1, lost.index); !errors.Is(err, archive.ErrNoMoment) {
		t.Errorf("got %v, want a gap", err)
	}
	if st := c.Leader().LocalArchiveStatus(); st.LastGap == 0 || st.Error != "" {
		t.Errorf("got %+v, want a gap and no error", st)
	}
}

func TestARestoreBeginsATimelineAndKeepsTheOldOne(t *testing.T) {
	t.Parallel()
	c := startArchived(t, harness.Options{Nodes: 1})
	file := saveSnapshot(t, c.Any())
	create(c.Cluster, c.Any(), 0)
	before := c.write()
	if _, err := c.Any().RestoreSnapshot(ctx, bytes.NewReader(file), false); err != nil {
		t.Fatal(err)
	}
	after := c.write()
	c.flush()
	c.wantRestorable(1, before)
	c.wantRestorable(2, after)
	c.wantRestorable(0, before, after) // the restored state has the index of before, too
	got := c.timelines()
	if len(got) != 2 || len(got[1].Spans) != 1 || got[1].Spans[0].From.Index != got[0].Spans[0].To.Index {
		t.Errorf("got %+v, want a second timeline that begins where the first one ends", got)
	}
}

func TestAnOutageDuringARestoreLosesNoMomentUnnoticed(t *testing.T) {
	t.Parallel()
	c := startArchived(t, harness.Options{Nodes: 1})
	restoreInOutage := func() (after clusterState, at token.Instant, resume func()) {
		file := saveSnapshot(t, c.Any())
		c.flush()
		resume = c.interrupt(filepath.Join(c.location.PathPrefix, "base"))
		if _, err := c.Any().RestoreSnapshot(ctx, bytes.NewReader(file), false); err != nil {
			t.Fatal(err)
		}
		after, at = c.write(), token.InstantOf(time.Now())
		c.write()
		return after, at, resume
	}
	after, _, resume := restoreInOutage()
	checkError(t, c.Any().FlushArchive(ctx), "lacks the end of the log")
	resume()
	c.flush()
	c.wantRestorable(2, after)

	_, lost, resume := restoreInOutage()
	c.Nodes[0].Kill() // and with it the restored state
	restartAlone(t, c.Nodes[0])
	c.write()
	resume()
	c.flush()
	if st := c.Leader().LocalArchiveStatus(); st.LastGap < lost {
		t.Errorf("got %+v, want a gap", st)
	}
	if run, err := c.Any().Drill(ctx, fsm.DrillRequest{Point: fsm.RestorePoint{At: lost}}); err == nil && !strings.Contains(run.Error, "gap") {
		t.Errorf("the drill of a moment in the gap got %+v, want a refusal", run)
	}
}

func TestAnIdleClusterWritesNothing(t *testing.T) {
	t.Parallel()
	c := startArchived(t, harness.Options{Nodes: 1})
	objects := func() []string {
		files, _ := filepath.Glob(filepath.Join(c.location.PathPrefix, "log/*/0*"))
		return files
	}
	index := c.Leader().Status().Applied
	c.flush() // a new leader adds entries of its own
	before := objects()
	for range 3 {
		c.flush()
	}
	if after := objects(); c.Leader().Status().Applied == index && len(after) != len(before) {
		t.Errorf("got the objects %q, want %q", after, before)
	}
}

func TestAnEntryFollowsTheUnloggedTokensOfALostFollower(t *testing.T) {
	t.Parallel()
	// A comparison of the replicas would add an entry too.
	c := startArchived(t, harness.Options{Nodes: 3, Tune: cluster.Tuning{CheckInterval: time.Hour}})
	leader := c.Leader()
	before := leader.Status().Applied
	c.Followers()[0].Kill()
	harness.Await(t, "a further entry", func() bool { return leader.Status().Applied > before })
}

func TestTheLeaderSavesBasesAndPrunes(t *testing.T) {
	t.Parallel()
	c := startArchived(t, harness.Options{Nodes: 1})
	first := c.timelines()[0].Spans[0].From
	c.Leader().Shift(2 * time.Hour)
	kept := c.write()
	c.flush()
	harness.Await(t, "a second base", func() bool {
		files, _ := filepath.Glob(filepath.Join(c.location.PathPrefix, "base/0*"))
		return len(files) == 2
	})
	apply(t, c.Any(), &fsm.PutArchive{Config: fsm.ArchiveConfig{
		Revision: 1, Location: c.location, Retention: time.Second, BaseInterval: time.Hour,
	}})
	c.Leader().Shift(2*time.Hour + time.Minute)
	harness.Await(t, "pruning", func() bool {
		c.flush()
		got, err := c.Any().ArchiveTimelines(ctx, fsm.ArchiveAccess{})
		return err == nil && len(got) == 1 && got[0].Spans[0].From.Index > first.Index
	})
	c.wantRestorable(1, kept)
}

// returnToOlderDisk starts the only node from a copy of its disk that lacks the archived writes of change.
func (c *archivedCluster) returnToOlderDisk(change, beforeStart func()) *harness.Node {
	c.t.Helper()
	n, image := c.Nodes[0], c.t.TempDir()
	n.Kill()
	if err := n.Image(image); err != nil {
		c.t.Fatal(err)
	}
	restartAlone(c.t, n)
	change()
	c.flush()
	beforeStart()
	n.Crash(image)
	return n
}

func awaitRefusal(t *testing.T, n *harness.Node, text string) {
	t.Helper()
	harness.Await(t, "the refusal "+text, func() bool {
		err := n.CheckServing(ctx)
		return err != nil && strings.Contains(err.Error(), text)
	})
}

func TestAClusterFromAnOlderDiskDoesNotContinueTheArchive(t *testing.T) {
	t.Parallel()
	c := startArchived(t, harness.Options{Nodes: 1})
	var lost clusterState
	var resume func()
	n := c.returnToOlderDisk(func() { lost = c.write() }, func() { resume = c.interruptStore() })
	for c.write().index <= lost.index+2 {
	}
	wantServing(t, n)
	o := newOperator(c.Cluster, n)
	resume()
	awaitRefusal(t, n, "writes that its cluster has lost")
	o.wantFinding("writes that its cluster has lost", "follow its instructions", n)
	o.wantFinding("archive enable -take-over", "another remedy", n)
	checkError(t, n.FlushArchive(ctx), "writes of this cluster that its log lacks")
	resume = c.interruptStore()
	changeArchive(t, n, func(c *fsm.ArchiveConfig) { c.Retention *= 2 })
	checkError(t, n.CheckServing(ctx), "writes that its cluster has lost")
	resume()

	access := fsm.ArchiveAccess{Location: c.location}
	checkError(t, prepareArchive(n, access, false), "take_over")
	if err := prepareArchive(n, access, true); err != nil {
		t.Fatal(err)
	}
	c.flush()
	after := c.write()
	c.flush()
	harness.Await(t, "service", func() bool { return n.CheckServing(ctx) == nil })
	c.wantRestorable(1, lost)
	c.wantRestorable(2, after)
	o.awaitPassed("nodes", "archive")
}

func TestAClusterFromAnOlderDiskIsPromotedWithTheStateOfTheArchive(t *testing.T) {
	t.Parallel()
	c := startArchived(t, harness.Options{Nodes: 1})
	var kept token.Hash
	n := c.returnToOlderDisk(func() { kept = create(c.Cluster, c.Leader(), 0) }, func() {})
	c.write()
	prepareClaim(t, n, "other")()
	harness.Await(t, "the standby", func() bool { return n.LocalArchiveStatus().Primary != "" })
	if p, err := n.PromoteStandby(ctx, fsm.PromotionRequest{}); err != nil || p.Resumed || !hasToken(n, kept) {
		t.Errorf("got %+v, %v, want the state of the archive", p, err)
	}
}

// startStandby starts a cluster that follows c. duties counts its running leader tasks.
func (c *archivedCluster) startStandby(duties *atomic.Int32) *harness.Node {
	c.t.Helper()
	n := c.follow(startWith(c.t, harness.Options{Nodes: 1, Duty: countDuty(duties)}).Leader())
	initUnsealKeys(c.t, n)
	return n
}

// follow makes the cluster of a node a standby of c, with new unseal keys of c.
func (c *archivedCluster) follow(n *harness.Node) *harness.Node {
	c.t.Helper()
	keys := initUnsealKeys(c.t, c.Any())
	c.flush()
	access := fsm.ArchiveAccess{Location: c.location}
	if prepareArchive(n, access, false) == nil {
		c.t.Error("a second cluster may write to the archive")
	}
	access.UnsealKeys = keys
	for _, takeOver := range []bool{false, true} {
		checkError(c.t, prepareArchive(n, access, takeOver), "another cluster writes", "standby follow")
	}
	config := fsm.ArchiveConfig{Location: c.location, Retention: time.Hour, BaseInterval: time.Hour, Role: fsm.RoleStandby}
	harness.Await(c.t, "the keyring", func() bool {
		var err error
		config.SealKeys, err = n.UnlockArchive(ctx, access)
		return err == nil
	})
	changeArchive(c.t, n, func(c *fsm.ArchiveConfig) { *c = config })
	return n
}

func countDuty(running *atomic.Int32) func(context.Context, *cluster.Node) {
	return func(ctx context.Context, _ *cluster.Node) {
		running.Add(1)
		<-ctx.Done()
		running.Add(-1)
	}
}

func TestAPromotionMovesTheLeaderTasksAndStopsTheRunningPrimary(t *testing.T) {
	t.Parallel()
	var primaryDuties, standbyDuties atomic.Int32
	c := startArchived(t, harness.Options{Nodes: 1, Duty: countDuty(&primaryDuties)})
	standby, old := c.startStandby(&standbyDuties), c.Leader()
	kept := create(c.Cluster, old, 0)
	report, err := old.CheckReplicas(ctx)
	if err != nil {
		t.Fatal(err)
	}
	c.flush()
	harness.Await(t, "an equal hash and no task", func() bool {
		return standby.LocalArchiveStatus().Verified == report.Index && standbyDuties.Load() == 0
	})
	p, err := standby.PromoteStandby(ctx, fsm.PromotionRequest{})
	if err != nil || p.Complete || p.Missing < 3*time.Second || !hasToken(standby, kept) {
		t.Fatalf("got %+v, %v, want the primary's token, and a span that includes the wait for the primary", p, err)
	}
	old.FlushArchive(ctx) // one idle step, which fails unless an earlier one has found the claim
	checkError(t, old.CheckServing(ctx), "was replaced")
	harness.Await(t, "the tasks to move", func() bool { return primaryDuties.Load() == 0 && standbyDuties.Load() == 1 })
	shareKeys(t, standby, old)
	harness.Await(t, "the old primary to follow", func() bool { return old.LocalArchiveStatus().Last.Timeline == 2 })
	if r, err := old.Propose(ctx, newToken(c.Cluster, 0)); err == nil && r.Code != fsm.Unavailable {
		t.Errorf("the replaced primary has answered a write with %+v", r)
	}
}

func TestAPromotionAfterAnotherClaimIsNotComplete(t *testing.T) {
	t.Parallel()
	c := startArchived(t, harness.Options{Nodes: 1})
	standby, old := c.startStandby(new(atomic.Int32)), c.Leader()
	changeArchive(t, old, func(c *fsm.ArchiveConfig) { c.Role = fsm.RoleDemoting })
	harness.Await(t, "the demotion", func() bool { return standby.LocalArchiveStatus().Demoted })
	// A third cluster is promoted, and is lost before it has saved a base.
	prepareClaim(t, old, "third")()
	harness.Await(t, "the status to show it", func() bool { return !standby.LocalArchiveStatus().Demoted })
	if p, err := standby.PromoteStandby(ctx, fsm.PromotionRequest{}); err != nil || p.Complete {
		t.Errorf("got %+v, %v, want a promotion that may lack writes", p, err)
	}
}

func TestAPrimaryWithStopAfterNeedsTheArchive(t *testing.T) {
	t.Parallel()
	c := startArchived(t, harness.Options{Nodes: 1})
	n := c.Leader()
	o := newOperator(c.Cluster, n)
	apply(t, n, &fsm.PutArchive{Config: fsm.ArchiveConfig{
		Revision: 1, Location: c.location, Retention: time.Hour, BaseInterval: time.Hour,
		HasStandby: true, StopAfter: fsm.MinArchiveStopAfter,
	}})
	harness.Await(t, "a look at the archive", func() bool { return n.CheckServing(ctx) == nil })
	resume := c.interruptStore()
	harness.Await(t, "a refusal", func() bool { return n.CheckServing(ctx) != nil })
	awaitUnhealthy(t, n, fsm.CauseArchive)
	o.wantFinding("cannot serve (archive)", "Restore the node's access to the archive", n)
	resume()
	o.awaitPassed("nodes", "archive")
	harness.Await(t, "service", func() bool { return n.CheckServing(ctx) == nil })
}

func TestOnlyForcePromotesWithoutTheArchive(t *testing.T) {
	t.Parallel()
	c := startArchived(t, harness.Options{Nodes: 1})
	old, standby := c.Leader(), c.startStandby(new(atomic.Int32))
	changeArchive(t, old, func(c *fsm.ArchiveConfig) { c.HasStandby = true })
	kept, end := create(c.Cluster, c.Any(), 0), c.write()
	c.flush()
	harness.Await(t, "the standby", func() bool { return standby.LocalArchiveStatus().Last.Index >= end.index })
	resume := c.interruptStore()
	_, err := standby.PromoteStandby(ctx, fsm.PromotionRequest{})
	checkError(t, err, "not promoted", "With force")
	p, err := standby.PromoteStandby(ctx, fsm.PromotionRequest{Force: true})
	if err != nil || !strings.Contains(strings.Join(p.Warnings, ""), "NOT STOPPED") || !hasToken(standby, kept) {
		t.Fatalf("got %+v, %v, want the primary's token and a warning", p, err)
	}
	wantServing(t, standby)

	resume()
	if err := standby.FlushArchive(ctx); err != nil {
		t.Fatalf("the promoted cluster does not continue the archive: %v", err)
	}
	wantReplaced(t, old)
	wantServing(t, standby)
	rejoin(t, standby, old)
	harness.Await(t, "the old primary to follow", func() bool {
		st := old.LocalArchiveStatus()
		return st.Last.Timeline == 2 && st.Error == ""
	})
}

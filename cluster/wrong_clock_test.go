package cluster_test

import (
	"bytes"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/test/harness"
)

// awaitTime waits until each running node has a cluster time and a real time that are ahead of the true
// time by the given durations.
func awaitTime(c *harness.Cluster, clusterTime, realTime time.Duration) {
	c.T.Helper()
	harness.Await(c.T, fmt.Sprintf("cluster time is %v ahead, and real time %v", clusterTime, realTime), func() bool {
		for _, n := range c.Nodes {
			if n.Up() && (n.Barrier(ctx) != nil || (time.Until(n.Now())-clusterTime).Abs() > 2*time.Minute ||
				(time.Until(n.Calendar().Time(token.InstantOf(n.Now())))-realTime).Abs() > 2*time.Minute) {
				return false
			}
		}
		return true
	})
}

// awaitLoggedOffset waits until the calendar in the log has an offset.
func awaitLoggedOffset(c *harness.Cluster, want time.Duration) {
	c.T.Helper()
	harness.Await(c.T, fmt.Sprintf("the log has an offset of %v", want), func() (ok bool) {
		c.Leader().View(func(m *fsm.Machine) { ok = (m.Calendar().Offset() - want).Abs() < 2*time.Minute })
		return ok
	})
}

func shiftAll(c *harness.Cluster, d time.Duration) {
	for _, n := range c.Nodes {
		n.Shift(d)
	}
}

// restartAll cuts the power, and starts all nodes with the same shift of their clocks.
func restartAll(c *harness.Cluster, d time.Duration) {
	for _, n := range c.Nodes {
		n.Kill()
	}
	shiftAll(c, d)
	for _, n := range c.Nodes {
		n.Start()
	}
}

// wantAlive looks a token up on each running node, at that node's time.
func wantAlive(c *harness.Cluster, h token.Hash, want bool) {
	c.T.Helper()
	for _, n := range c.Nodes {
		if !n.Up() {
			continue
		}
		harness.Await(c.T, "a barrier", func() bool { return n.Barrier(ctx) == nil })
		n.View(func(m *fsm.Machine) {
			if _, got := m.Lookup(h, token.InstantOf(n.Now())); got != want {
				c.T.Errorf("the token is alive on %s: %v, want %v", n.Name, got, want)
			}
		})
	}
}

// wantExpiry checks that the leader removes a new token of one second.
func wantExpiry(c *harness.Cluster) {
	c.T.Helper()
	short := newToken(c, 0)
	short.Token.TTL = time.Second
	c.Leader().View(func(m *fsm.Machine) { short.Caller.Epoch = m.Epoch() })
	apply(c.T, c.Leader(), short)
	harness.Await(c.T, "a token of one second has ended", func() (ended bool) {
		c.Leader().View(func(m *fsm.Machine) { ended = !m.Tokens().IsAlive(short.Token.Hash, 0) })
		return ended
	})
}

func TestOneWrongClockEndsNoToken(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{2, 3} {
		t.Run(fmt.Sprint(nodes, " voters"), func(t *testing.T) {
			t.Parallel()
			c := startSteady(t, nodes)
			h, leader, follower := create(c, c.Leader(), 0), c.Leader(), c.Followers()[0]
			for _, off := range []*harness.Node{leader, follower} {
				for direction, by := range map[string]time.Duration{"ahead": 10 * time.Hour, "behind": -30 * time.Minute} {
					off.Shift(by)
					create(c, off, 0)
					harness.Await(t, "all nodes name the clock", func() bool {
						return namesClock(leader, off, direction) && namesClock(follower, off, direction)
					})
					awaitTime(c, 0, 0)
					wantAlive(c, h, true)
				}
				wantExpiry(c)
				off.Shift(0)
				harness.Await(t, "the warning ends", func() bool {
					return leader.Status().ClockWarning == "" && follower.Status().ClockWarning == ""
				})
			}
		})
	}
}

func namesClock(n, wrong *harness.Node, direction string) bool {
	warning := n.Status().ClockWarning
	return strings.Contains(warning, "node "+wrong.Name+" ") && strings.Contains(warning, direction)
}

func TestTimeRunsAfterFastClocksAreCorrected(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes, " voters"), func(t *testing.T) {
			t.Parallel()
			c := start(t, nodes)
			ended := create(c, c.Leader(), 0)
			shiftAll(c, 50*time.Minute)
			awaitTime(c, 50*time.Minute, 50*time.Minute)
			shiftAll(c, 0)
			awaitTime(c, 50*time.Minute, 0)
			awaitLoggedOffset(c, 50*time.Minute)
			wantExpiry(c)
			kept := create(c, c.Leader(), 0)

			restartAll(c, 40*time.Minute) // as if they had been off for that long
			awaitTime(c, 90*time.Minute, 40*time.Minute)
			wantAlive(c, ended, false)
			wantAlive(c, kept, true)
		})
	}
}

func TestClocksThatGoBackAndReturnEndNoToken(t *testing.T) {
	t.Parallel()
	const decades = -50 * 365 * 24 * time.Hour
	for name, set := range map[string]func(*harness.Cluster, time.Duration){"running": shiftAll, "off": restartAll} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := start(t, 1)
			h := create(c, c.Leader(), 0)
			set(c, decades)
			awaitTime(c, 0, decades)
			awaitLoggedOffset(c, -decades)
			wantExpiry(c)
			set(c, 0)
			awaitTime(c, 0, 0)
			awaitLoggedOffset(c, 0)
			wantAlive(c, h, true)
		})
	}
}

func TestTimeIsInDoubtAfterAPowerCutUntilAMajorityAgrees(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	h, fast, right, late := create(c, c.Leader(), 0), c.Nodes[0], c.Nodes[1], c.Nodes[2]
	for _, n := range c.Nodes {
		n.Kill()
	}
	fast.Shift(10 * time.Hour)
	fast.Start()
	right.Start()
	wantDoubt := func(want time.Duration) {
		harness.Await(t, fmt.Sprintf("%v are in doubt", want), func() bool {
			one, _ := fast.TimeInDoubt()
			other, _ := right.TimeInDoubt()
			return one.Round(time.Hour) == want && other.Round(time.Hour) == want && namesClock(right, fast, "ahead")
		})
		awaitTime(c, 0, 0)
		wantAlive(c, h, true)
	}
	wantDoubt(10 * time.Hour)
	wantExpiry(c)
	late.Start()
	wantDoubt(0)
}

func TestTimeRunsAfterTheRestoreOfASnapshotThatIsAhead(t *testing.T) {
	t.Parallel()
	for name, corrected := range map[string]bool{"without a calendar": false, "with a calendar": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			from, to := start(t, 1), startSteady(t, 3)
			shiftAll(from, 10*time.Hour)
			h := create(from, from.Leader(), 0)
			want := 10 * time.Hour
			if corrected {
				shiftAll(from, 0)
				awaitTime(from, want, 0)
				awaitLoggedOffset(from, want)
				want += 20 * time.Minute // the age of the snapshot counts
			}
			var file bytes.Buffer
			export, err := from.Leader().SaveSnapshot(ctx)
			if err != nil || export.Write(&file) != nil {
				t.Fatalf("saving: %v", err)
			}
			shiftAll(to, 20*time.Minute)
			awaitTime(to, 20*time.Minute, 20*time.Minute)
			if _, err := to.Leader().RestoreSnapshot(ctx, &file, true); err != nil {
				t.Fatal(err)
			}
			awaitTime(to, want, 20*time.Minute)
			wantAlive(to, h, true)
			to.Root = from.Root
			wantExpiry(to)
		})
	}
}

// leapAndCorrect leaves a cluster whose time is ahead of its clocks.
func leapAndCorrect(c *harness.Cluster, d time.Duration) {
	c.T.Helper()
	shiftAll(c, d)
	awaitTime(c, d, d)
	shiftAll(c, 0)
	awaitTime(c, d, 0)
	awaitLoggedOffset(c, d)
}

func TestClusterThatIsAheadRestoresOnlyItsOwnSnapshots(t *testing.T) {
	t.Parallel()
	other, c := start(t, 1), start(t, 1)
	save := func(c *harness.Cluster) []byte {
		var file bytes.Buffer
		export, err := c.Leader().SaveSnapshot(ctx)
		if err != nil || export.Write(&file) != nil {
			t.Fatalf("saving: %v", err)
		}
		return file.Bytes()
	}
	foreign, own := save(other), save(c)
	leapAndCorrect(c, 10*time.Hour)
	_, previewErr := c.Leader().PreviewRestore(ctx, bytes.NewReader(foreign), true)
	_, restoreErr := c.Leader().RestoreSnapshot(ctx, bytes.NewReader(foreign), true)
	for _, err := range []error{previewErr, restoreErr} {
		if err == nil || !strings.Contains(err.Error(), "would end 10h0m0s early") {
			t.Errorf("got %v, want a refusal that names the ten hours", err)
		}
	}
	if report, err := c.Leader().RestoreSnapshot(ctx, bytes.NewReader(own), false); err != nil || report.Aged < 9*time.Hour {
		t.Errorf("got %v and an aging of %v, want a restore with ten hours", err, report.Aged)
	}
}

func TestPromotionContinuesTheTimeOfThePrimary(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct{ primaryLeap, standbyLeap time.Duration }{
		"standby was ahead": {0, 10 * time.Hour},
		"both were ahead":   {3 * time.Hour, 10 * time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, standby := startArchived(t, harness.Options{Nodes: 1}), startSteady(t, 3)
			initUnsealKeys(t, c.follow(standby.Leader()))
			leapAndCorrect(c.Cluster, tc.primaryLeap)
			leapAndCorrect(standby, tc.standbyLeap)
			h, late := create(c.Cluster, c.Leader(), 0), standby.Followers()[0]
			c.flush()
			late.Kill()

			p, err := standby.Leader().PromoteStandby(ctx, fsm.PromotionRequest{})
			if err != nil || len(p.Warnings) > 0 || p.Restore.Aged != 0 {
				t.Fatalf("got %v, the warnings %q and an aging of %v, want none of them", err, p.Warnings, p.Restore.Aged)
			}
			late.Start()
			awaitTime(standby, tc.primaryLeap, 0)
			wantAlive(standby, h, true)
			standby.Leader().View(func(m *fsm.Machine) {
				if installed := m.Keyring().Last().Installed; installed > m.Now(0) {
					t.Errorf("the new data key is from %v in the future", installed.Sub(m.Now(0)))
				}
			})
			standby.Root = c.Root
			wantExpiry(standby)

			restartAll(standby, 0)
			awaitTime(standby, tc.primaryLeap, 0)
			wantAlive(standby, h, true)
		})
	}
}

func TestStandbyWithFastClocksSaysSoUntilTheyAreCorrected(t *testing.T) {
	t.Parallel()
	const want = "would end that much early"
	c, standby := startArchived(t, harness.Options{Nodes: 1}), start(t, 1)
	initUnsealKeys(t, c.follow(standby.Leader()))
	shiftAll(standby, 2*time.Hour)
	harness.Await(t, "an error in the status", func() bool {
		c.write()
		c.flush()
		st, _ := standby.Leader().ArchiveStatus(ctx)
		return strings.Contains(st.Error, want)
	})
	harness.Await(t, "the lead is in the log", func() (logged bool) {
		standby.Leader().View(func(m *fsm.Machine) { logged = m.Maintenance().Archive().TimeAhead > time.Hour })
		return logged
	})
	restartAll(standby, 2*time.Hour)
	if _, err := standby.Leader().PromoteStandby(ctx, fsm.PromotionRequest{}); err == nil || !strings.Contains(err.Error(), want) {
		t.Fatalf("got %v, want a refusal with %q", err, want)
	}
	h := create(c.Cluster, c.Leader(), 0) // the refusal has not stopped the primary
	c.flush()

	shiftAll(standby, 0)
	awaitTime(standby, 2*time.Hour, 0)
	if _, err := standby.Leader().PromoteStandby(ctx, fsm.PromotionRequest{}); err != nil {
		t.Fatal(err)
	}
	wantAlive(standby, h, true)
}

func TestLeaderThatTakesOverAPromotionContinuesTheTimeOfThePrimary(t *testing.T) {
	t.Parallel()
	var standby *harness.Cluster
	var promoter atomic.Pointer[harness.Node]
	cutOffPromoter := func(_ *harness.Node, message string) {
		if message != "Installed remote snapshot" {
			return
		}
		if n := promoter.Swap(nil); n != nil {
			standby.Isolate(n) // before it learns that a quorum has the promoted state
		}
	}
	c := startArchived(t, harness.Options{Nodes: 1})
	standby = startWith(t, harness.Options{Nodes: 3, Logged: cutOffPromoter})
	initUnsealKeys(t, c.follow(standby.Leader()))
	leapAndCorrect(standby, 10*time.Hour)
	h := create(c.Cluster, c.Leader(), 0)
	c.flush()

	first := standby.Leader()
	promoter.Store(first)
	_, _ = first.PromoteStandby(ctx, fsm.PromotionRequest{}) // its outcome is unknown to that node
	harness.Await(t, "another leader has committed the promotion", func() (promoted bool) {
		for _, n := range standby.Nodes {
			n.View(func(m *fsm.Machine) { promoted = promoted || (n != first && m.TimeEpoch() == 1) })
		}
		return promoted
	})
	standby.Heal()
	awaitTime(standby, 0, 0)
	wantAlive(standby, h, true)
}

func TestMomentOnANewClusterReportsALaterLeapOfItsArchive(t *testing.T) {
	t.Parallel()
	c := startArchived(t, harness.Options{Nodes: 1})
	access := fsm.ArchiveAccess{Location: c.location, UnsealKeys: initUnsealKeys(t, c.Any())}
	moment := c.write()
	leapAndCorrect(c.Cluster, 10*time.Hour)
	c.flush()
	ask := fsm.ArchiveRestore{Force: true, DryRun: true}
	ask.Access, ask.Point = access, fsm.RestorePoint{Timeline: 1, Index: moment.index}
	report, err := start(t, 1).Leader().RestoreMoment(ctx, ask)
	if err != nil || (report.Aged-10*time.Hour).Abs() > 2*time.Minute {
		t.Errorf("got %v and an aging of %v, want ten hours", err, report.Aged)
	}
}

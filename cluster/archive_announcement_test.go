package cluster_test

import (
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/harness"
)

func expectsStandby(n *harness.Node) (expects bool) {
	n.View(func(m *fsm.Machine) { expects = m.Maintenance().Archive().HasStandby })
	return expects
}

// startExpected returns two sites after the primary has learned of its standby.
func startExpected(t *testing.T) (c *archivedCluster, primary, standby *harness.Node) {
	t.Helper()
	c = startArchived(t, harness.Options{Nodes: 1})
	primary, standby = c.Leader(), c.startStandby(new(atomic.Int32))
	harness.Await(t, "the primary to expect its standby", func() bool { return standby.LocalArchiveStatus().Expected })
	return c, primary, standby
}

func turnStandbyOff(t *testing.T, n *harness.Node) {
	t.Helper()
	changeArchive(t, n, func(c *fsm.ArchiveConfig) { c.HasStandby = false })
}

func TestAPrimaryThatHasLearnedOfItsStandbyDoesNotReturnWithoutTheStore(t *testing.T) {
	t.Parallel()
	c, primary, standby := startExpected(t)
	wantServing(t, primary)
	primary.Kill()
	promote(t, standby)
	resume := c.interruptStore()
	defer resume()
	restartAlone(t, primary)
	checkError(t, primary.CheckServing(ctx), "serves nothing", "-has-standby=false")
}

func TestAPrimaryWhoseStandbyIsGoneCanServeWithoutTheStore(t *testing.T) {
	t.Parallel()
	c, primary, standby := startExpected(t)
	standby.Kill()
	resume := c.interruptStore()
	turnStandbyOff(t, primary)
	primary.Kill()
	restartAlone(t, primary)
	wantServing(t, primary)

	// The check that stores the claim again also sees the old announcement.
	resume()
	claim := c.lastObject("claim/*[0-9]")
	for range 2 { // the first check has ended before the second one stores the claim
		if err := os.Remove(claim); err != nil {
			t.Fatal(err)
		}
		harness.Await(t, "a check of the claims", func() bool {
			_, err := os.Stat(claim)
			return err == nil
		})
	}
	if expectsStandby(primary) {
		t.Error("the announcement of a removed standby still counts")
	}
}

func TestAPrimaryLearnsAgainOfAStandbyThatStillFollows(t *testing.T) {
	t.Parallel()
	c, primary, _ := startExpected(t)
	turnStandbyOff(t, primary)
	harness.Await(t, "a second announcement", func() bool {
		found, _ := filepath.Glob(filepath.Join(c.location.PathPrefix, "claim/*-standby"))
		return len(found) > 1
	})
	if expectsStandby(primary) {
		t.Error("the operator had no time to move the archive")
	}
	primary.Shift(2 * time.Minute)
	harness.Await(t, "the primary to expect its standby again", func() bool { return expectsStandby(primary) })
}

func TestAStandbyThatCannotAnnounceItselfIsNotReady(t *testing.T) {
	t.Parallel()
	c, primary, standby := startExpected(t)
	standby.Kill()
	turnStandbyOff(t, primary)
	c.flush()
	resume := c.interrupt(filepath.Join(c.location.PathPrefix, "claim"))
	restartAlone(t, standby)
	harness.Await(t, "the error", func() bool {
		return strings.Contains(standby.LocalArchiveStatus().Error, "needs write access")
	})
	resume()
	harness.Await(t, "the end of the error", func() bool { return standby.LocalArchiveStatus().Error == "" })
}

package cluster_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/harness"
)

// lastObject returns the last file of the archive that matches a pattern.
func (c *archivedCluster) lastObject(pattern string) string {
	c.t.Helper()
	files, _ := filepath.Glob(filepath.Join(c.location.PathPrefix, pattern))
	if len(files) == 0 {
		c.t.Fatalf("the archive has no %s", pattern)
	}
	return files[len(files)-1]
}

// configure changes the configuration of the archive, which makes the leader read the store again.
func (c *archivedCluster) configure(location fsm.ArchiveLocation) {
	c.t.Helper()
	var config fsm.ArchiveConfig
	c.Leader().View(func(m *fsm.Machine) { config = m.Maintenance().Archive() })
	config.Location, config.Retention, config.BaseInterval = location, time.Hour, time.Hour
	apply(c.t, c.Leader(), &fsm.PutArchive{Config: config})
}

func TestTheLeaderRepairsTheEndOfTheArchiveAfterALoss(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		lost, pattern string
		chainsOn, gap bool
	}{
		{"an object within the chain", "log/*/0*", true, true},
		{"the last object", "log/*/0*", false, false},
		{"the only base", "base/0*", false, true},
	} {
		t.Run(tc.lost, func(t *testing.T) {
			t.Parallel()
			c := startArchived(t, harness.Options{Nodes: 1})
			c.write()
			c.flush()
			if err := os.Remove(c.lastObject(tc.pattern)); err != nil {
				t.Fatal(err)
			}
			if tc.chainsOn {
				c.write()
				c.flush()
			}
			c.configure(c.location)
			c.flush()
			after := c.write()
			c.flush()
			c.wantRestorable(1, after)
			if st := c.Leader().LocalArchiveStatus(); tc.gap && st.LastGap == 0 || st.Error != "" {
				t.Errorf("got %+v, want no error, and a gap: %v", st, tc.gap)
			}
		})
	}
}

func TestAFlushNoticesLostKeyFiles(t *testing.T) {
	t.Parallel()
	c := startArchived(t, harness.Options{Nodes: 1})
	first := c.lastObject("key/*")
	if err := c.Any().RotateSealKey(ctx, false); err != nil {
		t.Fatal(err)
	}
	c.flush()
	files, _ := filepath.Glob(filepath.Join(c.location.PathPrefix, "key", "*-used"))
	present := slices.DeleteFunc(files, func(name string) bool { return name == first })[0]
	if err := os.Remove(present); err != nil {
		t.Fatal(err)
	}
	c.flush()
	if _, err := os.Stat(present); err != nil {
		t.Errorf("got %v after a flush that has succeeded, want the file of the present key", err)
	}

	files, _ = filepath.Glob(filepath.Join(c.location.PathPrefix, "key", "*"))
	for _, name := range files {
		if err := os.Remove(name); err != nil {
			t.Fatal(err)
		}
	}
	checkError(t, c.Any().FlushArchive(ctx), "there is no archive")
}

func TestAFailedDrillMakesTheLeaderSaveABase(t *testing.T) {
	t.Parallel()
	c := startArchived(t, harness.Options{Nodes: 1})
	c.write()
	c.flush()
	altered := c.lastObject("log/*/0*")
	c.write()
	c.flush()
	if err := os.Truncate(altered, 20); err != nil {
		t.Fatal(err)
	}
	if run, err := c.Any().Drill(ctx, fsm.DrillRequest{}); err != nil || !strings.Contains(run.Error, altered) {
		t.Fatalf("got %v, %q, want a drill that names %s", err, run.Error, altered)
	}
	after := c.write()
	c.flush()
	harness.Await(t, "a base after the damage", func() bool {
		got, err := c.replay(1, after.index)
		return err == nil && got == after
	})
}

func TestAStandbyOfAnAbandonedArchiveSaysSo(t *testing.T) {
	t.Parallel()
	c := startArchived(t, harness.Options{Nodes: 1})
	standby := c.startStandby(new(atomic.Int32))
	const abandoned = "has disabled or moved its archive"
	awaitError := func(want bool) {
		harness.Await(t, "the status of the standby", func() bool {
			return strings.Contains(standby.LocalArchiveStatus().Error, abandoned) == want
		})
	}
	abandon := func() {
		if err := c.Any().AbandonArchive(ctx); err != nil {
			t.Fatal(err)
		}
	}
	abandon()
	c.configure(fsm.ArchiveLocation{})
	awaitError(true)
	c.configure(c.location)
	awaitError(false)

	// The mark outlasts a change of the leader, and the writes before the command completes.
	abandon()
	c.Nodes[0].Kill()
	restartAlone(t, c.Nodes[0])
	c.write()
	c.flush()
	if st := c.Leader().LocalArchiveStatus(); !strings.Contains(st.Error, "unfinished command") {
		t.Errorf("got %+v, want an error about the mark", st)
	}
	c.configure(fsm.ArchiveLocation{PathPrefix: t.TempDir()})
	restore := fsm.ArchiveRestore{Force: true, DryRun: true}
	_, err := standby.RestoreMoment(ctx, restore)
	checkError(t, err, abandoned, "allow_gaps")
	restore.AllowGaps = true
	if _, err := standby.RestoreMoment(ctx, restore); err != nil {
		t.Error(err)
	}
	_, err = standby.PromoteStandby(ctx, false)
	checkError(t, err, "not promoted", abandoned)
	if p, err := standby.PromoteStandby(ctx, true); err != nil || !strings.Contains(strings.Join(p.Warnings, ""), "NOT STOPPED") {
		t.Errorf("got %+v, %v, want a warning", p, err)
	}
}

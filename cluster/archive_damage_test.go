package cluster_test

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/cluster/archive"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/fsm/token"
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
			lost := c.lastObject(tc.pattern)
			if tc.chainsOn {
				c.write()
				c.flush()
			}
			if err := os.Remove(lost); err != nil {
				t.Fatal(err)
			}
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

func TestTheLeaderKeepsScrubbingAStoreWithoutConditionalWrites(t *testing.T) {
	t.Parallel()
	var unconditional atomic.Bool
	var scrubs atomic.Int32
	c := startInBucket(t, func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		if unconditional.Load() {
			r.Header.Del("If-None-Match")
			if r.URL.Query().Get("prefix") == "base/" {
				scrubs.Add(1)
			}
		}
		store.ServeHTTP(w, r)
	})
	c.flush()
	unconditional.Store(true)
	checkError(t, c.Any().VerifyArchive(ctx), "If-None-Match")
	scrubs.Store(0)
	harness.Await(t, "more scrubs than their usual interval allows", func() bool { return scrubs.Load() > 7 })
}

// replayAsNewCluster returns the state at the end of the archive, for a reader with the present seal key alone.
func (c *archivedCluster) replayAsNewCluster() (clusterState, error) {
	a, err := c.Any().OpenArchive(ctx, fsm.ArchiveAccess{})
	if err != nil {
		return clusterState{}, err
	}
	defer a.Close()
	if a, err = a.WithLastKey(ctx); err != nil {
		return clusterState{}, err
	}
	if _, err := a.VerifyKeys(ctx); err != nil {
		return clusterState{}, err
	}
	cursor, err := a.Replay(ctx, archive.Target{})
	if err != nil {
		return clusterState{}, err
	}
	return stateOf(c.t, cursor.Machine().Freeze()), nil
}

// startRotated returns a cluster whose archive has its only base under an earlier seal key.
func startRotated(t *testing.T) *archivedCluster {
	t.Helper()
	c := startArchived(t, harness.Options{Nodes: 1})
	if err := c.Any().RotateSealKey(ctx, false); err != nil {
		t.Fatal(err)
	}
	c.flush()
	return c
}

// damage applies a function to all files of the archive that match a pattern.
func (c *archivedCluster) damage(pattern string, f func(name string) error) {
	c.t.Helper()
	c.lastObject(pattern) // fails without a match
	files, _ := filepath.Glob(filepath.Join(c.location.PathPrefix, pattern))
	for _, name := range files {
		if err := f(name); err != nil && !errors.Is(err, os.ErrNotExist) { // a writer's temporary file may be gone
			c.t.Fatal(err)
		}
	}
}

// alterLastByte keeps the size and the time of a file.
func alterLastByte(name string) error {
	info, statErr := os.Stat(name)
	data, err := os.ReadFile(name)
	if err := errors.Join(statErr, err); err != nil {
		return err
	}
	data[len(data)-1]++
	return errors.Join(os.WriteFile(name, data, 0o600), os.Chtimes(name, info.ModTime(), info.ModTime()))
}

func TestAfterAFlushThePresentKeyRestoresTheEnd(t *testing.T) {
	t.Parallel()
	for name, damage := range map[string]func(*archivedCluster){
		"a lost link between keys": func(c *archivedCluster) { c.damage("key/*-key-*", os.Remove) },
		"lost marks of the keys":   func(c *archivedCluster) { c.damage("key/*-used", os.Remove) },
		"an emptied file of the present key": func(c *archivedCluster) {
			var present keyring.SealID
			c.Leader().View(func(m *fsm.Machine) { present = m.Keyring().Last().Seal })
			c.damage(fmt.Sprintf("key/%x-*", present), func(name string) error { return os.Truncate(name, 0) })
		},
		"a truncated base": func(c *archivedCluster) {
			c.damage("base/0*", func(name string) error { return os.Truncate(name, 100) })
		},
		"an altered log object": func(c *archivedCluster) {
			if runtime.GOOS != "linux" {
				c.t.Skip("only Linux has a time of the last change that no program can set")
			}
			c.damage("log/*/0*2", alterLastByte)
		},
		"a lost base":        func(c *archivedCluster) { c.damage("base/0*", os.Remove) },
		"a lost chain":       func(c *archivedCluster) { c.damage("log/*/0*", os.Remove) },
		"a lost last object": func(c *archivedCluster) { os.Remove(c.lastObject("log/*/0*")) },
		"lost key files":     func(c *archivedCluster) { c.damage("key/*", os.Remove) },
		"a lost folder of key files": func(c *archivedCluster) {
			c.damage("key", func(name string) error { return os.Rename(name, name+".lost") })
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startRotated(t)
			last := c.write()
			c.flush()
			damage(c)
			c.flush()
			if got, err := c.replayAsNewCluster(); err != nil || got.index < last.index {
				t.Errorf("got the index %d and %v, want at least %d", got.index, err, last.index)
			}
		})
	}
}

func TestVerifyArchiveRepairsDamageThatNoListingShows(t *testing.T) {
	t.Parallel()
	var rotten atomic.Bool
	c := startInBucket(t, func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet || !strings.Contains(r.URL.Path, "/base/000000000001-") || !rotten.Load() {
			store.ServeHTTP(w, r)
			return
		}
		intact := httptest.NewRecorder()
		store.ServeHTTP(intact, r)
		maps.Copy(w.Header(), intact.Header())
		intact.Body.Bytes()[intact.Body.Len()-1]++
		w.Write(intact.Body.Bytes())
	})
	last := c.write()
	c.flush()
	rotten.Store(true)
	if err := c.Any().VerifyArchive(ctx); err != nil {
		t.Fatal(err)
	}
	if got, err := c.replayAsNewCluster(); err != nil || got.index < last.index {
		t.Errorf("got the index %d and %v, want at least %d", got.index, err, last.index)
	}
}

func TestADrillOfAllObjectsNamesALostLinkBetweenKeys(t *testing.T) {
	t.Parallel()
	c := startRotated(t)
	c.damage("key/*-key-*", os.Remove)
	run, err := c.Any().Drill(ctx, fsm.DrillRequest{AllObjects: true})
	if err != nil || !strings.Contains(run.Error, "-key-*") {
		t.Errorf("got %v, %q, want a drill that names the missing key file", err, run.Error)
	}
}

func TestAFailedDrillMakesTheLeaderSaveABase(t *testing.T) {
	t.Parallel()
	c := startArchived(t, harness.Options{Nodes: 1})
	first, end := c.lastObject("base/0*"), token.InstantOf(time.Now())
	apply(t, c.Any(), &fsm.RecordDrill{Run: fsm.DrillRun{Start: end, End: end, Error: "a disk has changed an object"}})
	c.flush()
	if c.lastObject("base/0*") == first {
		t.Error("the flush has succeeded without a new base")
	}
}

func TestAStandbyFollowsAnArchiveThatHasBegunAgain(t *testing.T) {
	t.Parallel()
	c, a, b := startSwitched(t)
	harness.Await(t, "the second timeline", func() bool { return a.LocalArchiveStatus().Last.Timeline == 2 })
	if err := os.Rename(c.location.PathPrefix, c.location.PathPrefix+".lost"); err != nil {
		t.Fatal(err)
	}
	if err := prepareArchive(b, fsm.ArchiveAccess{Location: c.location}, true); err != nil {
		t.Fatal(err)
	}
	kept := create(c.Cluster, b, 0)
	// The shipper may have continued its old chain in the new archive, without a base. The routes for a take-over
	// and a demotion mend that with these two steps.
	changeArchive(t, b, func(*fsm.ArchiveConfig) {})
	if err := b.VerifyArchive(ctx); err != nil {
		t.Fatal(err)
	}
	demote(t, b)
	shareKeys(t, b, a)
	if _, err := a.PromoteStandby(ctx, fsm.PromotionRequest{Force: true}); err != nil || !hasToken(a, kept) {
		t.Errorf("got %v, want the state of the new archive", err)
	}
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
		// A later change of the configuration would end the mark, and make a real command start again.
		harness.Await(t, "the primary to expect its standby", func() bool { return expectsStandby(c.Leader()) })
		if err := c.Any().AbandonArchive(ctx); err != nil {
			t.Fatal(err)
		}
	}
	abandon()
	changeArchive(t, c.Leader(), func(c *fsm.ArchiveConfig) { c.Location = fsm.ArchiveLocation{} })
	awaitError(true)
	c.archiveTo(c.location)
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
	c.archiveTo(fsm.ArchiveLocation{PathPrefix: t.TempDir()})
	restore := fsm.ArchiveRestore{Force: true, DryRun: true}
	_, err := standby.RestoreMoment(ctx, restore)
	checkError(t, err, abandoned, "allow_gaps")
	restore.AllowGaps = true
	_, err = standby.RestoreMoment(ctx, restore)
	checkError(t, err, "this cluster is a standby")
	_, err = standby.PromoteStandby(ctx, fsm.PromotionRequest{})
	checkError(t, err, "not promoted", abandoned)
	if p, err := standby.PromoteStandby(ctx, fsm.PromotionRequest{Force: true}); err != nil || !strings.Contains(strings.Join(p.Warnings, ""), "NOT STOPPED") {
		t.Errorf("got %+v, %v, want a warning", p, err)
	}
}

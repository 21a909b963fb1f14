package cluster_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/harness"
	"github.com/tokengrove/grove/test/s3test"
)

// refuseDeletions answers like a bucket whose policy denies s3:DeleteObject while refusing is true.
func refuseDeletions(refusing *atomic.Bool) func(http.Handler, http.ResponseWriter, *http.Request) {
	return func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodDelete || !refusing.Load() {
			store.ServeHTTP(w, r)
			return
		}
		w.WriteHeader(http.StatusForbidden)
		io.WriteString(w, "<Error><Code>AccessDenied</Code><Message>Access Denied</Message></Error>")
	}
}

// scheduleInBucket returns a schedule for a new bucket, and a function that lists the keys there.
func (s *scheduledCluster) scheduleInBucket(refusing *atomic.Bool) (fsm.Schedule, func() []string) {
	s.Helper()
	store, err := s3test.NewMemory()
	if err != nil {
		s.Fatal(err)
	}
	serve := refuseDeletions(refusing)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { serve(store, w, r) }))
	s.Cleanup(server.Close)
	target := bucketAt(s.T, s.c.Leader(), server.URL).S3
	if target.Secret, err = s.c.Leader().Keys().Seal([]byte(s3test.SecretKey), fsm.S3SecretContext("often")); err != nil {
		s.Fatal(err)
	}
	return fsm.Schedule{S3: target}, store.Keys
}

func TestAScheduleReportsARefusedDeletion(t *testing.T) {
	t.Parallel()
	s := &scheduledCluster{t, start(t, 1)}
	var refusing atomic.Bool
	refusing.Store(true)
	schedule, keys := s.scheduleInBucket(&refusing)
	s.put(schedule)
	harness.Await(t, "more snapshots than it retains", func() bool { return len(keys()) > 3 })
	schedule.Interval = time.Hour
	s.put(schedule)
	var failed fsm.Schedule
	harness.Await(t, "a failed retry", func() bool { failed = s.status(); return failed.Failures > 1 })
	if !strings.Contains(failed.Last.Error, "AccessDenied") || !slices.Contains(keys(), path.Base(failed.Good.File)) {
		t.Errorf("got %+v, want the refusal and a good snapshot", failed)
	}
	newOperator(s.c, s.c.Leader()).wantFinding("cannot apply its retention", "delete")

	refusing.Store(false)
	harness.Await(t, "the end of the report", func() bool { return s.status().Failures == 0 })
	if now := s.status(); now.Last != failed.Good || len(keys()) != 2 {
		t.Errorf("got %+v and %q, want no further snapshot, and two objects", now, keys())
	}
}

func TestTheArchiveReportsARefusedPruning(t *testing.T) {
	t.Parallel()
	var refusing atomic.Bool
	c := startInBucket(t, refuseDeletions(&refusing))
	refusing.Store(true)
	changeArchive(t, c.Leader(), func(c *fsm.ArchiveConfig) { c.Retention, c.BaseInterval = time.Second, time.Second })
	harness.Await(t, "the refusal in the status", func() bool {
		c.write()
		return strings.Contains(c.Leader().LocalArchiveStatus().Error, "AccessDenied")
	})
	newOperator(c.Cluster, c.Leader()).wantFinding("cannot be pruned", "delete")
	refusing.Store(false)
	harness.Await(t, "the end of the report", func() bool { return c.Leader().LocalArchiveStatus().Error == "" })
}

func TestSnapshotsWithLostWritesOutlastTheRetention(t *testing.T) {
	t.Parallel()
	for _, store := range []string{"folder", "bucket"} {
		t.Run(store, func(t *testing.T) {
			t.Parallel()
			s := &scheduledCluster{t, start(t, 1)}
			n, image, dir := s.c.Nodes[0], t.TempDir(), t.TempDir()
			schedule, names := fsm.Schedule{PathPrefix: dir}, func() []string { return fileNames(t, dir) }
			if store == "bucket" {
				schedule, names = s.scheduleInBucket(new(atomic.Bool))
			}
			n.Kill()
			if err := n.Image(image); err != nil {
				t.Fatal(err)
			}
			restartAlone(t, n)
			s.c.Leader()
			rare := schedule
			rare.Interval = time.Hour
			s.put(rare)
			var lost fsm.SnapshotRun
			harness.Await(t, "a snapshot", func() bool { lost = s.status().Good; return lost.Index != 0 })
			n.Crash(image)

			// The log catches up before the cluster first looks at the folder.
			for apply(t, s.c.Leader(), &fsm.Tick{}).Index <= lost.Index {
			}
			s.put(schedule)
			first := path.Base(s.nextRun().File)
			n.Kill()
			restartAlone(t, n)
			harness.Await(t, "the retention", func() bool { return !slices.Contains(names(), first) })
			marked := slices.DeleteFunc(names(), func(name string) bool { return path.Ext(name) != ".keep" })
			if name := path.Base(lost.File); !slices.Contains(names(), name) || !slices.Equal(marked, []string{name + ".keep"}) {
				t.Errorf("got %q, want %s with the only marker", names(), name)
			}
		})
	}
}

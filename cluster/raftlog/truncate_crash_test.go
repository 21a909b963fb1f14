package raftlog

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/go-hclog"
)

// crashRecorder copies a data directory whenever a message is logged.
type crashRecorder struct {
	*testing.T
	dir   string
	taken []crashImage
}

// crashImage is the data directory as a crash leaves it.
type crashImage struct{ step, dir string }

// Accept implements hclog.SinkAdapter.
func (i *crashRecorder) Accept(_ string, _ hclog.Level, message string, _ ...any) {
	to := filepath.Join(i.TempDir(), "image")
	if err := os.CopyFS(to, os.DirFS(i.dir)); err != nil {
		i.Errorf("image at %q: %v", message, err)
	}
	i.taken = append(i.taken, crashImage{message, to})
}

// TestCrashWhileTruncating simulates a crash between any two file changes of a truncation. The next
// start must find the old or the truncated log, report no damage, and accept new entries.
func TestCrashWhileTruncating(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name                  string
		first, last, snapshot uint64 // the deleted range, and the end of the latest snapshot
		keeps                 uint64 // the last entry that stays
	}{
		{"the beginning, after a snapshot", 1, 12, 15, entries},
		{"a few entries of the first file, after a snapshot", 1, 2, 15, entries},
		{"the end", 15, entries, 0, 14},
		{"the last entry", entries, entries, 0, entries - 1},
		{"the end, after a snapshot", 15, entries, 10, 14},
		{"all, for a snapshot that ends there", 1, entries, entries, entries},
		{"all, for a later snapshot", 1, entries, entries + 5, entries + 5},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			taken := &crashRecorder{T: t, dir: t.TempDir()}
			log := hclog.NewInterceptLogger(&hclog.LoggerOptions{Level: hclog.Trace, Output: io.Discard})
			o := openTestLogWithLogger(t, taken.dir, 0, log)
			o.append(t, 1, entries)
			o.files.busy.Wait() // no background work may change files during the copies
			log.RegisterSink(taken)
			if err := o.DeleteRange(c.first, c.last); err != nil {
				t.Fatal(err)
			}
			log.DeregisterSink(taken)
			if len(taken.taken) < 2 {
				t.Fatalf("%d images, want one before and one after the list of segments is written", len(taken.taken))
			}
			for i, image := range taken.taken {
				t.Run(fmt.Sprint(i, " ", image.step), func(t *testing.T) {
					o := openTestLog(t, image.dir, c.snapshot)
					if len(o.recovery.Damage) > 0 || o.recovery.Missing != (Position{}) {
						t.Errorf("deleted entries are reported as damage: %v, missing %+v", o.recovery.Damage, o.recovery.Missing)
					}
					first, _ := o.FirstIndex()
					last, _ := o.LastIndex()
					if have := max(last, c.snapshot); have != c.keeps && have != entries || last > 0 && first > c.snapshot+1 {
						t.Errorf("entries %d to %d, want the end at %d, or at %d as before", first, last, c.keeps, entries)
					}
					o.verify(t, first, last)
					next := max(last, c.snapshot) + 1
					o.append(t, next, next+9)
					if last == 0 {
						first = next
					}
					o.verify(t, first, next+9)
				})
			}
		})
	}
}

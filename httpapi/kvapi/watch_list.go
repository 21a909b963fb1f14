package kvapi

import (
	"context"
	"sync"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/request"
)

// After a scan, the next one waits for minScanPause plus scanPauseFactor times its duration. Scans
// thus take less than a tenth of a processor, with any number of waits and writes.
const (
	minScanPause    = 2 * time.Millisecond
	scanPauseFactor = 10
	maxScanPause    = 250 * time.Millisecond // for a scan that was not running most of its time
)

// watchedVersion is the current version of a secret when a wait begins.
type watchedVersion struct {
	mountUUID, name string
	number          uint64
	// created tells a secret from one that was erased before it. It is 0 without a version.
	created token.Instant
}

func currentVersion(t kv.Table, mountUUID, name string) watchedVersion {
	v := watchedVersion{mountUUID: mountUUID, name: name}
	if s, _ := t.Secret(name); s.Current != 0 {
		v.number, v.created = s.Current, s.Created
	}
	return v
}

func (v watchedVersion) isCurrent(scope request.ScopeReader) bool {
	var t kv.Table
	scope.View(func(view fsm.ScopeView) { t = view.Secrets().Table(v.mountUUID) })
	return currentVersion(t, v.mountUUID, v.name) == v
}

// watch is shared by all waits for the successor of one version.
type watch struct {
	version  watchedVersion
	replaced chan struct{} // closed when the version is no longer current
	waits    int
}

// watchList wakes the waits whose secrets have changed, and no others. It has no goroutine: one of
// the waits is the scanner, and looks at all watched secrets after new log entries.
type watchList struct {
	mu      sync.Mutex
	watches map[watchedVersion]*watch // the open ones
	waits   int

	scanner  chan struct{} // full while a wait is the scanner, which owns the following fields
	scanned  uint64        // a log index
	nextScan time.Time
}

func newWatchList() *watchList {
	return &watchList{watches: map[watchedVersion]*watch{}, scanner: make(chan struct{}, 1)}
}

// add returns the watch of a version. The caller must pass it to remove. A scan may have passed a
// write before the call, so the caller must look at the secret once more.
func (l *watchList) add(v watchedVersion) *watch {
	l.mu.Lock()
	defer l.mu.Unlock()
	w := l.watches[v]
	if w == nil {
		w = &watch{version: v, replaced: make(chan struct{})}
		l.watches[v] = w
	}
	w.waits++
	l.waits++
	return w
}

func (l *watchList) remove(w *watch) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.waits--
	if w.waits--; w.waits == 0 && l.watches[w.version] == w {
		delete(l.watches, w.version)
	}
}

func (l *watchList) countWaits() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.waits
}

// awaitReplacement returns true when the watched version is no longer current, and false when ctx ends.
func (l *watchList) awaitReplacement(ctx context.Context, scope request.ScopeReader, w *watch) bool {
	select {
	case <-w.replaced:
		return true
	case <-ctx.Done():
		return false
	case l.scanner <- struct{}{}:
		defer func() { <-l.scanner }()
	}
	for ctx.Err() == nil {
		select {
		case <-w.replaced:
			return true
		case <-ctx.Done():
		case <-time.After(time.Until(l.nextScan)):
			// A watch is closed only by a scan, so the scanner misses nothing while it blocks here.
			if !w.isReplaced() {
				_ = scope.WaitIndex(ctx, l.scanned+1) // a restore may lower the index, so a time-out scans too
				l.scan(scope)
			}
		}
	}
	return false
}

func (w *watch) isReplaced() bool {
	select {
	case <-w.replaced:
		return true
	default:
		return false
	}
}

// scan closes the watches whose versions are no longer current.
func (l *watchList) scan(scope request.ScopeReader) {
	scope.View(func(view fsm.ScopeView) { l.scanned = view.Index() })
	l.mu.Lock()
	defer l.mu.Unlock()
	began := time.Now()
	for v, w := range l.watches {
		if !v.isCurrent(scope) {
			close(w.replaced)
			delete(l.watches, v)
		}
	}
	l.nextScan = time.Now().Add(min(minScanPause+scanPauseFactor*time.Since(began), maxScanPause))
}

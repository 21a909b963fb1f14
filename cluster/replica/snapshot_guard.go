package replica

import (
	"errors"
	"io"
	"sync/atomic"
)

var errSnapshotOutdated = errors.New("a newer snapshot was installed meanwhile, so no action is needed")

// snapshotGuard keeps a snapshot of the node's own state from completing after the installation of
// another one. Raft treats the snapshot that completes last as its newest. After a restore, the
// leader would then miss the entry that precedes its log, and send the restored state for ever.
type snapshotGuard struct {
	installations atomic.Uint64
	// writing is a semaphore that is held from Persist until Release, which Raft calls after it has
	// recorded the snapshot. It cannot be taken earlier: until Persist, Raft may wait for the
	// goroutine that installs a snapshot.
	writing chan struct{}
}

// endOwnSnapshot returns when no snapshot that was taken before the call can complete any more.
func (g *snapshotGuard) endOwnSnapshot() {
	g.installations.Add(1)
	g.writing <- struct{}{}
	<-g.writing
}

// guardedWriter fails once another snapshot is installed.
type guardedWriter struct {
	io.Writer
	guard         *snapshotGuard
	installations uint64 // when the state was frozen
}

// Write implements io.Writer.
func (w guardedWriter) Write(b []byte) (int, error) {
	if w.guard.installations.Load() != w.installations {
		return 0, errSnapshotOutdated
	}
	return w.Writer.Write(b)
}

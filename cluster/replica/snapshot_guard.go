package replica

import (
	"errors"
	"io"
	"sync/atomic"
)

var errSnapshotOutdated = errors.New("a newer snapshot was installed meanwhile, so no action is needed")

// snapshotGuard keeps a snapshot of the node's own state from ending after the installation of
// another one. Raft takes the snapshot that ends last for its newest. After a restore, the leader
// would then miss the entry that precedes its log, and send the restored state for ever.
type snapshotGuard struct {
	installations atomic.Uint64
	// writing is full from Persist until Release, which follows Raft's record of the snapshot. It cannot
	// be filled earlier: until Persist, Raft may wait for the goroutine that installs a snapshot.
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

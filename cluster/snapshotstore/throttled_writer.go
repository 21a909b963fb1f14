package snapshotstore

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/disk"
)

// errClosing ends a snapshot when the node closes. The next start takes another one.
var errClosing = errors.New("the node is closing")

// syncEvery is the number of bytes after which a ThrottledWriter syncs its file.
const syncEvery = 4 << 20

// ThrottledWriter writes a snapshot in the background of a node that serves requests. After each
// block it sleeps for as long as the block took to make. Encoding and compressing some millions of
// tokens then takes half of a core.
type ThrottledWriter struct {
	dst      io.Writer
	closing  <-chan struct{}
	resumed  time.Time
	sync     func() error // nil: no file
	unsynced int
}

// NewThrottledWriter returns a writer to dst. Writes fail after closing was closed.
func NewThrottledWriter(dst io.Writer, closing <-chan struct{}) *ThrottledWriter {
	return &ThrottledWriter{dst: dst, closing: closing, resumed: time.Now()}
}

// SyncFile makes Write sync the file of sink every syncEvery bytes. One sync at the end would make
// log writes wait for hundreds of megabytes. The caller closes the result.
func (w *ThrottledWriter) SyncFile(dataDir string, sink raft.SnapshotSink) (io.Closer, error) {
	file, err := os.OpenFile(filepath.Join(folder(dataDir), sink.ID()+unfinished, "state.bin"), os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	w.sync = func() error { return disk.SyncData(file) }
	return file, nil
}

// Write implements io.Writer.
func (w *ThrottledWriter) Write(b []byte) (int, error) {
	n, err := w.dst.Write(b)
	if err != nil {
		return n, err
	}
	if w.unsynced += n; w.sync != nil && w.unsynced >= syncEvery {
		w.unsynced = 0
		if err := w.sync(); err != nil {
			return n, err
		}
	}
	rest := time.NewTimer(time.Since(w.resumed))
	defer rest.Stop()
	select {
	case <-rest.C:
	case <-w.closing:
		return n, errClosing
	}
	w.resumed = time.Now()
	return n, nil
}

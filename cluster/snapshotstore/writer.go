package snapshotstore

import (
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/disk"
)

// errClosing ends a snapshot when the node closes. The next start takes another snapshot.
var errClosing = errors.New("the node is closing")

// syncEvery is the number of bytes after which a Writer syncs its file.
const syncEvery = 4 << 20

// Writer receives the state that a node writes in the background while it serves requests.
type Writer struct {
	dst      io.Writer
	closing  <-chan struct{}
	sync     func() error // nil: no file
	unsynced int
}

// NewWriter returns a writer to dst. Writes fail after closing was closed.
func NewWriter(dst io.Writer, closing <-chan struct{}) *Writer {
	return &Writer{dst: dst, closing: closing}
}

// SyncFile makes Write sync the file of sink every syncEvery bytes. One sync at the end would make
// log writes wait for hundreds of megabytes. The caller closes the result.
func (w *Writer) SyncFile(dataDir string, sink raft.SnapshotSink) (io.Closer, error) {
	file, err := os.OpenFile(filepath.Join(folder(dataDir), sink.ID()+unfinished, "state.bin"), os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	w.sync = func() error { return disk.SyncData(file) }
	return file, nil
}

// Write implements io.Writer.
func (w *Writer) Write(b []byte) (int, error) {
	select {
	case <-w.closing:
		return 0, errClosing
	default:
	}
	n, err := w.dst.Write(b)
	w.unsynced += n
	syncIsDue := w.sync != nil && w.unsynced >= syncEvery
	if err == nil && syncIsDue {
		w.unsynced = 0
		err = w.sync()
	}
	return n, err
}

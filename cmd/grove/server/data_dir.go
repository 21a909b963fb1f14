package server

import (
	"context"
	"errors"
	"io"

	"github.com/tokengrove/grove/cluster"
)

// withDataDir calls run while this process holds the lock of a data directory. If the path begins to lead
// elsewhere, it ends the context of run and returns an error, also while the node is sealed.
func withDataDir(ctx context.Context, path string, run func(context.Context, *cluster.DataDirLock) error) error {
	lock, err := cluster.LockDataDir(path)
	if err != nil {
		return ExplainStartError(err)
	}
	defer lock.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-lock.Lost():
			cancel()
		case <-ctx.Done():
		}
	}()
	err = run(ctx, lock)
	if lost := lock.Err(); lost != nil && !errors.Is(err, lost) {
		err = errors.Join(err, lost)
	}
	return lock.TranslateError(err)
}

// translatingWriter names the data directory in the log as the configuration does. Each write is a whole line.
type translatingWriter struct {
	out  io.Writer
	lock *cluster.DataDirLock
}

func (w translatingWriter) Write(line []byte) (int, error) {
	_, err := io.WriteString(w.out, w.lock.Translate(string(line)))
	return len(line), err
}

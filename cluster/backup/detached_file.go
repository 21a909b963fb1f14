package backup

import (
	"bytes"
	"context"
	"os"
	"time"

	"github.com/tokengrove/grove/internal/detach"
)

// detachedFile is a file in a folder that may hang. Each call has a deadline and a buffer of its own, so an
// abandoned call keeps neither the frozen state nor a slot for saves.
type detachedFile struct {
	ctx   context.Context
	place detach.Place
	file  *os.File
	size  int64
}

func (f *detachedFile) Write(b []byte) (int, error) {
	own := bytes.Clone(b)
	f.size += int64(len(b))
	return detach.Call(f.ctx, f.place, detach.TransferTimeout(int64(len(b))), func(context.Context) (int, error) {
		return f.file.Write(own)
	})
}

func (f *detachedFile) ReadAt(b []byte, offset int64) (int, error) {
	own := make([]byte, len(b))
	n, err := detach.Call(f.ctx, f.place, detach.TransferTimeout(int64(len(b))), func(context.Context) (int, error) {
		return f.file.ReadAt(own, offset)
	})
	return copy(b, own[:n]), err
}

func (f *detachedFile) sync() error {
	return f.place.Do(f.ctx, detach.TransferTimeout(f.size), func(context.Context) error { return f.file.Sync() })
}

// remove also runs after the end of the context, so it waits only briefly. The next snapshot deletes a leftover.
func (f *detachedFile) remove() {
	f.place.Do(context.WithoutCancel(f.ctx), time.Second, func(context.Context) error {
		closeAndRemove(f.file)
		return nil
	})
}

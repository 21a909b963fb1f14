package archive

import (
	"context"
	"io"
	"os"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/internal/detach"
)

// Detached returns a Store whose calls have deadlines and end with their context, even if a file system
// or the source of a bucket's credentials hangs.
func Detached(store Store, d *detach.Detacher) Store {
	return detachedStore{store, d.At(store.URL(""))}
}

type detachedStore struct {
	Store
	place detach.Place
}

// writeTimeout has room for reading the object back, or for syncing it.
func writeTimeout(size int64) time.Duration { return 2 * detach.TransferTimeout(size) }

func (s detachedStore) Init(ctx context.Context) error {
	return s.place.Do(ctx, detach.CallTimeout, s.Store.Init)
}

func (s detachedStore) Create(ctx context.Context, name string, data []byte) error {
	return s.place.Do(ctx, writeTimeout(int64(len(data))), func(ctx context.Context) error {
		return s.Store.Create(ctx, name, data)
	})
}

func (s detachedStore) Replace(ctx context.Context, name string, data []byte) error {
	return s.place.Do(ctx, writeTimeout(int64(len(data))), func(ctx context.Context) error {
		return s.Store.Replace(ctx, name, data)
	})
}

func (s detachedStore) Upload(ctx context.Context, name string, content *io.SectionReader) error {
	return s.place.Do(ctx, writeTimeout(content.Size()), func(ctx context.Context) error {
		return s.Store.Upload(ctx, name, content)
	})
}

func (s detachedStore) Get(ctx context.Context, name string) ([]byte, error) {
	timeout, err := s.readTimeout(ctx, name)
	if err != nil {
		return nil, err
	}
	return detach.Call(ctx, s.place, timeout, func(ctx context.Context) ([]byte, error) {
		return s.Store.Get(ctx, name)
	})
}

func (s detachedStore) readTimeout(ctx context.Context, name string) (time.Duration, error) {
	if _, isFolder := s.Store.(folderStore); !isFolder {
		return fsm.ReplayTimeout, nil // a bucket sets a closer deadline when it learns the size
	}
	return detach.Call(ctx, s.place, detach.CallTimeout, func(context.Context) (time.Duration, error) {
		if info, err := os.Stat(s.URL(name)); err == nil {
			return detach.TransferTimeout(info.Size()), nil
		}
		return detach.CallTimeout, nil // the read reports the error
	})
}

func (s detachedStore) List(ctx context.Context, folder string) ([]string, error) {
	return detach.Call(ctx, s.place, detach.CallTimeout, func(ctx context.Context) ([]string, error) {
		return s.Store.List(ctx, folder)
	})
}

func (s detachedStore) ListVersions(ctx context.Context, folder string) ([]Listed, error) {
	return detach.Call(ctx, s.place, detach.CallTimeout, func(ctx context.Context) ([]Listed, error) {
		return s.Store.ListVersions(ctx, folder)
	})
}

func (s detachedStore) Delete(ctx context.Context, name string) error {
	return s.place.Do(ctx, detach.CallTimeout, func(ctx context.Context) error { return s.Store.Delete(ctx, name) })
}

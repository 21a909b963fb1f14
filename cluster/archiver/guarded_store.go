package archiver

import (
	"context"
	"io"
	"path/filepath"

	"github.com/tokengrove/grove/cluster/archive"
	"github.com/tokengrove/grove/internal/plugindir"
)

// guardedStore is a store in a folder that changes nothing in the plugin directory. It checks each write, because
// the archive may be older than that option, and a link may change.
type guardedStore struct {
	archive.Store
	plugins plugindir.Dir
}

// write calls change unless the archive or the folder of an object is the plugin directory.
func (s guardedStore) write(name string, change func() error) error {
	for _, folder := range []string{s.URL(""), filepath.Dir(s.URL(name))} {
		if err := s.plugins.CheckFolder(folder); err != nil {
			return err
		}
	}
	return change()
}

func (s guardedStore) Init(ctx context.Context) error {
	if err := s.plugins.CheckFolder(s.URL("")); err != nil {
		return err
	}
	return s.Store.Init(ctx)
}

func (s guardedStore) Create(ctx context.Context, name string, data []byte) error {
	return s.write(name, func() error { return s.Store.Create(ctx, name, data) })
}

func (s guardedStore) Replace(ctx context.Context, name string, data []byte) error {
	return s.write(name, func() error { return s.Store.Replace(ctx, name, data) })
}

func (s guardedStore) Upload(ctx context.Context, name string, content *io.SectionReader) error {
	return s.write(name, func() error { return s.Store.Upload(ctx, name, content) })
}

func (s guardedStore) Delete(ctx context.Context, name string) error {
	return s.write(name, func() error { return s.Store.Delete(ctx, name) })
}

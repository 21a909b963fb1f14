package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/tokengrove/grove/cluster/s3"
)

// downloader is a Store that can read an object without holding all of it in memory.
type downloader interface {
	download(ctx context.Context, name string, w io.Writer) error
}

// download writes an object to w, with the errors of Store.Get. After an error, a call that was abandoned may
// still write to w.
func download(ctx context.Context, store Store, name string, w io.Writer) error {
	if d, ok := store.(downloader); ok {
		return d.download(ctx, name, w)
	}
	data, err := store.Get(ctx, name)
	if err == nil {
		_, err = w.Write(data)
	}
	return err
}

func (s folderStore) download(ctx context.Context, name string, w io.Writer) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	f, err := os.Open(s.URL(name))
	if err != nil {
		return cmp.Or(s.checkMounted(), err)
	}
	defer f.Close()
	_, err = io.Copy(w, f)
	return err
}

func (s bucketStore) download(ctx context.Context, name string, w io.Writer) error {
	err := s.bucket.Download(ctx, s.prefix+name, func(r io.Reader, _ int64) error {
		_, err := io.Copy(w, r)
		return err
	})
	if s3.IsMissing(err) {
		return fmt.Errorf("reading %s: %w", s.URL(name), fs.ErrNotExist)
	}
	return err
}

func (s detachedStore) download(ctx context.Context, name string, w io.Writer) error {
	timeout, err := s.readTimeout(ctx, name)
	if err != nil {
		return err
	}
	return s.place.Do(ctx, timeout, func(ctx context.Context) error { return download(ctx, s.Store, name, w) })
}

// openObject returns the content of an object as it arrives. Its error is that of Archive.get. The caller must
// call stop.
func (a *Archive) openObject(ctx context.Context, name string) (content *watchedReader, stop func()) {
	r, w := io.Pipe()
	unwatch := context.AfterFunc(ctx, func() { w.CloseWithError(ctx.Err()) })
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		err := download(ctx, a.store, name, w)
		if errors.Is(err, fs.ErrNotExist) {
			err = a.damage(name, errMissing)
		}
		w.CloseWithError(err)
	}()
	return &watchedReader{Reader: r}, func() {
		unwatch()
		r.Close()
		<-ended
	}
}

// watchedReader remembers the first error other than io.EOF, which its user may have wrapped beyond recognition.
type watchedReader struct {
	io.Reader
	err error
}

func (r *watchedReader) Read(b []byte) (int, error) {
	n, err := r.Reader.Read(b)
	if err != io.EOF && r.err == nil {
		r.err = err
	}
	return n, err
}

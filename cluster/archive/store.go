package archive

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/cluster/disk"
	"github.com/tokengrove/grove/cluster/s3"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/internal/lazyregexp"
)

// Store holds the objects of one archive. Names are relative, with slashes. A Store is safe for
// concurrent use.
type Store interface {
	// Init makes room for a new archive.
	Init(ctx context.Context) error
	// Create stores an object durably. The error wraps fs.ErrExist if the name is taken.
	Create(ctx context.Context, name string, data []byte) error
	// Replace stores an object in place of another one, in one step. It may take effect long after an error, so
	// all contents for one name must be equivalent.
	Replace(ctx context.Context, name string, data []byte) error
	// Upload stores a large object under a name that no other writer uses.
	Upload(ctx context.Context, name string, content *io.SectionReader) error
	// Get returns an object. The error wraps fs.ErrNotExist if there is none.
	Get(ctx context.Context, name string) ([]byte, error)
	// List returns the sorted names of the objects and folders in a folder, without the folder's name.
	List(ctx context.Context, folder string) ([]string, error)
	// ListVersions is List with the versions of the objects.
	ListVersions(ctx context.Context, folder string) ([]Listed, error)
	// Delete deletes an object, or an empty folder. A missing one is no error. It may take effect long after an
	// error, so the name must not be used again.
	Delete(ctx context.Context, name string) error
	// URL returns the location of an object for an operator.
	URL(name string) string
	Close()
}

// Listed is an object in a folder. Its Version changes when somebody writes to it.
type Listed struct{ Name, Version string }

// OpenStore returns the store at a location. It sends nothing. s3Secret is the S3Target.Secret in clear, and
// getenv provides the credentials for a bucket without an access key ID.
func OpenStore(l fsm.ArchiveLocation, s3Secret string, getenv func(string) string) (Store, error) {
	if l.S3 == nil {
		return folderStore(l.PathPrefix), nil
	}
	c := s3.Config{Target: *l.S3, Getenv: getenv}
	c.SecretKey, c.SessionToken, _ = strings.Cut(s3Secret, "\n")
	bucket, err := s3.Open(c)
	if err != nil {
		return nil, err
	}
	return bucketStore{bucket, strings.TrimLeft(strings.TrimRight(l.PathPrefix, "/")+"/", "/")}, nil
}

// bucketStore is a Store in S3.
type bucketStore struct {
	bucket *s3.Bucket
	prefix string
}

func (bucketStore) Init(context.Context) error { return nil }

func (s bucketStore) Create(ctx context.Context, name string, data []byte) error {
	return s.bucket.Create(ctx, s.prefix+name, data)
}

func (s bucketStore) Replace(ctx context.Context, name string, data []byte) error {
	return s.bucket.Replace(ctx, s.prefix+name, data)
}

func (s bucketStore) Upload(ctx context.Context, name string, content *io.SectionReader) error {
	return s.bucket.UploadIfMissing(ctx, s.prefix+name, content)
}

func (s bucketStore) Get(ctx context.Context, name string) ([]byte, error) {
	data, err := s.bucket.Get(ctx, s.prefix+name)
	if s3.IsMissing(err) {
		return nil, fmt.Errorf("reading %s: %w", s.URL(name), fs.ErrNotExist)
	}
	return data, err
}

func (s bucketStore) List(ctx context.Context, folder string) (names []string, err error) {
	files, err := s.ListVersions(ctx, folder)
	for _, file := range files {
		names = append(names, file.Name)
	}
	return names, err
}

func (s bucketStore) ListVersions(ctx context.Context, folder string) (files []Listed, err error) {
	prefix := s.prefix + folder + "/"
	objects, err := s.bucket.List(ctx, prefix)
	for _, o := range objects {
		files = append(files, Listed{strings.TrimSuffix(strings.TrimPrefix(o.Key, prefix), "/"), o.Version})
	}
	slices.SortFunc(files, func(a, b Listed) int { return strings.Compare(a.Name, b.Name) })
	return files, err
}

func (s bucketStore) Delete(ctx context.Context, name string) error {
	return s.bucket.Delete(ctx, s.prefix+name)
}

func (s bucketStore) URL(name string) string { return s.bucket.URL(s.prefix + name) }
func (s bucketStore) Close()                 { s.bucket.Close() }

// folderStore is a Store in a directory, which the nodes share.
type folderStore string

func (s folderStore) Init(context.Context) error { return disk.MkdirAll(s.URL(keyFolder)) }

// checkMounted fails if the directory is no longer that of Init. Otherwise a writer would fill the empty
// mount point of a lost file system, and a reader would take that for an archive without claims.
func (s folderStore) checkMounted() error {
	_, err := os.Stat(s.URL(keyFolder))
	if errors.Is(err, fs.ErrNotExist) { // a job that deletes old files may have taken only that folder
		_, err = os.Stat(s.URL(baseFolder))
	}
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w at %s", ErrEmpty, s)
	}
	return err
}

func (s folderStore) Create(ctx context.Context, name string, data []byte) error {
	return s.write(ctx, name, bytes.NewReader(data), os.Link)
}

func (s folderStore) Replace(ctx context.Context, name string, data []byte) error {
	return s.write(ctx, name, bytes.NewReader(data), os.Rename)
}

const (
	partialPattern = ".*.tmp"
	// partialAge is the age at which a partial file is taken for the leftover of a crash.
	partialAge = 24 * time.Hour
)

// partialName matches the names that partialPattern has given, and no files of other programs.
var partialName = lazyregexp.New(`^\.\d+\.tmp$`)

// Upload also deletes the partial files beside the object, which may be as large.
func (s folderStore) Upload(ctx context.Context, name string, content *io.SectionReader) error {
	dir := filepath.Dir(s.URL(name))
	partial, _ := fs.Glob(os.DirFS(dir), partialPattern) // the pattern is valid
	for _, file := range partial {
		if !partialName.MatchString(file) {
			continue
		}
		if info, err := os.Stat(filepath.Join(dir, file)); err == nil && time.Since(info.ModTime()) > partialAge {
			os.Remove(filepath.Join(dir, file))
		}
	}
	return s.write(ctx, name, content, os.Link)
}

// write fills a temporary file, and gives it its name with link. Unlike os.Rename, os.Link replaces nothing.
func (s folderStore) write(ctx context.Context, name string, content io.Reader, link func(from, to string) error) error {
	dir := filepath.Dir(s.URL(name))
	if err := cmp.Or(ctx.Err(), s.checkMounted()); err != nil {
		return err
	}
	if err := disk.MkdirAll(dir); err != nil {
		return err
	}
	f, err := disk.CreateTemp(dir, partialPattern)
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	_, err = io.Copy(f, content)
	// A write that was abandoned meanwhile must not appear long afterwards.
	if err := errors.Join(err, f.Sync(), f.Close(), ctx.Err()); err != nil {
		return err
	}
	if err := link(f.Name(), s.URL(name)); err != nil {
		return err
	}
	return disk.SyncDir(dir)
}

func (s folderStore) Get(ctx context.Context, name string) ([]byte, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	data, err := os.ReadFile(s.URL(name))
	if err != nil {
		return nil, cmp.Or(s.checkMounted(), err)
	}
	return data, nil
}

func (s folderStore) List(_ context.Context, folder string) (names []string, err error) {
	entries, err := os.ReadDir(s.URL(folder))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, s.checkMounted()
	}
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names, err
}

func (s folderStore) ListVersions(ctx context.Context, folder string) (files []Listed, err error) {
	names, err := s.List(ctx, folder)
	for _, name := range names {
		if info, err := os.Stat(s.URL(folder + "/" + name)); err == nil {
			files = append(files, Listed{name, fileVersion(info)})
		} else if !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	return files, err
}

func (s folderStore) Delete(ctx context.Context, name string) error {
	if err := os.Remove(s.URL(name)); !errors.Is(err, fs.ErrNotExist) {
		return errors.Join(err, ctx.Err())
	}
	return nil
}

func (s folderStore) URL(name string) string { return filepath.Join(string(s), name) }
func (folderStore) Close()                   {}

package s3test

import (
	"io"
	"net/http"
	"strings"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"
)

func newMemoryStore(backend *s3mem.Backend) http.Handler {
	api := gofakes3.New(backend).Server()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.Contains(r.Header.Get("Authorization"), "Credential="+AccessKeyID+"/") {
			refuse(w, r, http.StatusForbidden, "InvalidAccessKeyId")
			return
		}
		api.ServeHTTP(w, r)
	})
}

// MemoryBucket is the bucket of a Memory.
const MemoryBucket = "backups"

// Memory is the handler of a server in memory, for a program that chooses the listener itself. Its
// other methods bypass the faults.
type Memory struct {
	Faults
	backend *s3mem.Backend
	store   http.Handler
}

// NewMemory returns a store with an empty bucket.
func NewMemory() (*Memory, error) {
	backend := s3mem.New()
	return &Memory{backend: backend, store: newMemoryStore(backend)}, backend.CreateBucket(MemoryBucket)
}

// ServeHTTP implements http.Handler.
func (m *Memory) ServeHTTP(w http.ResponseWriter, r *http.Request) { m.serveFrom(m.store, w, r) }

// Get returns the content of an object.
func (m *Memory) Get(key string) ([]byte, error) {
	o, err := m.backend.GetObject(MemoryBucket, key, nil)
	if err != nil {
		return nil, err
	}
	defer o.Contents.Close()
	return io.ReadAll(o.Contents)
}

// Keys returns the keys of all objects in MemoryBucket.
func (m *Memory) Keys() (keys []string) {
	list, err := m.backend.ListBucket(MemoryBucket, nil, gofakes3.ListBucketPage{})
	if err != nil {
		return nil // a client has deleted the bucket
	}
	for _, o := range list.Contents {
		keys = append(keys, o.Key)
	}
	return keys
}

// Package imagetest builds OCI images, and serves them from a registry in the process of a test.
package imagetest

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/static"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

// Entry is a member of an archive. It is a regular file unless Type says otherwise.
type Entry struct {
	Name, Content string
	Type          byte
	Link          string
	// Size, if set, is what the header claims. The archive ends after that header.
	Size int64
}

// Archive returns an uncompressed layer.
func Archive(entries ...Entry) []byte {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, e := range entries {
		header := &tar.Header{Name: e.Name, Typeflag: e.Type, Linkname: e.Link, Mode: 0o644, Size: int64(len(e.Content)) + e.Size}
		if err := w.WriteHeader(header); err != nil {
			panic(err)
		}
		if e.Size > 0 {
			return b.Bytes()
		}
		io.WriteString(w, e.Content)
	}
	w.Close()
	return b.Bytes()
}

// Image returns an image of layers, the lowest first.
func Image(layers ...[]byte) v1.Image {
	image := empty.Image
	for _, layer := range layers {
		var err error
		if image, err = mutate.AppendLayers(image, static.NewLayer(layer, types.DockerLayer)); err != nil {
			panic(err)
		}
	}
	return image
}

// Sum returns the value of sha256sum for a binary.
func Sum(content string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(content))) }

// Push stores an image or an index under a reference.
func Push(t testing.TB, reference string, image remote.Taggable, options ...remote.Option) {
	t.Helper()
	parsed, err := name.ParseReference(reference)
	if err == nil {
		err = remote.Push(parsed, image, options...)
	}
	if err != nil {
		t.Fatalf("pushing %s: %v", reference, err)
	}
}

// Fault answers a request in place of the registry, which it may call.
type Fault func(w http.ResponseWriter, r *http.Request, registry http.Handler)

// Registry is a registry on loopback.
type Registry struct {
	Host string
	// Requests counts all requests, and BlobReads the downloads of layers and configurations.
	Requests, BlobReads atomic.Int32
	fault               atomic.Pointer[Fault]
}

// NewRegistry starts an empty registry, which ends with the test.
func NewRegistry(t testing.TB) *Registry {
	reg, store := &Registry{}, registry.New(registry.Logger(log.New(io.Discard, "", 0)))
	reg.SetFault(nil)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if reg.Requests.Add(1); IsBlobRead(r) {
			reg.BlobReads.Add(1)
		}
		if fault := *reg.fault.Load(); fault != nil {
			fault(w, r, store)
		} else {
			store.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
	})
	reg.Host = server.Listener.Addr().String()
	return reg
}

// SetFault gives all later requests to f. nil ends the fault.
func (reg *Registry) SetFault(f Fault) { reg.fault.Store(&f) }

// IsBlobRead reports whether r downloads a layer or a configuration.
func IsBlobRead(r *http.Request) bool {
	return r.Method == http.MethodGet && strings.Contains(r.URL.Path, "/blobs/")
}

// Down answers like a proxy without its registry.
func Down(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
	http.Error(w, "the registry is down", http.StatusBadGateway)
}

// Hang never answers.
func Hang(_ http.ResponseWriter, r *http.Request, _ http.Handler) { <-r.Context().Done() }

// EditBlobs returns a fault that announces the real length of each blob, and sends what edit makes of it.
func EditBlobs(edit func(blob []byte) []byte) Fault {
	return func(w http.ResponseWriter, r *http.Request, registry http.Handler) {
		if !IsBlobRead(r) {
			registry.ServeHTTP(w, r)
			return
		}
		whole := httptest.NewRecorder()
		registry.ServeHTTP(whole, r)
		w.Header().Set("Content-Length", fmt.Sprint(whole.Body.Len()))
		w.Write(edit(whole.Body.Bytes()))
	}
}

// Cut closes the connection in the middle of each blob.
func Cut(w http.ResponseWriter, r *http.Request, registry http.Handler) {
	EditBlobs(func(blob []byte) []byte { return blob[:len(blob)/2] })(w, r, registry)
}

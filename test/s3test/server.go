// Package s3test runs an S3 server on loopback whose faults a test controls.
package s3test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"
)

// The only bucket, and the credentials. The server checks the key ID, but no signature.
const (
	Bucket      = "backups"
	AccessKeyID = "TESTACCESSKEY"
	SecretKey   = "test-secret-access-key"
)

// Server is an S3 server that keeps its objects in memory.
type Server struct {
	URL string
	// Down makes every request fail with a 503. Corrupt changes the first byte of every download.
	Down, Corrupt atomic.Bool
	// LastUpload holds the headers of the last PUT.
	LastUpload atomic.Pointer[http.Header]

	t       testing.TB
	backend *s3mem.Backend
	api     http.Handler
}

// Start starts a server that ends with the test.
func Start(t testing.TB) *Server {
	s := &Server{t: t, backend: s3mem.New()}
	if err := s.backend.CreateBucket(Bucket); err != nil {
		t.Fatal(err)
	}
	s.api = gofakes3.New(s.backend).Server()
	server := httptest.NewServer(http.HandlerFunc(s.serve))
	t.Cleanup(server.Close)
	s.URL = server.URL
	return s
}

func (s *Server) serve(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodPut {
		s.LastUpload.Store(new(r.Header.Clone()))
	}
	switch {
	case s.Down.Load():
		w.WriteHeader(http.StatusServiceUnavailable)
	case !strings.Contains(r.Header.Get("Authorization"), "Credential="+AccessKeyID+"/"):
		w.WriteHeader(http.StatusForbidden)
		io.WriteString(w, "<Error><Code>InvalidAccessKeyId</Code><Message>unknown key</Message></Error>")
	case s.Corrupt.Load() && r.Method == http.MethodGet && r.URL.RawQuery == "":
		s.api.ServeHTTP(&corruptingWriter{ResponseWriter: w}, r)
	default:
		s.api.ServeHTTP(w, r)
	}
}

type corruptingWriter struct {
	http.ResponseWriter
	done bool
}

func (w *corruptingWriter) Write(b []byte) (int, error) {
	if !w.done && len(b) > 0 {
		b, w.done = append([]byte{^b[0]}, b[1:]...), true
	}
	return w.ResponseWriter.Write(b)
}

// Keys returns the sorted keys of all objects.
func (s *Server) Keys() (keys []string) {
	list, err := s.backend.ListBucket(Bucket, nil, gofakes3.ListBucketPage{})
	if err != nil {
		s.t.Fatal(err)
	}
	for _, o := range list.Contents {
		keys = append(keys, o.Key)
	}
	return keys
}

// Put stores an object.
func (s *Server) Put(key, content string) {
	meta := map[string]string{"Last-Modified": "Thu, 01 Jan 2026 00:00:00 GMT"}
	if _, err := s.backend.PutObject(Bucket, key, meta, strings.NewReader(content), int64(len(content)), nil); err != nil {
		s.t.Fatal(err)
	}
}

// Environment returns the variables with which a client uses this server, and never looks for
// credentials elsewhere.
func (s *Server) Environment() []string {
	return []string{
		"AWS_ENDPOINT_URL_S3=" + s.URL, "AWS_ACCESS_KEY_ID=" + AccessKeyID, "AWS_SECRET_ACCESS_KEY=" + SecretKey,
		"AWS_REGION=us-east-1", "AWS_EC2_METADATA_DISABLED=true",
	}
}

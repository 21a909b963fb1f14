// Package s3test runs an S3 server on loopback whose faults a test controls.
//
// By default a small server keeps the objects in memory. If GROVE_S3_SERVER has the URL of a real store
// that knows the credentials below, the requests go there. Each test then has a new bucket, and deletes
// it at its end.
//
// # A real server
//
// scripts/radosgw starts Ceph's S3 gateway on loopback, runs a command against it, and stops it
// again. It needs Debian's packages "radosgw", "ceph-mon" and "ceph-osd", and the ports 7480 and
// 7481. CI does not run it.
//
//	scripts/radosgw go test ./cluster/s3 ./test/e2e/seal -count=1 -run 'Upload|Region|S3'
//
// For another store, set GROVE_S3_SERVER to its URL. The store must know the credentials of this
// package, let them create buckets, and have a KMS key alias/backups.
package s3test

import (
	"cmp"
	"context"
	"crypto/rand"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/johannesboyne/gofakes3/backend/s3mem"
	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

// The credentials. The server in memory checks the key ID, but no signature.
const (
	AccessKeyID = "TESTACCESSKEY"
	SecretKey   = "test-secret-access-key"
)

// Server is an S3 server with one bucket.
type Server struct {
	URL, Bucket string
	Faults
	// LastUpload holds the headers of the last PUT.
	LastUpload atomic.Pointer[http.Header]
	// BeforeUpload runs once, while the next upload waits.
	BeforeUpload atomic.Pointer[func()]

	t      testing.TB
	store  http.Handler
	client *minio.Client // bypasses the faults
}

// Start starts a server that ends with the test.
func Start(t testing.TB) *Server {
	s := &Server{t: t, Bucket: "backups-" + strings.ToLower(rand.Text()[:8]), store: newMemoryStore(s3mem.New())}
	if address := os.Getenv("GROVE_S3_SERVER"); address != "" {
		s.store = newProxy(t, address)
	}
	direct, faulty := httptest.NewServer(s.store), httptest.NewServer(http.HandlerFunc(s.serve))
	s.URL = faulty.URL
	t.Cleanup(direct.Close)
	var err error
	s.client, err = minio.New(direct.Listener.Addr().String(), &minio.Options{
		Creds: credentials.NewStaticV4(AccessKeyID, SecretKey, ""), Region: "us-east-1",
		Transport: direct.Client().Transport,
	})
	s.must(err)
	s.must(s.client.MakeBucket(t.Context(), s.Bucket, minio.MakeBucketOptions{}))
	t.Cleanup(func() {
		faulty.Close()
		s.removeBucket()
	})
	return s
}

func (s *Server) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatalf("the S3 server: %v", err)
	}
}

func (s *Server) removeBucket() {
	var err error
	for _, key := range s.Keys() {
		err = cmp.Or(err, s.client.RemoveObject(context.Background(), s.Bucket, key, minio.RemoveObjectOptions{}))
	}
	if err = cmp.Or(err, s.client.RemoveBucket(context.Background(), s.Bucket)); err != nil {
		s.t.Logf("the bucket %s remains: %v", s.Bucket, err)
	}
}

// newProxy passes requests to a real store. It keeps their header Host, which the signature covers.
func newProxy(t testing.TB, address string) http.Handler {
	u, err := url.Parse(address)
	if err != nil {
		t.Fatalf("GROVE_S3_SERVER: %v", err)
	}
	transport := &http.Transport{DisableCompression: true}
	t.Cleanup(transport.CloseIdleConnections)
	return &httputil.ReverseProxy{Transport: transport, Rewrite: func(r *httputil.ProxyRequest) {
		r.Out.URL.Scheme, r.Out.URL.Host = u.Scheme, u.Host
	}}
}

func (s *Server) serve(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodPut {
		s.LastUpload.Store(new(r.Header.Clone()))
		if hook := s.BeforeUpload.Swap(nil); hook != nil {
			(*hook)()
		}
	}
	s.serveFrom(s.store, w, r)
}

// Keys returns the sorted keys of all objects.
func (s *Server) Keys() (keys []string) {
	for o := range s.client.ListObjectsIter(context.Background(), s.Bucket, minio.ListObjectsOptions{Recursive: true}) {
		s.must(o.Err)
		keys = append(keys, o.Key)
	}
	return keys
}

// Put stores an object.
func (s *Server) Put(key, content string) {
	options := minio.PutObjectOptions{DisableContentSha256: true}
	_, err := s.client.PutObject(s.t.Context(), s.Bucket, key, strings.NewReader(content), int64(len(content)), options)
	s.must(err)
}

// Remove deletes an object.
func (s *Server) Remove(key string) {
	s.must(s.client.RemoveObject(s.t.Context(), s.Bucket, key, minio.RemoveObjectOptions{}))
}

// Environment returns the variables with which a client uses this server, and never looks for
// credentials elsewhere.
func (s *Server) Environment() []string {
	return []string{
		"AWS_ENDPOINT_URL_S3=" + s.URL, "AWS_ACCESS_KEY_ID=" + AccessKeyID, "AWS_SECRET_ACCESS_KEY=" + SecretKey,
		"AWS_REGION=us-east-1", "AWS_EC2_METADATA_DISABLED=true",
	}
}

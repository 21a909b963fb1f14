package sites

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/test/grovetest"
	"github.com/tokengrove/grove/test/s3test"
)

// fields is the body of a request.
type fields = map[string]any

const (
	requestTimeout = 10 * time.Second
	// insistTimeout covers an election on a busy machine.
	insistTimeout = 40 * time.Second
	retryPause    = 100 * time.Millisecond
)

// site is a cluster with its own way to the store and to the receiver of webhooks.
type site struct {
	Cluster
	root      string
	nodes     []*grovetest.Node
	server    *http.Server
	url       string // of the server
	storeDown atomic.Bool
}

func startSite(ctx context.Context, c Cluster, store, hooks http.Handler) (s *site, err error) {
	s = &site{Cluster: c}
	if s.root, err = c.Start(ctx); err != nil {
		return nil, err
	}
	for _, n := range c.Nodes() {
		s.nodes = append(s.nodes, &grovetest.Node{Name: n.Name, URL: n.URL})
	}
	listener, err := net.Listen("tcp", net.JoinHostPort(c.Host(), "0"))
	if err != nil {
		return nil, err
	}
	s.url = "http://" + listener.Addr().String()
	s.server = &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case s.url+r.URL.Path == s.hookURL():
			hooks.ServeHTTP(w, r)
		case s.storeDown.Load():
			w.WriteHeader(http.StatusServiceUnavailable)
		default:
			store.ServeHTTP(w, r)
		}
	})}
	go s.server.Serve(listener) // until the server is closed
	return s, nil
}

func (s *site) hookURL() string { return s.url + "/hook" }

// location returns the fields of the archive, and one more.
func (s *site) location(name string, value any) fields {
	return fields{
		"storage_type": "aws-s3", "path_prefix": "sites", "aws_s3_bucket": s3test.MemoryBucket, "aws_s3_endpoint": s.url,
		"aws_access_key_id": s3test.AccessKeyID, "aws_secret_access_key": s3test.SecretKey, name: value,
	}
}

func (s *site) all() (numbers []int) {
	for i := range s.nodes {
		numbers = append(numbers, i)
	}
	return numbers
}

// call sends one request to a node. The status is 0 if there is no answer.
func (s *site) call(ctx context.Context, node int, method, path, token string, body any) grovetest.Response {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	r, err := s.nodes[node%len(s.nodes)].Call(ctx, method, path, token, body)
	if err != nil {
		r.Raw = err.Error()
	}
	return r
}

// insist tries one node after the other until one decides the request. A refusal is an error, too.
func (s *site) insist(ctx context.Context, method, path, token string, body any) (r grovetest.Response, err error) {
	for node, end := 0, time.Now().Add(insistTimeout); ctx.Err() == nil && time.Now().Before(end); node++ {
		if r = s.call(ctx, node, method, path, token, body); r.Status != 0 && r.Status < 500 {
			break
		}
		task.Sleep(ctx, retryPause)
	}
	if !succeeded(r) {
		err = fmt.Errorf("%s %s: status %d: %s", method, path, r.Status, r.Raw)
	}
	return r, err
}

func succeeded(r grovetest.Response) bool { return r.Status/100 == 2 }

// leader waits for a leader, and returns its number. It returns 0 if there is none in time.
func (s *site) leader(ctx context.Context) (node int) {
	grovetest.Await(ctx, "a leader", func() bool {
		node = slices.IndexFunc(s.all(), func(i int) bool {
			return s.call(ctx, i, "GET", "sys/leader", "", nil).Body["is_self"] == true
		})
		return node >= 0
	})
	return max(0, node)
}

func (s *site) awaitStatus(ctx context.Context, token, text string) error {
	return grovetest.Await(ctx, "a status with "+text, func() bool {
		return strings.Contains(s.call(ctx, 0, "GET", archivePath+"status", token, nil).Raw, text)
	})
}

// mustRefuse sends writes and reads to all nodes for some time. None may succeed.
func (s *site) mustRefuse(ctx context.Context, token string, d time.Duration) error {
	for node, end := 0, time.Now().Add(d); ctx.Err() == nil && time.Now().Before(end); node++ {
		for _, route := range [][2]string{{"POST", "auth/token/create"}, {"GET", "auth/token/lookup-self"}} {
			if succeeded(s.call(ctx, node, route[0], route[1], token, nil)) {
				return violated(Fence, "a site that is not the primary has served %s", route)
			}
		}
		task.Sleep(ctx, retryPause/10)
	}
	return ctx.Err()
}

// receiver records the calls of webhooks.
type receiver struct {
	mu    sync.Mutex
	calls []hookCall
}

type hookCall struct{ from, lease string }

// ServeHTTP implements http.Handler.
func (rc *receiver) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	io.Copy(io.Discard, r.Body)
	rc.mu.Lock()
	defer rc.mu.Unlock()
	rc.calls = append(rc.calls, hookCall{r.RemoteAddr, r.Header.Get("X-Grove-Id")})
}

// has reports whether a node of a site has announced the end of a lease. A site has a network of 256 addresses.
func (rc *receiver) has(from *site, lease string) bool {
	network := from.Host()[:strings.LastIndex(from.Host(), ".")+1]
	rc.mu.Lock()
	defer rc.mu.Unlock()
	return slices.ContainsFunc(rc.calls, func(c hookCall) bool {
		return strings.HasPrefix(c.from, network) && c.lease != "" && strings.HasSuffix(lease, c.lease)
	})
}

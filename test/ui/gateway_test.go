package ui

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/tokengrove/grove/test/freeport"
	"github.com/tokengrove/grove/test/poll"
)

// nginx protects an application with the configuration of the manual.
type nginx struct {
	t            *testing.T
	address, dir string
}

func startNginx(t *testing.T, s *server) *nginx {
	t.Helper()
	program, err := exec.LookPath("nginx")
	if err != nil {
		if program, err = exec.LookPath("/usr/sbin/nginx"); err != nil {
			t.Skip("NO nginx: API keys are not tested from end to end (Debian: apt-get install nginx)")
		}
	}
	port, err := freeport.Get(1)
	if err != nil {
		t.Fatal(err)
	}
	example, err := os.ReadFile("../../docs/gateways/nginx.conf")
	if err != nil {
		t.Fatal(err)
	}
	application := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(application.Close)
	n, grove := &nginx{t, fmt.Sprint("127.0.0.1:", port), t.TempDir()}, strings.TrimPrefix(s.URL, "http://")
	config := strings.NewReplacer(
		"127.0.0.1:8080", n.address, "http://127.0.0.1:3000", application.URL, "127.0.0.1:8200", grove, "127.0.0.1:8210", grove, "127.0.0.1:8220", grove,
		"access_log off", "access_log nginx.log", "error_log stderr", "error_log nginx.log",
	).Replace(string(example))
	if err := os.WriteFile(filepath.Join(n.dir, "nginx.conf"), []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	process := exec.CommandContext(t.Context(), program, "-p", n.dir, "-c", "nginx.conf", "-e", "nginx.log", "-g", "daemon off; master_process off;")
	if err := process.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { process.Wait() }) // the end of the test has killed it
	poll.Until(t, "nginx listens", func() bool {
		conn, err := net.Dial("tcp", n.address)
		return err == nil && conn.Close() == nil
	})
	return n
}

// want sends a request such as "GET /orders" with a key, and checks its status.
func (n *nginx) want(request, key string, status int) {
	n.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	rq, _ := http.NewRequest(method, "http://"+n.address+path, nil)
	rq.Header.Set("Authorization", "Bearer "+key)
	rs, err := http.DefaultClient.Do(rq)
	if err != nil {
		n.t.Fatal(err)
	}
	if rs.Body.Close(); rs.StatusCode != status {
		n.t.Errorf("%s: got status %d, want %d", request, rs.StatusCode, status)
	}
}

func (n *nginx) log() string {
	text, err := os.ReadFile(filepath.Join(n.dir, "nginx.log"))
	if len(text) == 0 {
		n.t.Errorf("the log of nginx is empty; error %v", err)
	}
	return string(text)
}

// traffic is a proxy between browsers and a server. It records what proxies log and caches store.
type traffic struct {
	URL      string
	mu       sync.Mutex
	recorded bytes.Buffer
}

func watchTraffic(t *testing.T, s *server) *traffic {
	tr := new(traffic)
	target, _ := url.Parse(s.URL)
	proxy := httptest.NewServer(&httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(target)
			r.Out.Host = r.In.Host
			r.Out.Header.Del("Accept-Encoding") // the transport then decompresses the response
		},
		ModifyResponse: tr.record,
		ErrorHandler:   func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) },
	})
	t.Cleanup(proxy.Close)
	tr.URL = proxy.URL
	return tr
}

func (tr *traffic) record(rs *http.Response) (err error) {
	var body []byte
	if rs.Header.Get("Cache-Control") != "no-store" {
		body, err = io.ReadAll(rs.Body)
		rs.Body.Close()
		rs.Body = io.NopCloser(bytes.NewReader(body))
	}
	tr.mu.Lock()
	defer tr.mu.Unlock()
	fmt.Fprintln(&tr.recorded, rs.Request.Method, rs.Request.URL.RequestURI(), "from", rs.Request.Referer(), "to", rs.Header.Get("Location"), string(body))
	return err
}

// exposed returns all addresses, and the responses that a cache may store.
func (tr *traffic) exposed() string {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	return tr.recorded.String()
}

func (tr *traffic) count(request string) int { return strings.Count(tr.exposed(), "\n"+request) }

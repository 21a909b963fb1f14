package failure

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/grovetest"
)

// resident is the resident memory of a node's process in MB.
func resident(t *testing.T, nd *grovetest.Node) int {
	t.Helper()
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", nd.PID()))
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(b), "VmRSS:")
	kb, err := strconv.Atoi(strings.Fields(rest + " x")[0])
	if err != nil {
		t.Fatal(err)
	}
	return kb >> 10
}

// openFiles is how many files a node's process has open.
func openFiles(t *testing.T, nd *grovetest.Node) int {
	t.Helper()
	es, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", nd.PID()))
	if err != nil {
		t.Fatal(err)
	}
	return len(es)
}

// clientAt returns a client that connects from the given loopback address.
func clientAt(t *testing.T, ip string) *http.Client {
	d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(ip)}, Timeout: 30 * time.Second}
	tr := &http.Transport{DialContext: d.DialContext, MaxIdleConnsPerHost: 64}
	t.Cleanup(tr.CloseIdleConnections)
	return &http.Client{Timeout: time.Minute, Transport: tr}
}

// lookup looks a token up with itself, and returns the answer without its body.
func lookup(c *http.Client, nd *grovetest.Node, token string) (*http.Response, error) {
	rq, err := http.NewRequest("GET", nd.URL+"/v1/auth/token/lookup-self", nil)
	if err != nil {
		return nil, err
	}
	rq.Header.Set("X-Vault-Token", token)
	rs, err := c.Do(rq)
	if err != nil {
		return nil, err
	}
	defer rs.Body.Close()
	_, err = io.Copy(io.Discard, rs.Body)
	return rs, err
}

// TestFlood: while a client with a thousand connections floods a node, and is refused for the most
// part, another client is never refused.
func TestFlood(t *testing.T) {
	t.Parallel()
	c := start(t, 1, "max_requests = 4", "max_requests_waiting = 64", `max_request_wait = "1m"`)
	nd := c.Nodes[0]
	// Every request is a write: it stays in work for a sync of the disk.
	token := c.Create(nd, c.Root, map[string]any{"policies": []string{"default"}, "ttl": "1h", "num_uses": 100_000_000})
	request := "GET /v1/auth/token/lookup-self HTTP/1.1\r\nHost: x\r\nX-Vault-Token: " + token + "\r\n\r\n"
	var served, refused, wrong atomic.Int64
	var flood sync.WaitGroup
	var ended atomic.Bool
	for range 1000 {
		flood.Go(func() {
			conn, err := net.DialTimeout("tcp", strings.TrimPrefix(nd.URL, "http://"), 30*time.Second)
			if err != nil {
				wrong.Add(1)
				return
			}
			defer conn.Close()
			in := bufio.NewReaderSize(conn, 2048)
			for !ended.Load() {
				conn.SetDeadline(time.Now().Add(time.Minute))
				io.WriteString(conn, request)
				rs, err := http.ReadResponse(in, nil)
				if err != nil {
					wrong.Add(1)
					return
				}
				io.Copy(io.Discard, rs.Body)
				switch {
				case rs.StatusCode == 200:
					served.Add(1)
				case rs.StatusCode == 503 && rs.Header.Get("Retry-After") != "":
					refused.Add(1)
					// The admitted connections keep the queue full. Faster retries only cost CPU.
					<-time.After(time.Second)
				default:
					wrong.Add(1)
				}
			}
		})
	}
	c.Await("the flood is refused", func() bool { return refused.Load() > 1000 })
	other := clientAt(t, "127.0.0.2")
	for range 50 {
		if rs, err := lookup(other, nd, token); err != nil || rs.StatusCode != 200 {
			t.Errorf("another client: %v %v, want 200", err, rs)
			break
		}
	}
	ended.Store(true)
	flood.Wait()
	if wrong.Load() > 0 || served.Load() == 0 {
		t.Errorf("the flood: %d served, %d refused, %d got something else", served.Load(), refused.Load(), wrong.Load())
	}
	t.Logf("the flood: %d served, %d refused; memory %d MB", served.Load(), refused.Load(), resident(t, nd))
	if mb := resident(t, nd); mb > 512 {
		t.Errorf("%d MB, at most 512", mb)
	}
}

// TestSlowClients: clients that send their headers or bodies slowly, or do not read, hold nothing
// that others need.
func TestSlowClients(t *testing.T) {
	t.Parallel()
	c := start(t, 1, "max_requests = 4", "max_requests_waiting = 64")
	nd := c.Nodes[0]
	head := "/v1/auth/token/create HTTP/1.1\r\nHost: x\r\nX-Vault-Token: " + c.Root + "\r\n"
	whole := "GET /v1/auth/token/lookup-self HTTP/1.1\r\nHost: x\r\nX-Vault-Token: " + c.Root + "\r\n\r\n"
	for _, text := range []string{
		"POST " + head, // headers without an end
		// a body that does not come
		"POST " + head + "Content-Length: 1000\r\n\r\n{",
		// a large one
		"POST " + head + "Content-Length: 33000000\r\n\r\n" + strings.Repeat(" ", 1<<16),
		"LIST " + strings.Replace(head, "create", "accessors", 1),
		strings.Repeat(whole, 1000), // responses that are never read
	} {
		for range 100 {
			conn, err := net.DialTimeout("tcp", strings.TrimPrefix(nd.URL, "http://"), 30*time.Second)
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			conn.SetWriteDeadline(time.Now().Add(30 * time.Second))
			if _, err := io.WriteString(conn, text); err != nil {
				t.Fatal(err)
			}
		}
	}
	other := clientAt(t, "127.0.0.2")
	for range 200 {
		rs, err := lookup(other, nd, c.Root)
		if err != nil || rs.StatusCode != 200 {
			t.Fatalf("another client: %v %v, want 200", err, rs)
		}
	}
	if mb := resident(t, nd); mb > 512 {
		t.Errorf("%d MB, at most 512", mb)
	}
}

// TestStoppedFollower suspends a follower. The other nodes keep serving with bounded memory and
// open files, and the follower catches up when it resumes.
func TestStoppedFollower(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	leader := slices.Index(c.Nodes, c.AwaitLeader())
	stopped, others := c.Nodes[(leader+1)%3], []*grovetest.Node{c.Nodes[leader], c.Nodes[(leader+2)%3]}
	memory, files := map[*grovetest.Node]int{}, map[*grovetest.Node]int{}
	load := func(requests int) {
		inParallel(requests, func(i int) {
			nd := others[i%len(others)]
			a, err := e2etest.Call(nd, "POST", "auth/token/create", c.Root, map[string]any{"policies": []string{"default"}, "ttl": "1h"})
			if err == nil && a.Status == 200 {
				a, err = e2etest.Call(nd, "GET", "auth/token/lookup-self", a.Text("auth", "client_token"), nil)
			}
			if (err != nil || a.Status != 200) && !t.Failed() {
				t.Errorf("%s: %v %d %s", nd.Name, err, a.Status, a.Raw)
			}
		})
	}
	load(1000)
	for _, nd := range others {
		memory[nd], files[nd] = resident(t, nd), openFiles(t, nd)
	}
	stopped.Signal(syscall.SIGSTOP)
	load(5000)
	last := c.Create(others[0], c.Root, nil)
	for _, nd := range others {
		if mb := resident(t, nd); mb > 2*memory[nd]+128 {
			t.Errorf("%s: memory grew from %d to %d MB while a follower was stopped", nd.Name, memory[nd], mb)
		}
		if n := openFiles(t, nd); n > files[nd]+100 {
			t.Errorf("%s: open files grew from %d to %d while a follower was stopped", nd.Name, files[nd], n)
		}
	}
	stopped.Signal(syscall.SIGCONT)
	c.AwaitStatus(200, stopped, "GET", "auth/token/lookup-self", last, nil)
}

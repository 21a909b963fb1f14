package e2e

import (
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/grovetest"
)

// smallNode is a node with 256 MiB. Its Go memory limit is what it would derive from a container.
type smallNode struct {
	*cluster
	node *grovetest.Node
}

const smallNodeMiB = 256

// boot starts the process under a hard limit. The limit of the data segment also counts about
// 170 MiB that the Go runtime maps and never uses, so kill checks the resident memory, too.
func (c *smallNode) boot() {
	c.T.Helper()
	c.node.Env = []string{fmt.Sprintf("GOMEMLIMIT=%dMiB", smallNodeMiB*9/10)}
	c.Restart(c.node)
	limit := unix.Rlimit{Cur: (smallNodeMiB + 170) << 20, Max: (smallNodeMiB + 170) << 20}
	if err := unix.Prlimit(c.node.PID(), unix.RLIMIT_DATA, &limit, nil); err != nil {
		c.T.Fatal(err)
	}
}

// kill ends the process and checks the most memory that it has had. The pages of the binary do not
// count, because a container drops them under pressure. They are shared memory if the binary lies in /dev/shm.
func (c *smallNode) kill() {
	c.T.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", c.node.PID()))
	if err != nil {
		c.T.Fatal(err)
	}
	mib := func(field string) int {
		_, rest, _ := strings.Cut(string(status), field)
		kib, err := strconv.Atoi(strings.Fields(rest + " x")[0])
		if err != nil {
			c.T.Fatal(err)
		}
		return kib >> 10
	}
	peak := mib("VmHWM:") - mib("RssFile:") - mib("RssShmem:")
	if c.T.Logf("peak memory: %d MiB", peak); peak > smallNodeMiB {
		c.T.Errorf("peak memory %d MiB, want at most %d", peak, smallNodeMiB)
	}
	c.node.Kill()
}

// fill repeats a write from several clients until it is refused, and checks the refusal.
func (c *smallNode) fill(write func() (grovetest.Response, error)) {
	c.T.Helper()
	var clients sync.WaitGroup
	var accepted, warned atomic.Int64
	for range 16 {
		clients.Go(func() {
			a, err := write()
			for ; err == nil && a.Status < 300 && accepted.Add(1) < 1_000_000; a, err = write() {
				if strings.Contains(a.Raw, "of its memory budget") {
					warned.Add(1)
				}
			}
			if a.Status != 503 || !strings.Contains(a.Raw, "memory budget") || !strings.Contains(a.Raw, "Revoke tokens") {
				c.T.Errorf("got %v %d %.300s, want a 503 that names the remedy", err, a.Status, a.Raw)
			}
		})
	}
	clients.Wait()
	c.T.Logf("%d writes were accepted, %d with a warning", accepted.Load(), warned.Load())
}

// TestSmallNodeRefusesGrowth fills a node with 256 MiB in several ways. The slow ways, with many
// small objects, need GROVE_ALL_GROWTH=1.
func TestSmallNodeRefusesGrowth(t *testing.T) {
	text := func(n int) string { return strings.Repeat(rand.Text(), n/26) }
	withMeta := func(n int) func(*smallNode, string) (grovetest.Response, error) {
		return func(c *smallNode, holder string) (grovetest.Response, error) {
			return e2etest.Call(c.node, "POST", "auth/token/create", holder, map[string]any{"meta": map[string]string{"job": text(n)}})
		}
	}
	for _, tt := range []struct {
		name  string
		slow  bool
		write func(c *smallNode, holder string) (grovetest.Response, error)
	}{
		{"large tokens", false, withMeta(60_000)},
		{"cubbyholes", false, func(c *smallNode, holder string) (grovetest.Response, error) {
			a, err := withMeta(0)(c, holder)
			if a.Status != 200 {
				return a, err
			}
			return e2etest.Call(c.node, "POST", "cubbyhole/k", a.Text("auth", "client_token"), map[string]string{"v": text(200_000)})
		}},
		{"tokens with 900 bytes", true, withMeta(900)},
		{"small tokens", true, withMeta(0)},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if tt.slow && os.Getenv("GROVE_ALL_GROWTH") == "" {
				t.Skip("needs GROVE_ALL_GROWTH=1")
			}
			c := &smallNode{cluster: newCluster(t, 1)}
			c.node = c.Nodes[0]
			c.boot()
			c.Initialize()
			c.Write("sys/policies/acl/ci", map[string]any{"policy": `path "auth/token/create" { capabilities = ["update"] }`})
			c.Write("sys/policies/acl/admin", map[string]any{"policy": `path "*" { capabilities = ["read", "update", "sudo"] }`})
			c.Write("sys/auth/userpass", map[string]any{"type": "userpass"})
			c.Write("auth/userpass/users/ada", map[string]any{"password": "secret", "token_policies": "admin"})
			holder := c.Create(c.node, c.Root, map[string]any{"policies": []string{"ci"}})
			c.Await("the cluster has a memory budget", func() bool {
				return c.Expect(200, c.node, "GET", "sys/grove/memory", c.Root, nil).Text("data", "smallest_voter") != ""
			})
			c.fill(func() (grovetest.Response, error) { return tt.write(c, holder) })

			for range 2 {
				c.kill()
				c.boot()
				c.AwaitStatus(200, c.node, "GET", "auth/token/lookup-self", holder, nil)
				c.Expect(503, c.node, "POST", "auth/token/create", holder, nil)
			}
			if a := c.Expect(200, c.node, "POST", "auth/token/renew-self", holder, nil); !strings.Contains(a.Raw, "of its memory budget") {
				t.Errorf("a renewal got %s, want a warning", a.Raw)
			}
			if a := c.Expect(200, c.node, "GET", "sys/metrics?format=prometheus", c.Root, nil); !strings.Contains(a.Raw, "memory_refusals_total 1") {
				t.Errorf("got the metrics %s, want one refusal", a.Raw)
			}
			c.Write("sys/audit/file", map[string]any{"type": "file", "options": map[string]string{"file_path": filepath.Join(t.TempDir(), "audit")}})
			admin := c.Expect(200, c.node, "POST", "auth/userpass/login/ada", "", map[string]string{"password": "secret"}).Text("auth", "client_token")
			c.Expect(204, c.node, "POST", "auth/token/revoke", admin, map[string]string{"token": holder})
			c.AwaitStatus(200, c.node, "POST", "auth/token/create", c.Root, nil)
			c.kill()
		})
	}
}

func TestBudgetFollowsMemoryAndOperator(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	nd := c.Nodes[0]
	awaitBudget := func(mib int) {
		t.Helper()
		c.Await(fmt.Sprintf("the budget has %d MiB", mib), func() bool {
			a, _ := e2etest.Call(nd, "GET", "sys/grove/memory", c.Root, nil)
			return strings.Contains(a.Raw, fmt.Sprintf(`"budget_bytes":%d,`, mib<<20))
		})
	}
	nd.Env = []string{"GOMEMLIMIT=128MiB"}
	c.Restart(nd)
	c.Initialize()
	awaitBudget(32)
	nd.Kill()
	nd.Env = []string{"GOMEMLIMIT=256MiB"}
	c.Restart(nd)
	awaitBudget(64)
	c.Expect(400, nd, "POST", "sys/grove/memory", c.Root, map[string]string{"budget": "much"})
	c.Expect(204, nd, "POST", "sys/grove/memory", c.Root, map[string]string{"budget": "2MiB"})
	awaitBudget(2)
	c.Expect(204, nd, "POST", "sys/grove/memory", c.Root, map[string]string{"budget": "auto"})
	awaitBudget(64)
}

// A page must refuse a dead token before it reads the form.
func TestFormWithoutLiveTokenIsNotRead(t *testing.T) {
	t.Parallel()
	c := start(t, 1)
	body, unfinished := io.Pipe()
	defer unfinished.Close()
	go unfinished.Write(make([]byte, 500_000)) // more than net/http discards before it answers
	req, err := http.NewRequestWithContext(t.Context(), "POST", c.Nodes[0].URL+"/ui/tokens", body)
	if err != nil {
		t.Fatal(err)
	}
	req.ContentLength = 1_000_000
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	req.Header.Set("Cookie", "grove_session=eyJpZCI6Im5vLXN1Y2gtdG9rZW4ifQ") // {"id":"no-such-token"}
	resp, err := http.DefaultTransport.RoundTrip(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusSeeOther {
		t.Errorf("got %d, want a redirect to the sign-in page", resp.StatusCode)
	}
}

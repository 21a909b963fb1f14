// Package e2etest starts and operates the clusters of the end-to-end tests.
package e2etest

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/tokengrove/grove/test/grovetest"
	"github.com/tokengrove/grove/test/poll"
)

// Driver operates a cluster of processes, and fails its test when something does not happen in time.
type Driver struct {
	*grovetest.Cluster
	T *testing.T
}

var prebuilt = flag.String("e2e.binary", "", "absolute path of a grove binary to test instead of building one")

// Build compiles the server once for all tests of a package, and returns the path of the binary.
var Build = sync.OnceValues(func() (string, error) {
	dir, err := os.MkdirTemp("", "grove-e2e")
	if err != nil {
		return "", err
	}
	if *prebuilt != "" {
		link := filepath.Join(dir, "grove")
		return link, os.Symlink(*prebuilt, link)
	}
	return grovetest.Build(dir, "-tags="+buildTags)
})

// Main runs the tests of a package, and then removes the binary of Build.
func Main(m *testing.M) {
	poll.RaiseParallelism()
	m.Run()
	if bin, err := Build(); err == nil {
		os.RemoveAll(filepath.Dir(bin))
	}
}

// Start starts a cluster of n nodes and waits until all are voters. options are more lines of their
// configuration.
func Start(t *testing.T, n int, options ...string) *Driver {
	t.Helper()
	c := New(t, n, options...)
	c.Restart(c.Nodes...)
	c.Initialize()
	return c
}

// New configures n nodes that are not started yet, and ends their processes with the test.
func New(t *testing.T, n int, options ...string) *Driver {
	t.Helper()
	bin, err := Build()
	if err != nil {
		t.Fatal(err)
	}
	return NewOf(t, bin, n, options...)
}

// NewOf is New with another binary.
func NewOf(t *testing.T, bin string, n int, options ...string) *Driver {
	t.Helper()
	o := grovetest.Options{Server: options}
	if os.Getenv("GROVE_FAILOVERS") == "" { // measurements use the default time-outs
		o.Storage = []string{PatientTimeouts}
	}
	return NewWith(t, bin, n, o)
}

// PatientTimeouts is the storage option for processes that share the machine with other tests.
const PatientTimeouts = "performance_multiplier = 3"

// NewWith is NewOf with all options.
func NewWith(t *testing.T, bin string, n int, o grovetest.Options) *Driver {
	t.Helper()
	o.Server = append(o.Server, `audit_directory = "/"`)
	c, err := grovetest.New(bin, t.TempDir(), n, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		c.Kill()
		for _, nd := range c.Nodes {
			if t.Failed() {
				t.Logf("%s ended its log with\n%s", nd.Name, Tail(nd.Log()))
			}
		}
	})
	return &Driver{c, t}
}

// Tail returns the end of a file.
func Tail(file string) string {
	b, err := os.ReadFile(file)
	if err != nil {
		return err.Error()
	}
	return string(b[max(0, len(b)-3000):])
}

// Call sends a request once, and waits 30 seconds at most.
func Call(nd *grovetest.Node, method, path, token string, body any) (grovetest.Response, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	return nd.Call(ctx, method, path, token, body)
}

// Restart starts nodes that are not running.
func (c *Driver) Restart(nodes ...*grovetest.Node) {
	c.T.Helper()
	for _, nd := range nodes {
		if err := nd.Start(); err != nil {
			c.T.Fatal(err)
		}
	}
}

// Initialize initializes the cluster and sets Root.
func (c *Driver) Initialize() {
	c.T.Helper()
	if err := c.Cluster.Initialize(context.Background()); err != nil {
		c.T.Fatal(err)
	}
}

// Await polls until ok, or fails the test after three minutes.
func (c *Driver) Await(what string, ok func() bool) {
	c.T.Helper()
	if err := grovetest.Await(context.Background(), what, ok); err != nil {
		c.T.Fatal(err)
	}
}

// AwaitVoters waits until every node serves and the configuration has n voters.
func (c *Driver) AwaitVoters(n int) {
	c.T.Helper()
	if err := c.Cluster.AwaitVoters(context.Background(), n); err != nil {
		c.T.Fatal(err)
	}
}

// AwaitLeader waits for a node that leads.
func (c *Driver) AwaitLeader() (l *grovetest.Node) {
	c.T.Helper()
	c.Await("a leader", func() bool { l = c.Leader(context.Background()); return l != nil })
	return l
}

// Create makes a token through nd and returns it.
func (c *Driver) Create(nd *grovetest.Node, as string, body map[string]any) string {
	c.T.Helper()
	return c.Expect(200, nd, "POST", "auth/token/create", as, body).Text("auth", "client_token")
}

// Write sends a POST with the root token, which must succeed.
func (c *Driver) Write(path string, body map[string]any) grovetest.Response {
	c.T.Helper()
	a, err := Call(c.Nodes[0], "POST", path, c.Root, body)
	if err != nil || a.Status >= 300 {
		c.T.Fatalf("%s: %v %d %s", path, err, a.Status, a.Raw)
	}
	return a
}

// Expect sends a request that must be answered with the status.
func (c *Driver) Expect(status int, nd *grovetest.Node, method, path, token string, body any) grovetest.Response {
	c.T.Helper()
	a, err := Call(nd, method, path, token, body)
	if err != nil || a.Status != status {
		c.T.Fatalf("%s %s at %s: %v %d %s, want %d", method, path, nd.Name, err, a.Status, a.Raw, status)
	}
	return a
}

// AwaitStatus repeats a request until it is answered with the status.
func (c *Driver) AwaitStatus(status int, nd *grovetest.Node, method, path, token string, body any) (a grovetest.Response) {
	c.T.Helper()
	c.Await(fmt.Sprintf("%s answers %s with %d", nd.Name, path, status), func() bool {
		a, _ = Call(nd, method, path, token, body) // the status is 0 after an error
		return a.Status == status
	})
	return a
}

// KillLeaders kills and restarts the leader at even steps of the clients' progress towards total.
func (c *Driver) KillLeaders(kills int, done *atomic.Int64, total int) {
	for k := range kills {
		c.Await("the clients get on", func() bool { return int(done.Load()) >= total*(k+1)/(kills+2) || c.T.Failed() })
		l := c.AwaitLeader()
		l.Kill()
		c.Restart(l)
	}
}

// AwaitFilterVersion waits until the cluster accepts writes with filters.
func (c *Driver) AwaitFilterVersion() {
	c.T.Helper()
	c.AwaitStatus(200, c.Nodes[0], "POST", "sys/grove/tokens/revoke", c.Root, map[string]any{"filter": `role == "none"`})
}

// VaultClient is the public client of the reference, unchanged.
func VaultClient(t *testing.T, addr, token string) *api.Client {
	t.Helper()
	cfg := api.DefaultConfig()
	cfg.Address = addr
	cfg.MaxRetries = 0
	c, err := api.NewClient(cfg)
	if err != nil {
		t.Fatal(err)
	}
	c.SetToken(token)
	return c
}

// Operate runs a command against a node, and returns its output and exit code.
func (c *Driver) Operate(nd *grovetest.Node, args ...string) (output string, code int) {
	cmd := exec.CommandContext(c.T.Context(), nd.Binary, args...)
	cmd.Env = append([]string{"VAULT_ADDR=" + nd.URL, "VAULT_TOKEN=" + c.Root, "HOME=" + c.T.TempDir()}, nd.Env...)
	out, _ := cmd.CombinedOutput() // the exit code tells
	return string(out), cmd.ProcessState.ExitCode()
}

// WantOutput runs a command that must end with code and print text.
func (c *Driver) WantOutput(nd *grovetest.Node, code int, text string, args ...string) string {
	c.T.Helper()
	out, got := c.Operate(nd, args...)
	if got != code || !strings.Contains(out, text) {
		c.T.Fatalf("%v: got exit code %d and\n%s\nwant %d and %q", args, got, out, code, text)
	}
	return out
}

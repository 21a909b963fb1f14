// Package grovetest runs clusters of grove processes on loopback, for end-to-end tests.
//
//	bin, err := grovetest.Build(dir)
//	c, err := grovetest.New(bin, dir, 3, grovetest.Options{})
//	defer c.Kill()
//	err = c.Start(ctx)
//	r, err := c.Nodes[0].Call(ctx, "GET", "auth/token/lookup-self", c.Root, nil)
package grovetest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/test/freeport"
)

// Build compiles the server into dir and returns its path. args are flags of go build.
func Build(dir string, args ...string) (string, error) {
	bin := filepath.Join(dir, "grove")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	// Unlike go build, go run keeps the binary in the build cache, so the test binaries of a run share one link step.
	args = slices.Concat([]string{"run", "-exec", "cp -f"}, args, []string{"github.com/tokengrove/grove/cmd/grove", bin})
	cmd := exec.Command("go", args...)
	// The server shares the compiled packages of the tests, so it inherits their settings. The scripts
	// turn cgo on only for the race detector, and compile everything else without it.
	if os.Getenv("CGO_ENABLED") == "1" {
		cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("go %s: %w\n%s", strings.Join(args, " "), err, out)
	}
	return bin, nil
}

// Options holds extra lines for the nodes' configuration files.
type Options struct {
	Storage  []string // lines of the storage block
	Server   []string
	Listener string // lines of the listener without TLS
	// NoSealBlock omits the disabled seal "shamir", with which the nodes store their keys in clear unless Server
	// names a seal.
	NoSealBlock bool
	// CertificateFile and KeyFile add a listener with TLS; see Node.TLSURL.
	CertificateFile, KeyFile string
	// Env is the first Node.Env of each node.
	Env []string
	// Hosts places the first nodes. All others run on loopback.
	Hosts Hosts
	// Link, if set, carries all traffic between the nodes, which must run on loopback.
	Link *Link
}

// AdvertisedPort returns the port at which other nodes reach a cluster port and the gossip port after it.
func (o *Options) AdvertisedPort(port int) (int, error) {
	if o.Link == nil {
		return port, nil
	}
	return o.Link.Relay(port, 2)
}

// Cluster is a cluster of processes.
type Cluster struct {
	Nodes []*Node
	// Root is the root token, after Start or Initialize.
	Root string

	bin, dir string
	options  Options
	made     int // nodes created, including replaced ones
}

// New configures nodes, and starts none. Their files are below dir.
func New(bin, dir string, size int, o Options) (*Cluster, error) {
	c := &Cluster{bin: bin, dir: dir, options: o}
	for range size {
		n, err := c.newNode()
		if err != nil {
			return nil, err
		}
		c.Nodes = append(c.Nodes, n)
	}
	for _, n := range c.Nodes {
		if err := c.Configure(n, o.Storage...); err != nil {
			return nil, err
		}
	}
	return c, nil
}

func (c *Cluster) newNode() (*Node, error) {
	c.made++
	n := &Node{Name: fmt.Sprintf("n%d", c.made), Binary: c.bin, Env: c.options.Env, host: c.options.Hosts.At(c.made - 1)}
	n.dir = filepath.Join(c.dir, n.Name)
	return n, errors.Join(n.takePorts(), os.MkdirAll(n.Data(), 0o700))
}

// takePorts gives a node ports for its API, for the cluster, for gossip and for its API with TLS.
func (n *Node) takePorts() (err error) {
	n.port, err = freeport.Get(4)
	n.URL = fmt.Sprintf("http://%s:%d", n.host.IP, n.port)
	return err
}

// TLSURL returns the address of the listener that Options.CertificateFile adds.
func (n *Node) TLSURL() string { return fmt.Sprintf("https://%s:%d", n.host.IP, n.port+3) }

// Configure writes the configuration file for a node's next start. storage replaces
// Options.Storage.
func (c *Cluster) Configure(n *Node, storage ...string) error {
	var join strings.Builder
	for _, other := range c.Nodes {
		if other != n {
			fmt.Fprintf(&join, "  retry_join {\n    leader_api_addr = %q\n  }\n", other.URL)
		}
	}
	advertised, err := c.options.AdvertisedPort(n.port + 1)
	if err != nil {
		return err
	}
	text := fmt.Sprintf(`
listener "tcp" {
  address         = "%[8]s:%[1]d"
  cluster_address = "%[8]s:%[2]d"
  tls_disable     = true
`+c.options.Listener+`}
storage "raft" {
  path    = %[3]q
  node_id = %[4]q
%[5]s
%[6]s}
api_addr     = "http://%[8]s:%[1]d"
cluster_addr = "http://%[8]s:%[9]d"
cluster_key  = "the cluster key of these processes"
log_level    = "info"
%[7]s
`, n.port, n.port+1, n.Data(), n.Name, strings.Join(storage, "\n"), join.String(),
		strings.Join(c.options.Server, "\n"), n.host.IP, advertised)
	if !c.options.NoSealBlock {
		text += `seal "shamir" { disabled = true }` + "\n"
	}
	if o := &c.options; o.CertificateFile != "" {
		text += fmt.Sprintf("listener \"tcp\" {\n  address = \"%s:%d\"\n  tls_cert_file = %q\n  "+
			"tls_key_file = %q\n}\n", n.host.IP, n.port+3, o.CertificateFile, o.KeyFile)
	}
	return os.WriteFile(n.Config(), []byte(text), 0o600)
}

// PrependConfig adds text to the start of the configuration of one node, until the next Configure.
func (n *Node) PrependConfig(text string) error {
	old, err := os.ReadFile(n.Config())
	if err != nil {
		return err
	}
	return os.WriteFile(n.Config(), append([]byte(text), old...), 0o600)
}

// Move assigns new ports to a node, which must be down.
func (c *Cluster) Move(n *Node) error {
	return errors.Join(n.takePorts(), c.Configure(n, c.options.Storage...))
}

// Replace sets Nodes[i] to a new node and returns the old one.
func (c *Cluster) Replace(i int) (old *Node, err error) {
	n, err := c.newNode()
	if err != nil {
		return nil, err
	}
	old, c.Nodes[i] = c.Nodes[i], n
	return old, c.Configure(n, c.options.Storage...)
}

// Start starts all nodes, initializes the cluster and waits until every node has a vote.
func (c *Cluster) Start(ctx context.Context) error {
	for _, n := range c.Nodes {
		if err := n.Start(); err != nil {
			return err
		}
	}
	return c.Initialize(ctx)
}

// Initialize initializes the first node, and waits until every node has a vote.
func (c *Cluster) Initialize(ctx context.Context) error {
	first := c.Nodes[0]
	err := Await(ctx, "the first node answers", func() bool {
		r, _ := first.get(ctx, "sys/health", "")
		return r.Status == http.StatusNotImplemented
	})
	if err != nil {
		return err
	}
	r, err := first.Call(ctx, http.MethodPut, "sys/init", "", map[string]any{"secret_shares": 1, "secret_threshold": 1})
	if c.Root = r.Text("root_token"); c.Root == "" {
		return fmt.Errorf("init: %d %s: %w", r.Status, r.Raw, errors.Join(err))
	}
	return c.AwaitVoters(ctx, len(c.Nodes))
}

// AwaitVoters waits until every node serves and Raft has the given number of voters.
func (c *Cluster) AwaitVoters(ctx context.Context, voters int) error {
	return Await(ctx, fmt.Sprintf("%d voters, and all nodes serve", voters), func() bool {
		for _, n := range c.Nodes {
			if !c.Serves(ctx, n) {
				return false
			}
		}
		r, ok := c.Nodes[0].get(ctx, "sys/storage/raft/configuration", c.Root)
		return ok && strings.Count(r.Raw, `"voter":true`) == voters
	})
}

// Serves reports whether a node is healthy, knows a leader and answers a linearizable read.
func (c *Cluster) Serves(ctx context.Context, n *Node) bool {
	if _, ok := n.get(ctx, "sys/health", ""); !ok {
		return false
	}
	if r, ok := n.get(ctx, "sys/leader", ""); !ok || r.Text("leader_address") == "" {
		return false
	}
	_, ok := n.get(ctx, "auth/token/lookup-self", c.Root)
	return ok
}

// Leader returns a node that claims to be the leader, or nil.
func (c *Cluster) Leader(ctx context.Context) *Node {
	for _, n := range c.Nodes {
		r, ok := n.get(ctx, "sys/leader", "")
		if leads, _ := r.Body["is_self"].(bool); ok && leads {
			return n
		}
	}
	return nil
}

// Kill ends all processes with SIGKILL.
func (c *Cluster) Kill() {
	for _, n := range c.Nodes {
		n.Kill()
	}
}

// awaitTimeout is how long Await waits.
const awaitTimeout = 3 * time.Minute

// Await polls until ok, and returns an error after three minutes or when ctx is over.
func Await(ctx context.Context, what string, ok func() bool) error {
	ctx, cancel := context.WithTimeout(ctx, awaitTimeout)
	defer cancel()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for begin := time.Now(); !ok(); {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("not within %s: %s", time.Since(begin).Round(time.Second), what)
		}
	}
	return nil
}

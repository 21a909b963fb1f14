package compose

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/test/chaos/fault"
	"github.com/tokengrove/grove/test/chaos/history"
	"github.com/tokengrove/grove/test/chaos/target"
	"github.com/tokengrove/grove/test/freeport"
	"github.com/tokengrove/grove/test/internal/packetdelay"
)

// Config configures a cluster of containers.
type Config struct {
	// Root is the root of the repository.
	Root string
	// Size is the number of nodes: 3 or 5.
	Size int
	// Layout, if it has zones, is fault.Regions, and overrides Size.
	Layout history.Layout
	// Kinds are the kinds of fault; empty: all.
	Kinds []string
	// Spells are the sick spells. With them, the nodes have an audit device.
	Spells fault.Spells
	// Logs is a folder for the logs of the nodes; "" discards them.
	Logs string
	// DiskBytes is the size of a node's disk; 0 for 256 MiB.
	DiskBytes int64
	// Binary is a static server; "" builds one. Env holds further variables of the nodes.
	Binary string
	Env    map[string]string
	// Logf logs the progress; nil for no log.
	Logf func(format string, args ...any)
}

// Cluster is a target of containers. It implements target.Target.
type Cluster struct {
	cfg         Config
	trail       *target.AuditTrail // nil without sick spells
	plugin      target.Plugin
	project     string // also the name of the folder and the image
	dir         string
	key         string
	nodes       []*node
	net         *network
	subnet      string // the first three numbers of the containers' IP addresses
	assignedIPs int    // the number of addresses that nextIP has tried
	token       string // the root token
	unsealKey   string

	mu       sync.Mutex // guards delays and releases
	delays   map[int]*packetdelay.Queue
	releases map[int]func() // by step; see onRelease
	stopped  sync.Once
}

// node is one node and its container.
type node struct {
	index     int
	name      string // node name within the cluster
	container string // container name
	port      int
	ip        string
	byIP      bool // it advertises its IP address instead of its name
	dir       string
	audit     *auditPipe // nil without sick spells

	endpoint atomic.Pointer[endpoint] // the last known one, or nil
}

// New prepares a cluster. It first removes the remains of runs whose process has ended.
func New(cfg Config) (*Cluster, error) {
	if cfg.Layout.HasZones() {
		cfg.Size = cfg.Layout.Distant + 1
	} else if cfg.Size != 3 && cfg.Size != 5 {
		return nil, fmt.Errorf("a cluster of %d containers: want 3 or 5", cfg.Size)
	}
	if os.Geteuid() != 0 {
		return nil, errors.New("chaos with containers needs root, for mounts and network namespaces")
	}
	if cfg.DiskBytes == 0 {
		cfg.DiskBytes = 256 << 20
	}
	if cfg.Logf == nil {
		cfg.Logf = func(string, ...any) {}
	}
	if err := removeAbandoned(); err != nil {
		return nil, err
	}
	secret := make([]byte, 32)
	rand.Read(secret)
	c := &Cluster{
		cfg: cfg, project: projectName(), key: hex.EncodeToString(secret), delays: map[int]*packetdelay.Queue{},
		releases: map[int]func(){},
	}
	c.dir = filepath.Join(os.TempDir(), c.project)
	c.net = &network{cluster: c, rules: map[int][]rule{}}
	ports, err := freeport.Get(cfg.Size + 1) // see localPort
	if err != nil {
		return nil, err
	}
	for i := range cfg.Size {
		name := fmt.Sprintf("grove%d", i+1)
		c.nodes = append(c.nodes, &node{
			index: i, name: name, container: c.project + "-" + name, port: ports + i, dir: filepath.Join(c.dir, name),
		})
	}
	return c, nil
}

// Start implements target.Target.
func (c *Cluster) Start(ctx context.Context) (string, error) {
	if err := c.makeFolders(ctx); err != nil {
		return "", err
	}
	var err error
	if c.plugin, err = target.InstallPlugin(c.dir, "CGO_ENABLED=0"); err != nil {
		return "", err
	}
	c.plugin.OutsideAtNodes = outsideFolder
	c.cfg.Logf("building the image %s", c.project)
	if err := c.buildImage(ctx); err != nil {
		return "", err
	}
	if err := c.up(ctx); err != nil {
		return "", err
	}
	c.cfg.Logf("%d containers run, in %s", len(c.nodes), c.dir)
	err = c.initialize(ctx)
	if err == nil && c.cfg.Spells.Length > 0 {
		err = c.enableAudit(ctx)
	}
	return c.token, err
}

// Nodes implements target.Target.
func (c *Cluster) Nodes() []target.Node {
	var all []target.Node
	for _, n := range c.nodes {
		all = append(all, target.Node{Name: n.name, URL: n.url(), Transport: n.transport()})
		if c.cfg.Layout.IsDistant(n.index) {
			all[n.index].LocalURL = fmt.Sprintf("http://127.0.0.1:%d", n.localPort())
		}
	}
	return all
}

// Host implements target.Target.
func (c *Cluster) Host() string { return c.subnet + ".1" }

// Plugin implements target.Target.
func (c *Cluster) Plugin() target.Plugin { return c.plugin }

// ProcessIDs implements target.Target.
func (c *Cluster) ProcessIDs() (ids []int) {
	for _, n := range c.nodes {
		if e := n.endpoint.Load(); e != nil {
			id, _ := strconv.Atoi(e.pid) // Docker prints a number
			ids = append(ids, id)
		}
	}
	return ids
}

// UnsealKey returns the only unseal key of the cluster.
func (c *Cluster) UnsealKey() string { return c.unsealKey }

// Kill kills nodes at the same time.
func (c *Cluster) Kill(ctx context.Context, nodes ...int) error {
	return (*faultTarget)(c).all(fault.Step{Nodes: nodes}, func(n *node) error { return n.kill(ctx) })
}

// Boot starts killed nodes.
func (c *Cluster) Boot(ctx context.Context, nodes ...int) error {
	return (*faultTarget)(c).bootAll(ctx, fault.Step{Nodes: nodes})
}

func (n *node) url() string { return fmt.Sprintf("http://127.0.0.1:%d", n.port) }

// Disturb implements target.Target.
func (c *Cluster) Disturb(ctx context.Context, seed uint64, log *target.Log, beforeFault func()) error {
	schedule := fault.New(seed, len(c.nodes), c.cfg.Kinds...)
	if c.cfg.Layout.HasZones() {
		schedule = fault.NewWithZones(seed, c.cfg.Layout, c.cfg.Kinds...)
	}
	return fault.Run(ctx, schedule.WithSpells(c.cfg.Spells), (*faultTarget)(c), log, beforeFault)
}

// Heal implements target.Target.
func (c *Cluster) Heal(ctx context.Context) error {
	v := (*faultTarget)(c)
	err := c.net.clear(ctx)
	for _, n := range c.nodes {
		err = errors.Join(err, v.undo(ctx, n))
	}
	return errors.Join(err, v.Await(ctx, c.numbers()))
}

func (c *Cluster) numbers() []int {
	var all []int
	for i := range c.nodes {
		all = append(all, i)
	}
	return all
}

// Stop implements target.Target.
func (c *Cluster) Stop() error {
	var err error
	c.stopped.Do(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
		defer cancel()
		c.mu.Lock()
		for _, d := range c.delays {
			d.Close()
		}
		for _, release := range c.releases { // order: all are called
			release()
		}
		c.mu.Unlock()
		c.net.distance.close()
		err = errors.Join(c.keepLogs(ctx), remove(ctx, c.project))
		for _, n := range c.nodes {
			if n.audit != nil {
				n.audit.close()
			}
		}
	})
	return err
}

// keepLogs writes the complete logs of the nodes to the folder for logs.
func (c *Cluster) keepLogs(ctx context.Context) error {
	if c.cfg.Logs == "" {
		return nil
	}
	var err error
	for _, n := range c.nodes {
		// the output contains the error if there is no container
		out, _ := run(ctx, "docker", "logs", n.container)
		err = errors.Join(err, os.WriteFile(filepath.Join(c.cfg.Logs, n.name+".log"), []byte(out), 0o600))
	}
	return err
}

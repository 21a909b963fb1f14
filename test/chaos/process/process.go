// Package process is a chaos target of three server processes on loopback.
//
// Contract: Cluster implements target.Target. Its faults kill, pause and restart processes and
// damage their files. It needs neither root nor Docker, but cannot disturb the network; package
// compose can.
package process

import (
	"context"
	"fmt"
	"syscall"

	"github.com/tokengrove/grove/test/chaos/target"
	"github.com/tokengrove/grove/test/grovetest"
)

// size is the number of nodes.
const size = 3

// Cluster is a cluster of server processes. It implements target.Target.
type Cluster struct {
	cluster *grovetest.Cluster
	plugin  target.Plugin
}

// New returns a cluster that runs the server bin and keeps its files in dir, an existing folder.
// env holds additional variables of the servers, as NAME=VALUE. Snapshots are frequent, so that
// restarts load them.
func New(bin, dir string, env []string) (*Cluster, error) {
	plugin, err := target.InstallPlugin(dir)
	if err != nil {
		return nil, err
	}
	c, err := grovetest.New(bin, dir, size, grovetest.Options{
		Storage:  []string{"snapshot_threshold = 400", `snapshot_interval = "2s"`, "trailing_logs = 100"},
		Listener: target.ProxyOptions,
		Server: []string{
			fmt.Sprintf("max_stale_age = %q", target.StaleAge), fmt.Sprintf("plugin_directory = %q", plugin.Directory),
		},
	})
	if err != nil {
		return nil, err
	}
	for _, n := range c.Nodes {
		n.Env = env
	}
	return &Cluster{c, plugin}, nil
}

// Nodes implements target.Target.
func (c *Cluster) Nodes() []target.Node {
	var all []target.Node
	for _, n := range c.cluster.Nodes {
		all = append(all, target.Node{Name: n.Name, URL: n.URL})
	}
	return all
}

// Host implements target.Target.
func (*Cluster) Host() string { return "127.0.0.1" }

// AuditTrail implements target.Target.
func (*Cluster) AuditTrail() *target.AuditTrail { return nil }

// Plugin implements target.Target.
func (c *Cluster) Plugin() target.Plugin { return c.plugin }

// ProcessIDs implements target.Target.
func (c *Cluster) ProcessIDs() (ids []int) {
	for _, n := range c.cluster.Nodes {
		ids = append(ids, n.PID())
	}
	return ids
}

// Start implements target.Target.
func (c *Cluster) Start(ctx context.Context) (string, error) {
	err := c.cluster.Start(ctx)
	return c.cluster.Root, err
}

// Heal implements target.Target.
func (c *Cluster) Heal(ctx context.Context) error {
	for _, n := range c.cluster.Nodes {
		n.Signal(syscall.SIGCONT)
		if !n.Running() {
			if err := n.Start(); err != nil {
				return err
			}
		}
	}
	return c.cluster.AwaitVoters(ctx, size)
}

// Stop implements target.Target.
func (c *Cluster) Stop() error {
	c.cluster.Kill()
	return nil
}

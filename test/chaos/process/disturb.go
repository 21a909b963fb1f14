package process

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/test/chaos/history"
	"github.com/tokengrove/grove/test/chaos/target"
	"github.com/tokengrove/grove/test/damage"
	"github.com/tokengrove/grove/test/grovetest"
)

// fault is a kind of fault.
type fault struct {
	kind string
	// The target is the leader (leader), all nodes at once (all), each node in turn (one), or by
	// default a random node.
	leader, all, one bool
	weight           int
	do               func(c *Cluster, ctx context.Context, nodes []int, hold time.Duration) error
}

// faults lists the kinds of faults with their relative frequency.
var faults = []fault{
	{kind: "kill-leader", leader: true, weight: 6, do: kill},
	{kind: "kill", weight: 3, do: kill},
	{kind: "pause-leader", leader: true, weight: 5, do: pause},
	{kind: "pause", weight: 2, do: pause},
	{kind: "crash-all", all: true, weight: 2, do: kill},
	{kind: "pause-all", all: true, weight: 1, do: pause},
	{kind: "restart-storm", weight: 2, do: storm},
	{kind: "rolling-restart", one: true, weight: 1, do: restart},
	{kind: "step-down", leader: true, weight: 2, do: stepDown},
	{kind: "damage", weight: 3, do: damageFile},
	{kind: "crash-image", weight: 2, do: crashImage},
}

// Kinds returns the kinds of faults.
func Kinds() []string {
	var all []string
	for _, f := range faults {
		all = append(all, f.kind)
	}
	return all
}

// Disturb implements target.Target.
func (c *Cluster) Disturb(ctx context.Context, seed uint64, log *target.Log, beforeFault func()) error {
	r := rand.New(rand.NewPCG(seed, 0))
	for ctx.Err() == nil {
		task.Sleep(ctx, time.Duration(500+r.IntN(1500))*time.Millisecond)
		f := draw(r)
		victim, hold := r.IntN(size), time.Duration(200+r.IntN(2500))*time.Millisecond
		if beforeFault(); ctx.Err() != nil {
			return nil
		}
		if err := c.inject(f, victim, hold, log); err != nil {
			return fmt.Errorf("%s: %w", f.kind, err)
		}
	}
	return nil
}

func draw(r *rand.Rand) fault {
	sum := 0
	for _, f := range faults {
		sum += f.weight
	}
	n := r.IntN(sum)
	for _, f := range faults {
		if n -= f.weight; n < 0 {
			return f
		}
	}
	return faults[0]
}

// inject injects one fault, ends it, and waits until the cluster has recovered.
func (c *Cluster) inject(f fault, victim int, hold time.Duration, log *target.Log) error {
	ctx := context.Background() // a fault that has begun is also ended
	nodes := []int{victim}
	switch {
	case f.leader:
		nodes = []int{max(0, slices.Index(c.cluster.Nodes, c.cluster.Leader(ctx)))}
	case f.all:
		nodes = []int{0, 1, 2}
	case f.one:
		f.one = false
		for i := range size {
			if err := c.inject(f, i, hold, log); err != nil {
				return err
			}
		}
		return nil
	}
	e := history.Event{Kind: f.kind, Nodes: nodes, Leader: f.leader || f.all, Cut: nodes, Detail: hold.String()}
	if f.kind == "step-down" {
		e.Cut = nil
	}
	end := log.Begin(e)
	defer end()
	if err := f.do(c, ctx, nodes, hold); err != nil {
		return err
	}
	return grovetest.Await(ctx, "all nodes serve again", func() bool {
		return !slices.ContainsFunc(c.cluster.Nodes, func(n *grovetest.Node) bool { return !c.cluster.Serves(ctx, n) })
	})
}

func kill(c *Cluster, ctx context.Context, nodes []int, hold time.Duration) error {
	for _, n := range nodes {
		c.cluster.Nodes[n].Kill()
	}
	task.Sleep(ctx, hold)
	for _, n := range nodes {
		if err := c.cluster.Nodes[n].Start(); err != nil {
			return err
		}
	}
	return nil
}

func pause(c *Cluster, ctx context.Context, nodes []int, hold time.Duration) error {
	for _, n := range nodes {
		c.cluster.Nodes[n].Signal(syscall.SIGSTOP)
	}
	task.Sleep(ctx, hold)
	for _, n := range nodes {
		c.cluster.Nodes[n].Signal(syscall.SIGCONT)
	}
	return nil
}

// storm repeatedly kills a node shortly after its start.
func storm(c *Cluster, ctx context.Context, nodes []int, hold time.Duration) error {
	for range 5 {
		if err := kill(c, ctx, nodes, hold/10); err != nil {
			return err
		}
		task.Sleep(ctx, hold/5)
	}
	return nil
}

// restart gracefully stops nodes and starts them again.
func restart(c *Cluster, ctx context.Context, nodes []int, _ time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for _, n := range nodes {
		if err := c.cluster.Nodes[n].Terminate(ctx); err != nil {
			return err
		}
		if err := c.cluster.Nodes[n].Start(); err != nil {
			return err
		}
	}
	return nil
}

// stepDown makes the leader step down. A refusal is ignored, because the leader may have no
// successor at this moment.
func stepDown(c *Cluster, ctx context.Context, nodes []int, _ time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	if r, err := c.cluster.Nodes[nodes[0]].Call(ctx, "PUT", "sys/step-down", c.cluster.Root, nil); err != nil ||
		r.Status >= 300 {
		task.Sleep(ctx, 100*time.Millisecond)
	}
	return nil
}

// damageFile damages one file of a stopped node. All nodes are healthy before, and the next fault
// waits until this node is a voter again. If the server stops because of the damage, its directory
// is emptied and it joins as a new node.
func damageFile(c *Cluster, ctx context.Context, nodes []int, hold time.Duration) error {
	n := c.cluster.Nodes[nodes[0]]
	n.Kill()
	if _, err := damage.Any(n.Data(), int(hold.Milliseconds()%100)); err != nil {
		return err
	}
	if err := n.Start(); err != nil {
		return err
	}
	err := grovetest.Await(ctx, n.Name+" serves, or ends", func() bool {
		return !n.Running() || c.cluster.Serves(ctx, n)
	})
	if err == nil && !n.Running() {
		err = errors.Join(os.RemoveAll(n.Data()), os.Mkdir(n.Data(), 0o700), n.Start())
	}
	return errors.Join(err, c.cluster.AwaitVoters(ctx, size))
}

// crashImage replaces the data directory of a node with a copy of it. The copy is made while the
// process is paused, so the node acknowledges nothing between the copy and its end.
func crashImage(c *Cluster, ctx context.Context, nodes []int, hold time.Duration) error {
	n := c.cluster.Nodes[nodes[0]]
	n.Signal(syscall.SIGSTOP)
	err := grovetest.Await(ctx, n.Name+" stands still", func() bool { return still(n.PID()) })
	image := n.Data() + ".image"
	err = errors.Join(err, damage.Copy(image, n.Data()))
	n.Kill()
	task.Sleep(ctx, hold)
	if err == nil {
		err = errors.Join(os.RemoveAll(n.Data()), os.Rename(image, n.Data()))
	}
	return errors.Join(err, n.Start())
}

// still reports whether all threads of a paused process have stopped. A write in progress completes
// first.
func still(pid int) bool {
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
	for _, file := range threads {
		text, e := os.ReadFile(file)
		_, state, _ := strings.Cut(string(text), ") ")
		if e == nil && !strings.HasPrefix(state, "T") {
			return false
		}
	}
	return err == nil
}

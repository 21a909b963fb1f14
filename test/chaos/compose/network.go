package compose

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/tokengrove/grove/test/chaos/fault"
)

// rule is an iptables rule in the network namespace of a node.
type rule struct {
	node int
	line string // after "-A "
}

// network holds the iptables rules of all steps, by step number. It always writes the complete
// rules of a node, so that overlapping steps do not remove each other's rules.
type network struct {
	cluster  *Cluster
	mu       sync.Mutex // guards rules and distance, and is held while they are written
	rules    map[int][]rule
	distance distance
}

// The actions of a cut.
const (
	drop = "-j DROP"
	// refuse also resets the established connections to the cluster port, at their next packet.
	refuse = "-p tcp --dport 8201 -j REJECT --reject-with tcp-reset"
)

// delay hands packets to the packetdelay.Queue of their network namespace.
const delay = "-j NFQUEUE --queue-num 0 --queue-bypass"

// cut applies an action to the traffic in the given directions. Both ends apply it, so that the cut
// survives the restart of one node.
func (w *network) cut(ctx context.Context, step int, cuts []fault.Cut, action string) error {
	var rs []rule
	for _, c := range cuts {
		from, to := w.cluster.nodes[c.From], w.cluster.nodes[c.To]
		rs = append(rs,
			rule{to.index, fmt.Sprintf("INPUT -s %s %s", from.ip, action)},
			rule{from.index, fmt.Sprintf("OUTPUT -d %s %s", to.ip, action)})
	}
	return w.set(ctx, step, rs)
}

// each adds a rule for all traffic between a node and the others.
func (w *network) each(ctx context.Context, step int, n *node, what string) error {
	var rs []rule
	for _, other := range w.cluster.nodes {
		if other != n {
			rs = append(rs, rule{n.index, fmt.Sprintf("INPUT -s %s %s", other.ip, what)}, rule{
				n.index, fmt.Sprintf("OUTPUT -d %s %s", other.ip, what),
			})
		}
	}
	return w.set(ctx, step, rs)
}

// set replaces the rules of a step. An empty rs removes them.
func (w *network) set(ctx context.Context, step int, rs []rule) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	touched := map[int]bool{}
	for _, r := range append(w.rules[step], rs...) {
		touched[r.node] = true
	}
	w.rules[step] = rs
	if len(rs) == 0 {
		delete(w.rules, step)
	}
	return w.writeAll(ctx, func(n *node) bool { return touched[n.index] })
}

// writeAll writes the rules of several nodes concurrently.
func (w *network) writeAll(ctx context.Context, which func(n *node) bool) error {
	errs := make([]error, len(w.cluster.nodes))
	var wg sync.WaitGroup
	for i, n := range w.cluster.nodes {
		if which(n) {
			wg.Go(func() { errs[i] = w.write(ctx, n) })
		}
	}
	wg.Wait()
	return errors.Join(errs...)
}

// restore writes the rules of a restarted node, because its new network namespace is empty.
func (w *network) restore(ctx context.Context, n *node) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.cluster.cfg.Layout.IsDistant(n.index) {
		return w.write(ctx, n)
	}
	for _, rs := range w.rules { // order: finds any rule
		if slices.ContainsFunc(rs, func(r rule) bool { return r.node == n.index }) {
			return w.write(ctx, n)
		}
	}
	return nil
}

// clear removes all rules from all nodes.
func (w *network) clear(ctx context.Context) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	clear(w.rules)
	return w.writeAll(ctx, func(*node) bool { return true })
}

// write writes the rules of a node; the caller holds mu. It skips stopped nodes, which have no
// rules.
func (w *network) write(ctx context.Context, n *node) error {
	pid, err := n.pid(ctx)
	if err != nil || pid == "0" {
		return err
	}
	var b strings.Builder
	b.WriteString("*filter\n:INPUT ACCEPT [0:0]\n:FORWARD ACCEPT [0:0]\n:OUTPUT ACCEPT [0:0]\n")
	for _, rs := range w.rules { // order: rules only drop, refuse or delay
		for _, r := range rs {
			if r.node == n.index {
				fmt.Fprintf(&b, "-A %s\n", r.line)
			}
		}
	}
	b.WriteString("COMMIT\n")
	_, err = runWith(ctx, b.String(), "nsenter", "-t", pid, "-n", "iptables-restore", "-w", "10")
	if err == nil && w.cluster.cfg.Layout.IsDistant(n.index) {
		err = w.keepDistance(ctx, pid)
	}
	if err != nil && !isRunning(pid) {
		return nil // the node has stopped; boot writes its rules
	}
	return err
}

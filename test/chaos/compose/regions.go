package compose

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/tokengrove/grove/test/chaos/fault"
	"github.com/tokengrove/grove/test/chaos/target"
	"github.com/tokengrove/grove/test/internal/packetdelay"
)

// localListener is the second listener of the distant node.
const localListener = `
listener "tcp" {
  address     = "0.0.0.0:8300"
  stale_reads = true
  tls_disable = true` + target.ProxyOptions + `}
`

// distantService defines the distant node, for which docker-compose.yml has no service.
const distantService = `    image: ${GROVE_IMAGE}
    read_only: true
    cap_drop: [ALL]
    mem_limit: 1g
    restart: unless-stopped
    ports: ["127.0.0.1:%d:8200", "127.0.0.1:%d:8300"]
`

// placement returns the options of a node's storage block that place it in the layout.
func (c *Cluster) placement(n *node) string {
	switch layout := c.cfg.Layout; {
	case layout.IsDistant(n.index):
		return "  non_voter = true\n"
	case layout.HasZones():
		return fmt.Sprintf("  autopilot_redundancy_zone = \"zone-%c\"\n", 'a'+layout.ZoneOf(n.index))
	}
	return ""
}

// localPort is the published port of the local listener. It follows that of the distant node, which is the last.
func (n *node) localPort() int { return n.port + 1 }

// hastenAutopilot sets the rules of package fault. It waits for a leader.
func (c *Cluster) hastenAutopilot(ctx context.Context) error {
	rules := map[string]string{
		"last_contact_threshold":    fault.LastContactThreshold.String(),
		"server_stabilization_time": fault.StabilizationTime.String(),
	}
	return await(ctx, "the rules of autopilot are set", func() error {
		return c.nodes[0].call(ctx, http.MethodPost, "sys/storage/raft/autopilot/configuration", c.token, rules, nil)
	})
}

// distance delays the packets of the distant node, except those of its clients.
type distance struct {
	pid   string // of the process whose network namespace has the queue
	queue *packetdelay.Queue
}

// keepDistance moves the delay to the network namespace of the distant node's present process. The caller holds
// w.mu. The rules are in the table mangle, so that those of faults apply too.
func (w *network) keepDistance(ctx context.Context, pid string) error {
	if w.distance.pid == pid {
		return nil
	}
	w.distance.close()
	queue, err := packetdelay.Start(pid, w.cluster.cfg.Layout.RoundTrip/2, 0)
	if err != nil {
		return fmt.Errorf("delaying the packets of the distant node: %w", err)
	}
	w.distance = distance{pid, queue}
	rules := fmt.Sprintf("*mangle\n-A INPUT -s %[1]s -j ACCEPT\n-A OUTPUT -d %[1]s -j ACCEPT\n"+
		"-A INPUT -s %[2]s.0/24 %[3]s\n-A OUTPUT -d %[2]s.0/24 %[3]s\nCOMMIT\n", w.cluster.Host(), w.cluster.subnet, delay)
	_, err = runWith(ctx, rules, "nsenter", "-t", pid, "-n", "iptables-restore", "-w", "10")
	return err
}

func (d *distance) close() {
	if d.queue != nil {
		d.queue.Close()
	}
	*d = distance{}
}

// checkDistance fails if a consistent read at the distant node takes less than a round trip.
func (c *Cluster) checkDistance(ctx context.Context) error {
	n, start := c.nodes[c.cfg.Layout.Distant], time.Now()
	err := n.call(ctx, http.MethodGet, "auth/token/lookup-self", c.token, nil, nil)
	if took := time.Since(start); err == nil && took < c.cfg.Layout.RoundTrip {
		return fmt.Errorf("a read at %s took %s, so its packets are not delayed by %s", n.name, took, c.cfg.Layout.RoundTrip)
	}
	return err
}

// Voters implements fault.Cluster.
func (v *faultTarget) Voters(ctx context.Context) [][]int {
	ctx, cancel := withTimeout(ctx, time.Second)
	defer cancel()
	var mu sync.Mutex
	var ofLeaders, ofOthers [][]int
	var wg sync.WaitGroup
	for _, n := range v.nodes {
		wg.Go(func() {
			var view struct {
				Leader string   `json:"leader_id"`
				Voters []string `json:"voters"`
			}
			if n.call(ctx, http.MethodGet, "sys/grove/cluster", "", nil, &view) != nil || len(view.Voters) == 0 {
				return
			}
			voters := slices.DeleteFunc((*Cluster)(v).numbers(), func(i int) bool { return !slices.Contains(view.Voters, v.nodes[i].name) })
			mu.Lock()
			defer mu.Unlock()
			if view.Leader == n.name {
				ofLeaders = append(ofLeaders, voters)
			} else {
				ofOthers = append(ofOthers, voters)
			}
		})
	}
	wg.Wait()
	if len(ofLeaders) > 0 {
		return ofLeaders
	}
	return ofOthers
}

// hasItsRole reports whether a node votes as the layout demands. Of a zone, either node may vote.
func (v *faultTarget) hasItsRole(n *node, servers map[string]server) bool {
	layout := v.cfg.Layout
	if layout.IsDistant(n.index) {
		return !servers[n.name].Voter
	}
	return servers[n.name].Voter ||
		slices.ContainsFunc(layout.Neighbors(n.index), func(i int) bool { return servers[v.nodes[i].name].Voter })
}

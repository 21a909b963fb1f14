package operator

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/tokengrove/grove/test/grovetest"
)

// machine is a data directory with a configuration, and at times a process. Several machines can have
// the same node ID.
type machine struct {
	*grovetest.Node
	id     string
	keys   keys
	addr   address
	named  bool      // cluster_addr has the name localhost instead of the IP address
	leaves bool      // leave_on_terminate
	join   []address // retry_join
	zone   string    // autopilot_redundancy_zone

	compacts bool          // see run.compacts
	asRoot   bool          // the next process does not run as the service user
	clock    time.Duration // how far its clock is ahead of the real time
	// foreignFiles are the files in the data directory that Grove has not made.
	foreignFiles []string

	up      bool // the operator has started it, and has not stopped it since
	sealed  bool // its process may still need an unseal key
	hasData bool // it has served, or its directory is a copy of one that has
	lost    bool // it never starts again
	demoted bool
	// retiring is set while the member is being replaced. The operator then changes the voters at other members.
	retiring bool
	// listedAt is the cluster address that the leader last listed for the member.
	listedAt string
}

func (m *machine) String() string { return fmt.Sprintf("%s (%s at %s)", m.id, m.Name, m.addr) }

func (m *machine) clusterAddr() string {
	host := m.addr.ip
	if m.named {
		host = "localhost"
	}
	return fmt.Sprintf("%s:%d", host, m.addr.port+1)
}

func (m *machine) moveTo(a address) { m.addr, m.named = a, false }

func (m *machine) config() string {
	var storage strings.Builder
	if m.compacts {
		storage.WriteString("  snapshot_threshold = 16\n  snapshot_interval = \"1s\"\n  trailing_logs = 8\n")
	}
	if m.zone != "" {
		fmt.Fprintf(&storage, "  autopilot_redundancy_zone = %q\n", m.zone)
	}
	for _, a := range m.join {
		fmt.Fprintf(&storage, "  retry_join {\n    leader_api_addr = %q\n  }\n", a.url())
	}
	return fmt.Sprintf(`listener "tcp" {
  address     = %q
  tls_disable = true
}
storage "raft" {
  path    = %q
  node_id = %q
  performance_multiplier = 3 # the processes share the machine with many others
%s}
api_addr           = %q
cluster_addr       = "https://%s"
leave_on_terminate = %t
%s
`, m.addr, m.Data(), m.id, &storage, m.addr.url(), m.clusterAddr(), m.leaves, m.keys.config(m.keyFile()))
}

func (m *machine) clockFile() string { return filepath.Join(filepath.Dir(m.Config()), "clock") }

func (m *machine) health() grovetest.Response {
	return m.addr.call(requestTimeout, http.MethodGet, "sys/health", "", nil)
}

// initialize sends init once. If that succeeds, the machine has the new unseal key.
func (m *machine) initialize() grovetest.Response {
	kind, field := "secret", "keys"
	if m.keys.seal == staticSeal {
		kind, field = "recovery", "recovery_keys"
	}
	response := m.addr.call(time.Minute, http.MethodPut, "sys/init", "",
		map[string]any{kind + "_shares": 1, kind + "_threshold": 1})
	if response.Status == http.StatusOK {
		m.keys.unsealKeys = texts(response.Body[field])
	}
	return response
}

// newMachine returns a stopped machine with an empty data directory.
func (r *run) newMachine(id string, a address) *machine {
	name := fmt.Sprintf("m%d", len(r.machines)+1)
	node, err := grovetest.NewNode(r.host.binary, filepath.Join(r.dir, name), name)
	r.must(err)
	m := &machine{Node: node, id: id, keys: r.keys, addr: a, compacts: r.compacts}
	home := filepath.Dir(m.Config())
	m.Env = []string{"HOME=" + home, clockVariable + "=" + m.clockFile()}
	r.must(r.host.handOver(home))
	r.machines = append(r.machines, m)
	return m
}

// start starts machines whose retry_join has the present addresses of all members.
func (r *run) start(machines ...*machine) {
	for _, m := range machines {
		m.join = r.memberAddresses()
		r.startAsConfigured(m)
	}
}

func (r *run) startAsConfigured(m *machine) {
	r.logf("start %s with the cluster address %s", m, m.clusterAddr())
	r.must(os.WriteFile(m.Config(), []byte(m.config()), 0o600))
	r.must(r.host.handOver(m.Config()))
	r.writeKeyFile(m)
	if m.Launcher = r.host.launcher; m.asRoot {
		m.Launcher = nil
	}
	r.must(m.Start())
	m.up, m.sealed = true, r.keys.seal == shamirSeal
	r.ledger.useAddresses(r.memberAddresses())
}

// stop ends each running machine with SIGKILL or, in a third of the cases, with SIGTERM.
func (r *run) stop(machines ...*machine) {
	for _, m := range machines {
		if r.oneIn(3) && !m.leaves {
			r.terminate(m)
		} else {
			r.kill(m)
		}
	}
}

func (r *run) kill(machines ...*machine) {
	for _, m := range machines {
		if m.up {
			r.logf("kill %s", m)
			m.Kill()
			m.up = false
		}
	}
}

func (r *run) terminate(m *machine) {
	if !m.up {
		return
	}
	r.logf("terminate %s", m)
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute) // the bound of docs/health.md
	defer cancel()
	r.must(m.Terminate(ctx))
	m.up = false
}

// cutPower kills all processes, and returns the members that were running. Copies and former members stay off.
func (r *run) cutPower() []*machine {
	running := r.running()
	r.logf("cut the power")
	for _, m := range r.machines {
		m.Signal(syscall.SIGKILL)
	}
	r.kill(r.machines...)
	r.waiting, r.removed = nil, nil
	return running
}

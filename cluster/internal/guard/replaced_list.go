package guard

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/internal/peernet"
	"github.com/tokengrove/grove/cluster/internal/readindex"
	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
)

// replacedListInterval is how often a member looks for newly replaced data directories.
const replacedListInterval = time.Second

// ReplacedConfig holds the dependencies of a ReplacedList.
type ReplacedConfig struct {
	Logger  hclog.Logger
	Replica *replica.Replica
	Peers   *peernet.Network
	Reads   *readindex.Service
}

// ReplacedList copies the list of replaced data directories from the state into the node's
// credentials. A restarted member must know that list before the next election, but has no state
// until a leader commits its log. A majority has committed each replacement, so every majority
// includes a member that knows of it.
type ReplacedList struct {
	cfg ReplacedConfig

	mu     sync.Mutex
	failed bool // the last update could not be stored
}

// NewReplacedList returns a ReplacedList.
func NewReplacedList(cfg ReplacedConfig) *ReplacedList { return &ReplacedList{cfg: cfg} }

// AddLogged adds the replacements in the restored snapshot and in the log. The stored list lacks them if
// an earlier release has written the directory, or if the node stopped before it applied them.
func (l *ReplacedList) AddLogged(log raft.LogStore) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	var directories *loggedDirectories
	var applied uint64
	l.cfg.Replica.View(func(m *fsm.Machine) { directories, applied = directoriesOf(m.Membership()), m.Index() })
	replaced, err := directories.replacedInLog(log, applied)
	stored := l.cfg.Peers.TLS.Current()
	names := slices.Clone(stored.Replaced)
	for _, in := range replaced {
		name := pki.Name{Cluster: stored.Name.Cluster, Node: in.Node, Incarnation: in.ID}
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	if len(names) > len(stored.Replaced) {
		err = l.cfg.Peers.TLS.SetReplaced(names)
	}
	if err != nil {
		return fmt.Errorf("listing the replaced data directories: %w", err)
	}
	l.cfg.Peers.Port.CloseReplaced()
	return nil
}

// Run updates the list periodically, and returns when ctx ends.
func (l *ReplacedList) Run(ctx context.Context) {
	for ctx.Err() == nil {
		task.Sleep(ctx, task.UntilTick(replacedListInterval))
		l.Update()
	}
}

// Update stores the list if it has changed, and closes the links with the directories in it. Until
// the replica has caught up for the first time, Update removes nothing from the list, because the
// state may be older than the list.
func (l *ReplacedList) Update() {
	l.mu.Lock()
	defer l.mu.Unlock()
	stored := l.cfg.Peers.TLS.Current()
	var names []pki.Name
	if !l.cfg.Reads.Confirmed() {
		names = slices.Clone(stored.Replaced)
	}
	l.cfg.Replica.View(func(m *fsm.Machine) {
		for _, former := range m.Membership().FormerIncarnations() {
			name := pki.Name{Cluster: stored.Name.Cluster, Node: former.Node, Incarnation: former.ID}
			if m.Membership().IncarnationReplaced(former.Node, former.ID) && !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	})
	if slices.Equal(names, stored.Replaced) {
		return
	}
	l.cfg.Peers.Port.CloseReplaced()
	err := l.cfg.Peers.TLS.SetReplaced(names)
	if err != nil && !l.failed {
		l.cfg.Logger.Warn("failed to store the list of replaced data directories, will retry", "error", err)
	}
	l.failed = err != nil
}

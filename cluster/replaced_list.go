package cluster

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/internal/readindex"
	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
)

// replacedListInterval is how often a member looks for newly replaced data directories.
const replacedListInterval = time.Second

// replacedList copies the replaced data directories from the state into the node's credentials. A
// restarted member has no state until a leader commits its log, and must know them before that election.
// A majority has committed each replacement, so any majority of old directories has one that knows.
type replacedList struct {
	cfg     *Config
	replica *replica.Replica
	peers   *peerNetwork
	reads   *readindex.Service

	mu     sync.Mutex
	failed bool // the last update could not be stored
}

// addLogged adds the replacements in the restored snapshot and in the log. The stored list lacks them if
// an earlier release has written the directory, or if the node stopped before it applied them.
func (l *replacedList) addLogged(log raft.LogStore) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	var directories *loggedDirectories
	var applied uint64
	l.replica.View(func(m *fsm.Machine) { directories, applied = directoriesOf(m.Membership()), m.Index() })
	replaced, err := directories.replacedInLog(log, applied)
	stored := l.peers.tls.Current()
	names := slices.Clone(stored.Replaced)
	for _, in := range replaced {
		name := pki.Name{Cluster: stored.Name.Cluster, Node: in.Node, Incarnation: in.ID}
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	if len(names) > len(stored.Replaced) {
		err = l.peers.tls.SetReplaced(names)
	}
	if err != nil {
		return fmt.Errorf("listing the replaced data directories: %w", err)
	}
	l.peers.port.CloseReplaced()
	return nil
}

// run returns when ctx ends.
func (l *replacedList) run(ctx context.Context) {
	for ctx.Err() == nil {
		task.Sleep(ctx, task.UntilTick(replacedListInterval))
		l.update()
	}
}

// update stores the list if it has changed, and closes the links with the directories in it. It only adds
// to the list until the state has been current, because the state may be older than the list.
func (l *replacedList) update() {
	l.mu.Lock()
	defer l.mu.Unlock()
	stored := l.peers.tls.Current()
	var names []pki.Name
	if !l.reads.Confirmed() {
		names = slices.Clone(stored.Replaced)
	}
	l.replica.View(func(m *fsm.Machine) {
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
	l.peers.port.CloseReplaced()
	err := l.peers.tls.SetReplaced(names)
	if err != nil && !l.failed {
		l.cfg.Logger.Warn("failed to store the list of replaced data directories, will retry", "error", err)
	}
	l.failed = err != nil
}

// isReplaced reports whether the state has a later data directory for a peer. Unknown incarnations are
// accepted: the state may predate the peer's admission, and the peer may be the leader that delivers it.
func (n *Node) isReplaced(peer pki.Name) (replaced bool) {
	n.View(func(m *fsm.Machine) { replaced = m.Membership().IncarnationReplaced(peer.Node, peer.Incarnation) })
	return replaced
}

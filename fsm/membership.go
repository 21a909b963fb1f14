package fsm

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// Member holds the addresses and the version of a node.
type Member struct {
	ID          string `cbor:"1,keyasint"`
	APIAddr     string `cbor:"2,keyasint"`
	ClusterAddr string `cbor:"3,keyasint"`
	Version     string `cbor:"4,keyasint"`
	Hostname    string `cbor:"5,keyasint,omitempty"`
}

// Membership holds the addresses of the members, the autopilot configuration, and the data
// directory that belongs to each node ID.
type Membership struct {
	members      map[string]Member
	autopilot    Autopilot
	set          bool                   // autopilot was configured, and is not the default
	incarnations map[string]nodeHistory // by node ID
	enrollment   enrollment

	meta *metadata
}

func newMembership(meta *metadata) Membership {
	return Membership{members: map[string]Member{}, autopilot: DefaultAutopilot(), incarnations: map[string]nodeHistory{}, enrollment: newEnrollment(), meta: meta}
}

// Get returns the announced addresses of a node.
func (ms *Membership) Get(id string) (Member, bool) {
	mb, ok := ms.members[id]
	return mb, ok
}

// All returns all announced nodes, sorted by ID.
func (ms *Membership) All() []Member { return sortedValues(ms.members) }

// clone copies everything that apply may change, for the machine with the given metadata.
func (ms *Membership) clone(meta *metadata) Membership {
	c := *ms
	c.meta = meta
	c.members, c.incarnations, c.enrollment.tokens = maps.Clone(ms.members), maps.Clone(ms.incarnations), maps.Clone(ms.enrollment.tokens)
	return c
}

func (ms *Membership) check() error {
	for node, l := range ms.incarnations { // order: any failure will do
		if node == "" || l.current == "" && len(l.former) == 0 || len(l.former) > maxFormerIncarnations || slices.Contains(l.former, l.current) {
			return fmt.Errorf("node %q has incarnation %q and former ones %q", node, l.current, l.former)
		}
	}
	if err := ms.autopilot.check(); err != nil {
		return fmt.Errorf("autopilot: %w", err)
	}
	return checkNames("member", ms.members, func(mb Member) string { return mb.ID })
}

// memberRows are the snapshot rows of a Membership.
type memberRows struct {
	members      []Member
	autopilot    []Autopilot
	incarnations []IncarnationRow
	joins        []JoinToken
	trust        []Trust
}

func (ms *Membership) rows() memberRows {
	return memberRows{members: sortedValues(ms.members), autopilot: ms.autopilotRows(), incarnations: ms.incarnationRows(), joins: ms.enrollment.rows(), trust: ms.enrollment.trustRows()}
}

// AnnounceMember records the addresses of a node and replaces an earlier record. With Removed it
// deletes the record.
type AnnounceMember struct {
	Member  Member `cbor:"1,keyasint"`
	Removed bool   `cbor:"2,keyasint,omitempty"`
}

func (*AnnounceMember) Kind() Kind { return KindAnnounceMember }

func (c *AnnounceMember) apply(m *Machine, _ *applyContext) Result {
	switch {
	case c.Member.ID == "":
		return refuse(Invalid, "a member needs an id")
	case c.Removed:
		delete(m.membership.members, c.Member.ID)
		m.membership.clearIncarnation(c.Member.ID)
	default:
		m.membership.members[c.Member.ID] = c.Member
	}
	return Result{}
}

// Autopilot configures the leader's automatic management of servers. It is replicated, so that
// every leader uses the same settings. Names and defaults are those of Vault.
type Autopilot struct {
	// CleanupDeadServers removes dead servers from the Raft configuration.
	CleanupDeadServers bool `cbor:"1,keyasint,omitempty"`
	// LastContactThreshold is the longest time without contact for a healthy server.
	LastContactThreshold time.Duration `cbor:"2,keyasint"`
	// DeadServerLastContactThreshold is the time without contact after which a server is dead.
	DeadServerLastContactThreshold time.Duration `cbor:"3,keyasint"`
	// MaxTrailingLogs is the largest number of log entries that a healthy server may be behind.
	MaxTrailingLogs uint64 `cbor:"4,keyasint"`
	// MinQuorum is the number of voters that a clean-up always leaves.
	MinQuorum uint64 `cbor:"5,keyasint,omitempty"`
	// ServerStabilizationTime is the time for which a new server must be healthy before it becomes
	// a voter.
	ServerStabilizationTime time.Duration `cbor:"6,keyasint"`
}

// leastMinQuorum is the smallest MinQuorum that CleanupDeadServers allows.
const leastMinQuorum = 3

// DefaultAutopilot returns the settings that apply until PutAutopilot changes them.
func DefaultAutopilot() Autopilot {
	return Autopilot{
		LastContactThreshold: 10 * time.Second, DeadServerLastContactThreshold: 24 * time.Hour,
		MaxTrailingLogs: 1000, ServerStabilizationTime: 10 * time.Second,
	}
}

func (a *Autopilot) check() error {
	switch {
	case a.LastContactThreshold <= 0 || a.DeadServerLastContactThreshold <= 0:
		return fmt.Errorf("last_contact_threshold and dead_server_last_contact_threshold must be more than nothing")
	case a.ServerStabilizationTime < 0:
		return fmt.Errorf("server_stabilization_time cannot be negative")
	case a.CleanupDeadServers && a.MinQuorum < leastMinQuorum:
		return fmt.Errorf("min_quorum must be set when cleanup_dead_servers is set and it should at least be %d; cleanup_dead_servers: %t, min_quorum: %d", leastMinQuorum, a.CleanupDeadServers, a.MinQuorum)
	}
	return nil
}

// Autopilot returns the autopilot configuration.
func (ms *Membership) Autopilot() Autopilot { return ms.autopilot }

// PutAutopilot changes the autopilot configuration. Nil fields stay as they are.
type PutAutopilot struct {
	Caller                         Caller         `cbor:"1,keyasint,omitzero"`
	CleanupDeadServers             *bool          `cbor:"2,keyasint,omitempty"`
	LastContactThreshold           *time.Duration `cbor:"3,keyasint,omitempty"`
	DeadServerLastContactThreshold *time.Duration `cbor:"4,keyasint,omitempty"`
	MaxTrailingLogs                *uint64        `cbor:"5,keyasint,omitempty"`
	MinQuorum                      *uint64        `cbor:"6,keyasint,omitempty"`
	ServerStabilizationTime        *time.Duration `cbor:"7,keyasint,omitempty"`
}

func (*PutAutopilot) Kind() Kind       { return KindPutAutopilot }
func (c *PutAutopilot) caller() Caller { return c.Caller }

// apply changes nothing if the resulting configuration is invalid.
func (c *PutAutopilot) apply(m *Machine, _ *applyContext) Result {
	a := m.membership.autopilot
	setIfPresent(&a.CleanupDeadServers, c.CleanupDeadServers)
	setIfPresent(&a.LastContactThreshold, c.LastContactThreshold)
	setIfPresent(&a.DeadServerLastContactThreshold, c.DeadServerLastContactThreshold)
	setIfPresent(&a.MaxTrailingLogs, c.MaxTrailingLogs)
	setIfPresent(&a.MinQuorum, c.MinQuorum)
	setIfPresent(&a.ServerStabilizationTime, c.ServerStabilizationTime)
	if err := a.check(); err != nil {
		return refuse(Invalid, "%v", err)
	}
	m.membership.autopilot, m.membership.set = a, true
	return Result{}
}

func setIfPresent[T any](dst, to *T) {
	if to != nil {
		*dst = *to
	}
}

// autopilotRows returns the configuration as a list of at most one row.
func (ms *Membership) autopilotRows() []Autopilot {
	if !ms.set {
		return nil
	}
	return []Autopilot{ms.autopilot}
}

// restore sets the autopilot configuration from its only row.
func (ms *Membership) restore(a Autopilot) error {
	if ms.set {
		return fmt.Errorf("a second configuration of the autopilot")
	}
	ms.autopilot, ms.set = a, true
	return nil
}

// Incarnation assigns a node ID to a data directory, which is identified by a random ID made with
// it. A node that lost its data and returns under its old node ID has a new incarnation.
type Incarnation struct {
	Node string `cbor:"1,keyasint"`
	ID   string `cbor:"2,keyasint"`
}

// AdmitNode assigns a node ID to a data directory. The directory that had the node ID before is
// refused from then on. AnnounceMember with Removed releases the node ID.
type AdmitNode struct {
	Node Incarnation `cbor:"1,keyasint"`
}

func (*AdmitNode) Kind() Kind { return KindAdmitNode }

func (c *AdmitNode) apply(m *Machine, _ *applyContext) Result {
	if c.Node.Node == "" || c.Node.ID == "" {
		return refuse(Invalid, "an admission needs a node and its birth")
	}
	m.membership.setIncarnation(c.Node)
	return Result{}
}

// nodeHistory lists the data directories of a node ID: the current one, "" if the node is no
// member, and the former ones, oldest first.
//
// Only known former directories are refused. This replica may be behind: a directory that it does
// not know may have been admitted by a later entry and belong to the leader. Refusing it would cut
// this replica off from that entry.
type nodeHistory struct {
	current string
	former  []string
}

// maxFormerIncarnations bounds nodeHistory.former.
const maxFormerIncarnations = 16

// setIncarnation assigns a node ID to a data directory.
func (ms *Membership) setIncarnation(b Incarnation) {
	l := ms.incarnations[b.Node].withoutCurrent()
	l.current, l.former = b.ID, slices.DeleteFunc(l.former, func(old string) bool { return old == b.ID })
	ms.incarnations[b.Node] = l
}

// clearIncarnation releases a node ID.
func (ms *Membership) clearIncarnation(node string) {
	if l, ok := ms.incarnations[node]; ok {
		ms.incarnations[node] = l.withoutCurrent()
	}
}

// withoutCurrent moves the current directory to the former ones. The result shares no memory with
// l, which a Frozen may refer to.
func (l nodeHistory) withoutCurrent() nodeHistory {
	former := slices.Clone(l.former)
	if l.current != "" {
		former = append(former, l.current)
	}
	return nodeHistory{former: former[max(0, len(former)-maxFormerIncarnations):]}
}

// Incarnation returns the ID of the data directory that belongs to a node ID, "" if none is known.
func (ms *Membership) Incarnation(node string) string { return ms.incarnations[node].current }

// Incarnations returns the current data directories of all nodes, sorted by node ID.
func (ms *Membership) Incarnations() []Incarnation {
	var all []Incarnation
	for _, r := range ms.incarnationRows() {
		if r.ID != "" {
			all = append(all, Incarnation{Node: r.Node, ID: r.ID})
		}
	}
	return all
}

// IncarnationReplaced reports whether node has moved from the data directory id to another one.
// It is false for directories that this replica does not know.
func (ms *Membership) IncarnationReplaced(node, id string) bool {
	l := ms.incarnations[node]
	return l.current != "" && l.current != id && slices.Contains(l.former, id)
}

// IncarnationRow is a nodeHistory in a snapshot.
type IncarnationRow struct {
	Node   string   `cbor:"1,keyasint"`
	ID     string   `cbor:"2,keyasint"`
	Former []string `cbor:"3,keyasint,omitempty"`
}

// incarnationRows returns all histories, sorted by node ID.
func (ms *Membership) incarnationRows() []IncarnationRow {
	rows := make([]IncarnationRow, 0, len(ms.incarnations))
	for _, node := range slices.Sorted(maps.Keys(ms.incarnations)) {
		l := ms.incarnations[node]
		rows = append(rows, IncarnationRow{Node: node, ID: l.current, Former: l.former})
	}
	return rows
}

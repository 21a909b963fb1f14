package members

import (
	"maps"
	"slices"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/refusal"
)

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

func (*AdmitNode) Kind() core.Kind                      { return KindAdmitNode }
func (*AdmitNode) GoingBack(*core.Machine) core.Outcome { return core.FromPresent }
func (*AdmitNode) Traits() core.Traits                  { return core.Traits{OperatesCluster: true} }

func (c *AdmitNode) Apply(m *core.Machine, _ *core.ApplyContext) core.Result {
	if c.Node.Node == "" || c.Node.ID == "" {
		return core.Refuse(core.Invalid, refusal.IncompleteAdmission)
	}
	Of(m).setIncarnation(c.Node)
	return core.Result{}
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
	// suffrage belongs to the member, and so outlasts the loss of a data directory.
	suffrage Suffrage
}

// maxFormerIncarnations bounds nodeHistory.former.
const maxFormerIncarnations = 16

// setIncarnation assigns a node ID to a data directory.
func (ms *Membership) setIncarnation(b Incarnation) {
	l := ms.incarnations[b.Node].withoutCurrent()
	l.current, l.former = b.ID, slices.DeleteFunc(l.former, func(old string) bool { return old == b.ID })
	l.suffrage = ms.Suffrage(b.Node)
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

// FormerIncarnations returns the data directories that were replaced or removed, sorted by node ID and age.
func (ms *Membership) FormerIncarnations() []Incarnation {
	var all []Incarnation
	for _, r := range ms.incarnationRows() {
		for _, id := range r.Former {
			all = append(all, Incarnation{Node: r.Node, ID: id})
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
	Node     string   `cbor:"1,keyasint"`
	ID       string   `cbor:"2,keyasint"`
	Former   []string `cbor:"3,keyasint,omitempty"`
	Suffrage Suffrage `cbor:"4,keyasint,omitempty"` // since SuffrageVersion
}

// incarnationRows returns all histories, sorted by node ID.
func (ms *Membership) incarnationRows() []IncarnationRow {
	rows := make([]IncarnationRow, 0, len(ms.incarnations))
	for _, node := range slices.Sorted(maps.Keys(ms.incarnations)) {
		l := ms.incarnations[node]
		rows = append(rows, IncarnationRow{Node: node, ID: l.current, Former: l.former, Suffrage: l.suffrage})
	}
	return rows
}

func (ms *Membership) restoreIncarnation(row IncarnationRow) error {
	return core.InsertUnique(ms.incarnations, row.Node, nodeHistory{row.ID, row.Former, row.Suffrage})
}

package fsm

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/tokengrove/grove/fsm/refusal"
)

// Member holds the addresses and the version of a node.
type Member struct {
	ID          string `cbor:"1,keyasint"`
	APIAddr     string `cbor:"2,keyasint"`
	ClusterAddr string `cbor:"3,keyasint"`
	Version     string `cbor:"4,keyasint"`
	Hostname    string `cbor:"5,keyasint,omitempty"`
	// Sealed is true if unseal keys may encrypt the disk of the node. It needs EscrowVersion.
	Sealed bool `cbor:"6,keyasint,omitempty" json:",omitempty"`
}

// Membership holds what the nodes of the cluster know about each other: their addresses and data
// directories, the autopilot configuration, the join tokens and the trusted authorities.
type Membership struct {
	members      map[string]Member
	incarnations map[string]nodeHistory // by node ID
	autopilot    Autopilot
	autopilotSet bool // autopilot was configured, and is not the default
	joinTokens   joinTokens
	trust        Trust

	meta *metadata
}

func (ms *Membership) init(m *Machine) {
	*ms = Membership{
		members: map[string]Member{}, incarnations: map[string]nodeHistory{},
		autopilot: DefaultAutopilot(), joinTokens: joinTokens{}, meta: &m.meta,
	}
}

// Get returns the announced addresses of a node.
func (ms *Membership) Get(id string) (Member, bool) {
	mb, ok := ms.members[id]
	return mb, ok
}

// All returns all announced nodes, sorted by ID.
func (ms *Membership) All() []Member { return sortedValues(ms.members) }

// hasSealed reports whether unseal keys may encrypt the disk of any node.
func (ms *Membership) hasSealed() bool {
	return slices.ContainsFunc(ms.All(), func(mb Member) bool { return mb.Sealed })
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
		return refuse(Invalid, refusal.MemberWithoutID)
	case c.Removed:
		delete(m.membership.members, c.Member.ID)
		m.membership.clearIncarnation(c.Member.ID)
	default:
		m.membership.members[c.Member.ID] = c.Member
	}
	return Result{}
}

func (ms *Membership) check(*Machine) error {
	for node, l := range ms.incarnations { // order: any failure will do
		if node == "" || l.current == "" && len(l.former) == 0 || len(l.former) > maxFormerIncarnations ||
			slices.Contains(l.former, l.current) {
			return fmt.Errorf("node %q has incarnation %q and former ones %q", node, l.current, l.former)
		}
		if l.suffrage > NonVoter || l.suffrage != 0 && l.current == "" {
			return fmt.Errorf("node %q has incarnation %q and suffrage %d", node, l.current, l.suffrage)
		}
	}
	if err := ms.autopilot.check(); err != nil {
		return fmt.Errorf("autopilot: %w", err)
	}
	for id, mb := range ms.members { // order: any failure will do
		if mb.ID != id {
			return fmt.Errorf("member %q is stored as %q", mb.ID, id)
		}
	}
	return cmp.Or(ms.joinTokens.check(), ms.trust.check())
}

// memory counts nothing: members and join tokens are few and small.
func (*Membership) memory() []memoryCount { return nil }

// merge keeps the present membership. Old join tokens would be valid again.
func (ms *Membership) merge(mg *restoreMerge) {
	*ms = mg.present.membership
	ms.meta = &mg.restored.meta
	ms.members, ms.incarnations, ms.joinTokens = maps.Clone(ms.members), maps.Clone(ms.incarnations),
		maps.Clone(ms.joinTokens)
}

// The kinds of the snapshot rows of Membership.
const (
	RowMember      RowKind = 6
	RowJoinToken   RowKind = 30
	RowTrust       RowKind = 31
	RowAutopilot   RowKind = 32
	RowIncarnation RowKind = 33
)

func (ms *Membership) rowTypes(*Restorer) []rowType {
	return []rowType{
		{RowMember, "members", decoding(func(mb Member) error { return insertUnique(ms.members, mb.ID, mb) })},
		{
			RowJoinToken, "join_tokens",
			decoding(func(t JoinToken) error { return insertUnique(ms.joinTokens, t.Hash, t) }),
		},
		{RowTrust, "trust", decoding(ms.restoreTrust)},
		{RowAutopilot, "autopilot", decoding(ms.restoreAutopilot)},
		{RowIncarnation, "births", decoding(ms.restoreIncarnation)},
	}
}

// frozenMembership is a copy of a Membership in the form of its rows.
type frozenMembership []rowSet

func (ms *Membership) freeze(*Machine) frozenArea {
	return frozenMembership{
		rowsOf(RowMember, ms.All()),
		rowsOf(RowJoinToken, ms.joinTokens.rows()),
		rowIf(ms.trust.Version != 0, RowTrust, ms.trust),
		rowIf(ms.autopilotSet, RowAutopilot, ms.autopilot),
		rowsOf(RowIncarnation, ms.incarnationRows()),
	}
}

func (f frozenMembership) rows() []rowSet     { return f }
func (frozenMembership) portable() frozenArea { return nil }

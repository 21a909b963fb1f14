package members

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/refusal"
)

// ZonesVersion is the cluster version from which the record of a member has a zone, and outlasts the
// cleanup of dead servers.
const ZonesVersion = 9

// Member holds the addresses and the version of a node.
type Member struct {
	ID          string `cbor:"1,keyasint"`
	APIAddr     string `cbor:"2,keyasint"`
	ClusterAddr string `cbor:"3,keyasint"`
	Version     string `cbor:"4,keyasint"`
	Hostname    string `cbor:"5,keyasint,omitempty"`
	// Sealed is true if unseal keys may encrypt the disk of the node. It needs EscrowVersion.
	Sealed bool `cbor:"6,keyasint,omitempty" json:",omitempty"`
	// Zone is the node's redundancy zone, or "". It needs ZonesVersion.
	Zone string `cbor:"7,keyasint,omitempty" json:",omitempty"`
	// CleanedUp is true if the cleanup of dead servers takes or has taken the node out of the Raft
	// configuration. Unlike a removed node, it may return with its data. It needs ZonesVersion.
	CleanedUp bool `cbor:"8,keyasint,omitempty" json:"-"`
	// WantedVoters is the number of voters to which the cluster should return. This node, as
	// leader, records the present number when it takes the vote from a member with a zone and gives
	// it to no other member. It is 0 once the cluster has that many voters again. It needs
	// ZonesVersion.
	WantedVoters uint64 `cbor:"9,keyasint,omitempty" json:"-"`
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

	meta *core.Metadata
}

// Of returns the members, join tokens, trusted authorities and autopilot configuration.
func Of(m *core.Machine) *Membership { return core.AreaOf[*Membership](m) }

func (ms *Membership) Init(m *core.Machine) {
	*ms = Membership{
		members: map[string]Member{}, incarnations: map[string]nodeHistory{},
		autopilot: DefaultAutopilot(), joinTokens: joinTokens{}, meta: &m.Meta,
	}
}

// Get returns the announced addresses of a node.
func (ms *Membership) Get(id string) (Member, bool) {
	mb, ok := ms.members[id]
	return mb, ok
}

// All returns all announced nodes but those that were cleaned up, sorted by ID.
func (ms *Membership) All() []Member {
	return slices.DeleteFunc(core.SortedValues(ms.members), func(mb Member) bool { return mb.CleanedUp })
}

// CleanedUp returns the dead nodes that may return, sorted by ID.
func (ms *Membership) CleanedUp() []Member {
	return slices.DeleteFunc(core.SortedValues(ms.members), func(mb Member) bool { return !mb.CleanedUp })
}

// HasSealed reports whether unseal keys may encrypt the disk of any node.
func (ms *Membership) HasSealed() bool {
	return slices.ContainsFunc(ms.All(), func(mb Member) bool { return mb.Sealed })
}

// AnnounceMember records the addresses of a node and replaces an earlier record. With Removed it
// deletes the record.
type AnnounceMember struct {
	Member  Member `cbor:"1,keyasint"`
	Removed bool   `cbor:"2,keyasint,omitempty"`
}

func (*AnnounceMember) Kind() core.Kind                      { return KindAnnounceMember }
func (*AnnounceMember) GoingBack(*core.Machine) core.Outcome { return core.FromPresent }
func (*AnnounceMember) Traits() core.Traits                  { return core.Traits{OperatesCluster: true} }

func (c *AnnounceMember) Apply(m *core.Machine, _ *core.ApplyContext) core.Result {
	switch {
	case c.Member.ID == "":
		return core.Refuse(core.Invalid, refusal.MemberWithoutID)
	case c.Removed:
		delete(Of(m).members, c.Member.ID)
		Of(m).clearIncarnation(c.Member.ID)
	default:
		Of(m).members[c.Member.ID] = c.Member
	}
	return core.Result{}
}

func (ms *Membership) Check(*core.Machine) error {
	for node, l := range ms.incarnations { // order: any failure will do
		isEmpty := l.current == "" && len(l.former) == 0
		formerInvalid := len(l.former) > maxFormerIncarnations || slices.Contains(l.former, l.current)
		if node == "" || isEmpty || formerInvalid {
			return fmt.Errorf("node %q has incarnation %q and former ones %q", node, l.current, l.former)
		}
		lacksIncarnation := l.suffrage != 0 && l.current == ""
		if l.suffrage > NonVoter || lacksIncarnation {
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

// Memory counts nothing: members and join tokens are few and small.
func (*Membership) Memory() []core.MemoryCount { return nil }

func (*Membership) BelongsTo() core.Side { return core.Site }

// Merge keeps the present membership and ignores that of the snapshot, whose join tokens would
// otherwise be valid again.
func (ms *Membership) Merge(mg *core.RestoreMerge) {
	*ms = *Of(mg.Present)
	ms.meta = &mg.Restored.Meta
	ms.members, ms.incarnations, ms.joinTokens = maps.Clone(ms.members), maps.Clone(ms.incarnations),
		maps.Clone(ms.joinTokens)
	for hash, t := range ms.joinTokens { // order: each token on its own
		t.Deadline = mg.Moved(t.Deadline)
		ms.joinTokens[hash] = t
	}
}

// The kinds of the snapshot rows of Membership.
const (
	RowMember      core.RowKind = 6
	RowJoinToken   core.RowKind = 30
	RowTrust       core.RowKind = 31
	RowAutopilot   core.RowKind = 32
	RowIncarnation core.RowKind = 33
)

func (ms *Membership) RowTypes(*core.Restorer) []core.RowType {
	return []core.RowType{
		core.NewRowType(RowMember, "members", func(mb Member) error { return core.InsertUnique(ms.members, mb.ID, mb) }),
		core.NewRowType(RowJoinToken, "join_tokens",
			func(t JoinToken) error { return core.InsertUnique(ms.joinTokens, t.Hash, t) }),
		core.NewRowType(RowTrust, "trust", ms.restoreTrust),
		core.NewRowType(RowAutopilot, "autopilot", ms.restoreAutopilot),
		core.NewRowType(RowIncarnation, "births", ms.restoreIncarnation),
	}
}

// frozenMembership is a copy of a Membership in the form of its rows.
type frozenMembership []core.RowSet

func (ms *Membership) Freeze(*core.Machine) core.FrozenArea {
	return frozenMembership{
		core.RowsOf(RowMember, core.SortedValues(ms.members)),
		core.RowsOf(RowJoinToken, ms.joinTokens.rows()),
		core.RowIf(ms.trust.Version != 0, RowTrust, ms.trust),
		core.RowIf(ms.autopilotSet, RowAutopilot, ms.autopilot),
		core.RowsOf(RowIncarnation, ms.incarnationRows()),
	}
}

func (f frozenMembership) Rows() []core.RowSet     { return f }
func (frozenMembership) Portable() core.FrozenArea { return nil }

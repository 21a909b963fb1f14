package incident

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// maxHistoryBytes bounds the moves and the departures of the root namespace, and those of all teams together. Beyond
// it, the root namespace forgets its oldest change, or else the team that has the most does.
const maxHistoryBytes = 4 << 20

// History links the paths and entities in origins to the present ones. It is a value, so a Frozen can share it.
type History struct {
	// The lists are apart, so that the pruning of many entities displaces no move.
	moves, departures changeLists
	last              uint64 // the Number of the newest change
}

// changeLists keeps the changes of the root namespace and of each team apart, so that one cannot displace another's.
type changeLists struct {
	ofRoot  changeList
	ofTeams ordered.Tree[changeList] // by Change.Team, with the weight of each list
}

// changeList is in the order of Change.Number, and weighs the changes by their memory.
type changeList = ordered.Tree[*Change]

// Values returns all changes. Those of one namespace are in their order.
func (l changeLists) Values() []*Change {
	all := ordered.Values(l.ofRoot)
	for _, list := range ordered.All(l.ofTeams) {
		all = append(all, ordered.Values(list)...)
	}
	return all
}

func (l *changeLists) add(c *Change) {
	key := string(binary.BigEndian.AppendUint64(nil, c.Number))
	if !c.Namespaced {
		l.ofRoot = ordered.Put(l.ofRoot, key, c, c.footprint())
		for ordered.Weight(l.ofRoot) > maxHistoryBytes {
			l.ofRoot = withoutOldest(l.ofRoot)
		}
		return
	}
	ofTeam := ordered.At(l.ofTeams, string(c.Team))
	l.setTeam(string(c.Team), ordered.Put(ofTeam, key, c, c.footprint()))
	for ordered.Weight(l.ofTeams) > maxHistoryBytes {
		team, list := l.largestTeam()
		l.setTeam(team, withoutOldest(list))
	}
}

func (l *changeLists) setTeam(team string, list changeList) {
	if ordered.Len(list) == 0 {
		l.ofTeams = ordered.Delete(l.ofTeams, team)
	} else {
		l.ofTeams = ordered.Put(l.ofTeams, team, list, ordered.Weight(list))
	}
}

func (l changeLists) largestTeam() (team string, largest changeList) {
	for id, list := range ordered.All(l.ofTeams) {
		if ordered.Weight(list) > ordered.Weight(largest) {
			team, largest = id, list
		}
	}
	return team, largest
}

func withoutOldest(list changeList) changeList {
	for oldest := range ordered.All(list) {
		return ordered.Delete(list, oldest)
	}
	return list
}

// Change is the move of a mount, the disabling of a login method, or the departure of accounts from an entity. The
// CBOR keys are on disk: never reuse one.
type Change struct {
	Number uint64        `cbor:"1,keyasint"`
	At     token.Instant `cbor:"2,keyasint"`

	// From and To are the paths of the mount with the Accessor, without final slashes. A disabling has no To.
	From     string `cbor:"3,keyasint,omitempty"`
	To       string `cbor:"4,keyasint,omitempty"`
	Accessor string `cbor:"8,keyasint,omitempty"`

	// Entities has the ID of the entity, followed by the earlier IDs under which the accounts have logged in.
	Entities []string        `cbor:"5,keyasint,omitempty"`
	Accounts []FormerAccount `cbor:"6,keyasint,omitempty"`
	Deleted  bool            `cbor:"7,keyasint,omitempty"` // the entity has ended with this change

	// Namespaced is set for a change outside of the root namespace. Team is empty if that namespace was deleted.
	Namespaced bool         `cbor:"9,keyasint,omitempty"`
	Team       namespace.ID `cbor:"10,keyasint,omitempty"`
}

// FormerAccount is an alias that has left its entity. The CBOR keys are on disk: never reuse one.
type FormerAccount struct {
	Accessor string `cbor:"1,keyasint"` // of its login method
	Name     string `cbor:"2,keyasint"`
}

// HistoryOf returns the history.
func HistoryOf(m *core.Machine) *History { return core.AreaOf[*History](m) }

// recordMove implements Hooks.MountLeft.
func recordMove(m *core.Machine, mt mount.Mount, to string) {
	if to != "" || mt.Auth() {
		HistoryOf(m).record(m, mt.Path, Change{From: strings.TrimSuffix(mt.Path, "/"), To: strings.TrimSuffix(to, "/"), Accessor: mt.Accessor})
	}
}

// recordDepartures implements Hooks.EntityChanged.
func recordDepartures(m *core.Machine, before *identity.Entity) {
	id := before.ID.String()
	now, stored := m.Identities().OfToken(id)
	deletion := Change{Deleted: true}
	for a := range before.Aliases.All {
		account := FormerAccount{a.Mount, a.Name}
		if !stored {
			deletion.Accounts = append(deletion.Accounts, account)
		} else if holder, _ := m.Identities().EntityByAlias(a.Mount, a.Name); holder.ID != now.ID {
			HistoryOf(m).record(m, before.Name, Change{Entities: append([]string{id}, a.MergedFrom.Strings()...), Accounts: []FormerAccount{account}})
		}
	}
	if len(deletion.Accounts) > 0 {
		deletion.Entities = append([]string{id}, before.Merged.Strings()...)
		HistoryOf(m).record(m, before.Name, deletion)
	}
}

// record adds a change of the mount or entity that is stored under key.
func (h *History) record(m *core.Machine, key string, c Change) {
	if m.Meta.Supports(core.WholeIncidentVersion) {
		c.Number, c.At, c.Namespaced = h.last+1, m.Meta.At, !namespace.Root.Owns(key)
		c.Team = m.Namespaces.Table.TeamOf(namespace.Of(key))
		h.add(&c)
	}
}

func (h *History) add(c *Change) {
	lists := &h.departures
	if c.From != "" {
		lists = &h.moves
	}
	lists.add(c)
	h.last = max(h.last, c.Number)
}

// The estimated memory of a change and of one of its accounts, without their texts.
const changeBytes, accountBytes = 224, 32

func (c *Change) footprint() int {
	n := changeBytes + footprint.Texts(c.From, c.To, c.Accessor, string(c.Team)) + footprint.Lists(c.Entities)
	for _, a := range c.Accounts {
		n += accountBytes + footprint.Texts(a.Accessor, a.Name)
	}
	return n
}

func (h *History) Check(m *core.Machine) error {
	if h.last > 0 && !m.Meta.Supports(core.WholeIncidentVersion) {
		return fmt.Errorf("a history of names at cluster version %d", m.Meta.Version)
	}
	return nil
}

// BelongsTo lets the history go back with the origins that it explains.
func (*History) BelongsTo() core.Side { return core.Data }

// Memory counts nothing: the history is bounded, and a deletion must relieve a full cluster.
func (*History) Memory() []core.MemoryCount { return nil }

// RowNameChange is the kind of the snapshot rows of the history.
const RowNameChange core.RowKind = 236

func (h *History) RowTypes(*core.Restorer) []core.RowType {
	return []core.RowType{core.NewRowType(RowNameChange, "name_changes", func(c Change) error {
		if (c.From == "") == (len(c.Entities) == 0) {
			return fmt.Errorf("change %d of a name needs either a path or an entity", c.Number)
		}
		h.add(&c)
		return nil
	})}
}

func (h *History) Freeze(*core.Machine) core.FrozenArea { return *h }
func (h History) Portable() core.FrozenArea             { return h }

func (h History) Rows() []core.RowSet {
	return []core.RowSet{core.RowsOf(RowNameChange, slices.Concat(h.moves.Values(), h.departures.Values()))}
}

package hosting

import (
	"fmt"
	"time"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// MaxIntents bounds the lost intents of one mount. Further ones are unlisted: only an IntentCount remains of them. A
// running call always has its intent. Below UsesVersion, the bound includes those, and a full mount refuses requests.
const MaxIntents = 4096

// PluginCall describes a request for the operator who must clean up after it. The CBOR keys are on disk: never
// reuse one.
type PluginCall struct {
	// ID is the path of the request and a random name. A lease that the request issues has the same ID.
	ID          string         `cbor:"1,keyasint"`
	Operation   string         `cbor:"2,keyasint"`
	Request     string         `cbor:"3,keyasint"`           // its ID in the audit log
	Accessor    token.Accessor `cbor:"4,keyasint,omitempty"` // "" for a batch token
	DisplayName string         `cbor:"5,keyasint,omitempty"`
	Origin      token.Origin   `cbor:"6,keyasint,omitempty"` // the trail of the caller
}

// PluginIntent is a call whose answer is not committed. A stored intent is immutable. Its CBOR keys continue those of
// PluginCall.
type PluginIntent struct {
	PluginCall
	Mount     string        `cbor:"10,keyasint"` // UUID
	MountPath string        `cbor:"11,keyasint"`
	At        token.Instant `cbor:"12,keyasint"`
	Epoch     uint64        `cbor:"13,keyasint,omitempty"` // of the owner at that time; 0 without one
	Lost      bool          `cbor:"14,keyasint,omitempty"` // the client got no answer
	Life      time.Duration `cbor:"15,keyasint,omitempty"` // see BeginPluginCall.Life
}

const intentBytes = 320

func (in *PluginIntent) footprint() int {
	return intentBytes + footprint.Texts(in.ID, in.Operation, in.Request, string(in.Accessor), in.DisplayName,
		string(in.Origin), in.Mount, in.MountPath)
}

// Intents holds the intents of all mounts, also of those that are gone. A copy is immutable.
type Intents struct {
	byMount ordered.Tree[ordered.Tree[*PluginIntent]] // by UUID and ID, without empty tables
	open    ordered.Tree[ordered.Tree[*PluginIntent]] // the same for those that are not Lost, without weights
}

// IntentsOf returns the intents of the calls of plugins.
func IntentsOf(m *core.Machine) *Intents { return core.AreaOf[*Intents](m) }

func (is Intents) of(uuid string) ordered.Tree[*PluginIntent] { return ordered.At(is.byMount, uuid) }

func (is *Intents) put(in *PluginIntent) {
	is.setTable(in.Mount, ordered.Put(is.of(in.Mount), in.ID, in, in.footprint()))
	if open := ordered.At(is.open, in.Mount); in.Lost {
		is.setOpen(in.Mount, ordered.Delete(open, in.ID))
	} else {
		is.setOpen(in.Mount, ordered.Put(open, in.ID, in, 0))
	}
}

func (is *Intents) delete(uuid, id string) {
	is.setTable(uuid, ordered.Delete(is.of(uuid), id))
	is.setOpen(uuid, ordered.Delete(ordered.At(is.open, uuid), id))
}

func (is *Intents) setOpen(uuid string, t ordered.Tree[*PluginIntent]) {
	if ordered.Len(t) == 0 {
		is.open = ordered.Delete(is.open, uuid)
	} else {
		is.open = ordered.Put(is.open, uuid, t, 0)
	}
}

func (is Intents) countLost(uuid string) int {
	return ordered.Len(is.of(uuid)) - ordered.Len(ordered.At(is.open, uuid))
}

// lose marks an intent as lost, or only counts it if the list of its mount is full.
func (is *Intents) lose(m *core.Machine, in *PluginIntent) {
	switch {
	case in.Lost:
	case is.countLost(in.Mount) >= MaxIntents && m.Meta.Supports(UsesVersion):
		is.delete(in.Mount, in.ID)
		UsesOf(m).countUnlisted(in)
		UsesOf(m).trim(m)
	default:
		lost := *in
		lost.Lost = true
		is.put(&lost)
	}
}

// expiryStep bounds the work of loseExpired. Each request adds only one intent.
const expiryStep = 64

// loseExpired bounds the intents that nobody ends, because their node has died. It spares those of a former owner,
// whose calls the next owner may still serve.
func (is *Intents) loseExpired(m *core.Machine, uuid string) {
	if ordered.Len(is.of(uuid)) <= MaxIntents {
		return
	}
	left := expiryStep
	for _, in := range ordered.All(ordered.At(is.open, uuid)) {
		if in.isExpired(m.Meta.At) {
			is.lose(m, in)
			if left--; left == 0 {
				return
			}
		}
	}
}

func (is *Intents) setTable(uuid string, t ordered.Tree[*PluginIntent]) {
	if ordered.Len(t) == 0 {
		is.byMount = ordered.Delete(is.byMount, uuid)
	} else {
		core.PutCounted(&is.byMount, uuid, t, ordered.Weight)
	}
}

func (is Intents) all(yield func(PluginIntent) bool) {
	for _, table := range ordered.All(is.byMount) {
		for _, in := range ordered.All(table) {
			if !yield(*in) {
				return
			}
		}
	}
}

// Unanswered yields the intents that no running call explains at now, sorted by mount and ID. The plugin may have
// acted on each of them.
func (is Intents) Unanswered(owners Owners, now token.Instant) func(yield func(PluginIntent) bool) {
	return func(yield func(PluginIntent) bool) {
		for in := range is.all {
			if in.isUnanswered(owners, now) && !yield(in) {
				return
			}
		}
	}
}

func (in *PluginIntent) isUnanswered(owners Owners, now token.Instant) bool {
	return in.Lost || in.isExpired(now) || (in.Epoch != 0 && in.Epoch != owners.Of(in.Mount).Epoch)
}

func (in *PluginIntent) life() time.Duration { return max(in.Life, lease.IntentLife) }

func (in *PluginIntent) isExpired(now token.Instant) bool { return in.At.Add(in.life()) <= now }

// IntentName identifies an intent.
type IntentName struct {
	Mount string `cbor:"1,keyasint"` // UUID
	ID    string `cbor:"2,keyasint"`
}

// DismissIntents deletes up to MaxIntents unanswered intents, after an operator has looked for their accounts.
// Result.Count is their number, with that of the unlisted ones.
type DismissIntents struct {
	Caller  core.Caller  `cbor:"1,keyasint"`
	Intents []IntentName `cbor:"2,keyasint,omitempty"`
	// Unlisted has the counts that the proposer has read, so later intents stay. Since UsesVersion.
	Unlisted []UnlistedIntents `cbor:"3,keyasint,omitempty"`
}

func (*DismissIntents) Kind() core.Kind                      { return KindDismissIntents }
func (c *DismissIntents) Sender() core.Caller                { return c.Caller }
func (*DismissIntents) Traits() core.Traits                  { return core.Traits{RelievesBudget: true} }
func (*DismissIntents) GoingBack(*core.Machine) core.Outcome { return core.FromPresent }

func (c *DismissIntents) Needs() core.Requirement {
	if len(c.Unlisted) > 0 {
		return core.Since(UsesVersion, refusal.PluginsUnsupported)
	}
	return requirement()
}

func (c *DismissIntents) Apply(m *core.Machine, x *core.ApplyContext) (r core.Result) {
	is := IntentsOf(m)
	for _, name := range c.Intents[:min(len(c.Intents), MaxIntents)] {
		if in := ordered.At(is.of(name.Mount), name.ID); in != nil && in.isUnanswered(*OwnersOf(m), x.At) {
			is.delete(name.Mount, name.ID)
			r.Count++
		}
	}
	for _, read := range c.Unlisted[:min(len(c.Unlisted), MaxIntents)] {
		r.Count += UsesOf(m).dismissUnlisted(read)
	}
	return r
}

// Check verifies the bounds and the counts.
func (is *Intents) Check(m *core.Machine) error {
	for uuid, table := range ordered.All(is.byMount) {
		n, lost := ordered.Len(table), 0
		for _, in := range ordered.All(table) {
			if in.Lost {
				lost++
			}
		}
		exceedsBound := lost > MaxIntents || (n > MaxIntents && !m.Meta.Supports(UsesVersion))
		if n == 0 || exceedsBound || lost != is.countLost(uuid) || !m.Meta.Supports(version) {
			return fmt.Errorf("mount %s has %d intents, %d of them lost, at cluster version %d", uuid, n, lost, m.Meta.Version)
		}
		if err := core.CheckCounted("intents", table, (*PluginIntent).footprint); err != nil {
			return err
		}
	}
	return core.CheckCounted("tables of intents", is.byMount, ordered.Weight)
}

func (is *Intents) Account(a *core.Accounting) {
	core.Follow(a, func() ordered.Tree[ordered.Tree[*PluginIntent]] { return is.byMount },
		func(_ string, table ordered.Tree[*PluginIntent], bytes int) (namespace.ID, int) {
			_, _, first := ordered.Floor(table, "") // an ID starts with the path of its mount
			return namespace.Of(first), bytes
		})
}

func (is *Intents) Memory() []core.MemoryCount {
	return core.CountedAs("plugin_intents", func() int { return ordered.Weight(is.byMount) })
}

func (*Intents) BelongsTo() core.Side { return core.Data }

// Merge keeps the present intents, because no restore removes an account of another system. The further intents of
// an earlier state of this cluster were answered or dismissed since. It also keeps the storage of the mounts.
func (is *Intents) Merge(mg *core.RestoreMerge) {
	if mg.SameCluster {
		*is = Intents{}
	}
	present := IntentsOf(mg.Present)
	for uuid, table := range ordered.All(present.byMount) {
		is.setTable(uuid, table)
		is.setOpen(uuid, ordered.At(present.open, uuid))
		_, _, first := ordered.Floor(table, "") // an ID starts with the path of its mount
		mg.KeepNamespaceOf(first)
	}
	keepStorage(mg)
}

func (is *Intents) RowTypes(*core.Restorer) []core.RowType {
	return []core.RowType{core.NewRowType(RowPluginIntent, "plugin_intents", func(in PluginIntent) error {
		if ordered.At(is.of(in.Mount), in.ID) != nil {
			return fmt.Errorf("duplicate intent %s", in.ID)
		}
		is.put(&in)
		return nil
	})}
}

func (is *Intents) Freeze(*core.Machine) core.FrozenArea { return *is }
func (is Intents) Portable() core.FrozenArea             { return is }
func (is Intents) Rows() []core.RowSet                   { return []core.RowSet{core.RowsFrom(RowPluginIntent, is.all)} }

package fsm

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// RestoreEffects lists how a restore changes the access that the cluster grants. The JSON names are
// part of the wire format between nodes.
type RestoreEffects struct {
	// Returned lists the tokens that work again. Those whose parent is alive in both states, or
	// that have none, come first: revoking them revokes the others.
	Returned []RestoredToken `json:"returned"`
	// Extended lists the tokens that are alive in both states, and regain uses or lifetime.
	Extended      []RestoredToken `json:"extended"`
	ExtendedCount uint64          `json:"extended_count"`
	Changes       []RestoreChange `json:"changes"`
}

// RestoredToken is a token as it is after a restore.
type RestoredToken struct {
	Accessor token.Accessor `json:"accessor"`
	Parent   token.Accessor `json:"parent"`
	Deadline token.Instant  `json:"deadline"` // its own; 0: never
	UsesLeft uint32         `json:"uses_left"`
	Locked   bool           `json:"locked"`
	// The other fields are empty if the token's texts exceed maxRestoredTokenBytes.
	DisplayName string            `json:"display_name"`
	Path        string            `json:"path"`
	Policies    []string          `json:"policies"`
	Meta        map[string]string `json:"meta"`
}

// RestoreChange names the objects of one kind on which a restore has the same effect.
type RestoreChange struct {
	// Kind is "policy", "mount" and so on. For the data of a mount it is the mount's type and the
	// first segment of the storage key, such as "approle/secret_id".
	Kind   string        `json:"kind"`
	Effect RestoreEffect `json:"effect"`
	Count  int           `json:"count"`
	Names  []string      `json:"names"` // the first maxChangeNames
}

// Summary returns the kind and the first few names.
func (c RestoreChange) Summary() string {
	names := c.Names[:min(3, len(c.Names))]
	text := strings.ReplaceAll(c.Kind, "_", " ") + " " + strings.Join(names, ", ")
	if more := c.Count - len(names); more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}

// SummarizeChanges joins the summaries of some changes.
func SummarizeChanges(changes []RestoreChange) string {
	parts := make([]string, len(changes))
	for i, c := range changes {
		parts[i] = c.Summary()
	}
	return strings.Join(parts, "; ")
}

// RestoreEffect is the effect of a restore on one object.
type RestoreEffect string

// The effects of a restore.
const (
	RestoreReturns RestoreEffect = "returns" // it was deleted since the snapshot, and comes back
	RestoreReverts RestoreEffect = "reverts" // it was changed since, and gets the snapshot's value
	RestoreRemoves RestoreEffect = "removed" // it was created since, and is deleted
	RestoreKeeps   RestoreEffect = "kept"    // it keeps its present value, against the snapshot
	RestoreOmits   RestoreEffect = "omitted" // it is in the snapshot, and does not come back
)

// effectOf returns the effect on an object that differs between the restored and the present state.
func effectOf(inRestored, inPresent bool) RestoreEffect {
	switch {
	case !inPresent:
		return RestoreReturns
	case !inRestored:
		return RestoreRemoves
	}
	return RestoreReverts
}

// The kinds of the objects that a restore keeps.
const (
	changeOfLock       = "lock"
	changeOfSigningKey = "signing_key"
	changeOfSwitch     = "switch"
)

// Bounds of a RestoreEffects, besides the number of its tokens.
const (
	maxChangeNames        = 200
	maxRestoredTokenBytes = 1024
)

// restoreChanges collects objects by kind and effect.
type restoreChanges []RestoreChange

func (cs *restoreChanges) add(kind string, effect RestoreEffect, name string) {
	i := slices.IndexFunc(*cs, func(c RestoreChange) bool { return c.Kind == kind && c.Effect == effect })
	if i < 0 {
		i, *cs = len(*cs), append(*cs, RestoreChange{Kind: kind, Effect: effect})
	}
	c := &(*cs)[i]
	if c.Count++; len(c.Names) < maxChangeNames {
		c.Names = append(c.Names, name)
	}
}

// has reports whether an object is among the listed names.
func (cs *restoreChanges) has(kind, name string) bool {
	return slices.ContainsFunc(*cs, func(c RestoreChange) bool {
		return c.Kind == kind && slices.Contains(c.Names, name)
	})
}

// restoreComparer is implemented by frozen areas whose objects a restore can bring back or remove.
type restoreComparer interface {
	// compare adds the differences between the restored area and the present one to c.
	compare(c *restoreComparison)
}

// restoreComparison holds the states before and after a restore, and collects their differences.
type restoreComparison struct {
	restored, present *Frozen
	now, snapshotAt   token.Instant
	changes           restoreChanges
	layouts           storage.Layouts
}

func (c *restoreComparison) compareAreas() {
	for _, a := range c.restored.areas {
		if comparer, ok := a.(restoreComparer); ok {
			comparer.compare(c)
		}
	}
}

// DescribeRestore completes the report of MergeClusterState or MergeConfiguration by comparing m,
// their result, with the present state. It lists at most limit tokens of each sort. It visits all
// tokens and storage entries, and therefore reads a Frozen.
func (m *Machine) DescribeRestore(report *RestoreReport, present *Frozen, now token.Instant, limit int) {
	now = m.meta.now(now)
	c := restoreComparison{
		restored: m.Freeze(), present: present, now: now, snapshotAt: report.At, changes: report.Effects.Changes,
		layouts: m.mounts.layouts,
	}
	revived := c.restored.Identities().Revived(present.Identities())
	m.tokens.describeRestore(report, present.forest().LiveView(now), revived, now, limit)
	c.compareAreas()
	m.compareKeys(&c)
	slices.SortFunc(c.changes, func(a, b RestoreChange) int {
		return cmp.Or(strings.Compare(a.Kind, b.Kind), cmp.Compare(a.Effect, b.Effect))
	})
	report.Effects.Changes = c.changes
}

// describeRestore counts and lists the tokens that differ from the present ones. A token that works
// again because one of its entities is revived counts as returned.
func (ts *Tokens) describeRestore(
	report *RestoreReport, present *forest.LiveView, revived map[string]bool, now token.Instant, limit int,
) {
	effects := report.Effects
	var stays []bool // by the Ref in ts: the token is alive in both states
	for there := range present.Tokens {
		ref := ts.forest.Find(present.Hash(there))
		if ref == 0 || !ts.forest.Alive(ref, now) {
			report.Lost++
			continue
		}
		if len(revived) > 0 && hasEntityIn(ts.forest.Token(ref).Login(), revived) {
			continue
		}
		stays = append(stays, make([]bool, max(0, int(ref)+1-len(stays)))...)
		stays[ref] = true
		if regains(ts.forest.Token(ref), present, there) {
			if effects.ExtendedCount++; len(effects.Extended) < limit {
				effects.Extended = append(effects.Extended, ts.restoredToken(ref, now))
			}
		}
	}
	returns := func(ref forest.Ref) bool { return ref != 0 && (int(ref) >= len(stays) || !stays[ref]) }
	var topmost, descendants []forest.Ref
	ts.forest.WalkAlive(now, func(ref forest.Ref) bool {
		if report.Tokens++; returns(ref) {
			report.Returned++
			list := &topmost
			if returns(ts.forest.Parent(ref)) {
				list = &descendants
			}
			if len(*list) < limit {
				*list = append(*list, ref)
			}
		}
		return true
	})
	listed := append(topmost, descendants...)
	for _, ref := range listed[:min(limit, len(listed))] {
		effects.Returned = append(effects.Returned, ts.restoredToken(ref, now))
	}
}

// regains reports whether a restored token has more uses or a later deadline than it has now.
func regains(restored forest.Token, present *forest.LiveView, there forest.Ref) bool {
	if end := present.Deadline(there); end != 0 && (restored.Deadline() == 0 || restored.Deadline() > end) {
		return true
	}
	return restored.UseLimited() && restored.UsesLeft() > present.Record(there).UsesLeft
}

func (ts *Tokens) restoredToken(ref forest.Ref, now token.Instant) RestoredToken {
	rec := ts.forest.Record(ref)
	t := RestoredToken{
		Accessor: rec.Accessor, Deadline: rec.Deadline, UsesLeft: rec.UsesLeft, Locked: len(ts.locksOf(ref, now)) > 0,
	}
	if parent := ts.forest.Parent(ref); parent != 0 {
		t.Parent = ts.forest.Record(parent).Accessor
	}
	if rec.Size() <= maxRestoredTokenBytes {
		t.DisplayName, t.Path, t.Policies, t.Meta = rec.DisplayName, rec.Path, rec.Policies, rec.Meta
	}
	return t
}

// compareByName adds the differences between two lists of objects. describe returns an object's
// name and the part of it that counts as its value.
func compareByName[T, V any](cs *restoreChanges, kind string, restored, present []T, describe func(T) (string, V)) {
	values := make(map[string]V, len(present))
	for _, p := range present {
		name, value := describe(p)
		values[name] = value
	}
	for _, r := range restored {
		name, value := describe(r)
		if old, exists := values[name]; !exists {
			cs.add(kind, RestoreReturns, name)
		} else if !reflect.DeepEqual(old, value) {
			cs.add(kind, RestoreReverts, name)
		}
		delete(values, name)
	}
	for _, p := range present {
		name, _ := describe(p)
		if _, unmatched := values[name]; unmatched {
			cs.add(kind, RestoreRemoves, name)
		}
	}
}

// encoded returns the snapshot row of a value. Unlike the value, it does not distinguish an empty
// list from a missing one.
func encoded[T role.Role | mount.Mount](v T) string {
	b, _ := encMode.Marshal(v) // the value has been in a log entry or a snapshot
	return string(b)
}

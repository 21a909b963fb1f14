package core

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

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
	RestoreEnded   RestoreEffect = "ended"   // the snapshot has a credential that has ended since, and it stays ended
)

// EffectOf returns the effect on an object that differs between the restored and the present state.
func EffectOf(inRestored, inPresent bool) RestoreEffect {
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

// maxChangeNames bounds RestoreChange.Names.
const maxChangeNames = 200

// RestoreChanges collects objects by kind and effect.
type RestoreChanges []RestoreChange

// Add adds one object.
func (cs *RestoreChanges) Add(kind string, effect RestoreEffect, name string) {
	i := slices.IndexFunc(*cs, func(c RestoreChange) bool { return c.Kind == kind && c.Effect == effect })
	if i < 0 {
		i, *cs = len(*cs), append(*cs, RestoreChange{Kind: kind, Effect: effect})
	}
	c := &(*cs)[i]
	if c.Count++; len(c.Names) < maxChangeNames {
		c.Names = append(c.Names, name)
	}
}

// Has reports whether an object is among the listed names.
func (cs *RestoreChanges) Has(kind, name string) bool {
	return slices.ContainsFunc(*cs, func(c RestoreChange) bool {
		return c.Kind == kind && slices.Contains(c.Names, name)
	})
}

// RestoreComparer is implemented by frozen areas whose objects a restore can bring back or remove.
type RestoreComparer interface {
	// Compare adds the differences between the restored area and the present one to c.
	Compare(c *RestoreComparison)
}

// RestoreComparison holds the states before and after a restore, and collects their differences.
type RestoreComparison struct {
	Restored, Present *Frozen
	Now, SnapshotAt   token.Instant
	Changes           RestoreChanges
	Layouts           storage.Layouts
}

// CompareAreas adds the differences of all areas.
func (c *RestoreComparison) CompareAreas() {
	for _, a := range c.Restored.areas {
		if comparer, ok := a.(RestoreComparer); ok {
			comparer.Compare(c)
		}
	}
}

// CompareByName adds the differences between two lists of objects. describe returns an object's
// name and the part of it that counts as its value.
func CompareByName[T, V any](cs *RestoreChanges, kind string, restored, present []T, describe func(T) (string, V)) {
	values := make(map[string]V, len(present))
	for _, p := range present {
		name, value := describe(p)
		values[name] = value
	}
	for _, r := range restored {
		name, value := describe(r)
		if old, exists := values[name]; !exists {
			cs.Add(kind, RestoreReturns, name)
		} else if !reflect.DeepEqual(old, value) {
			cs.Add(kind, RestoreReverts, name)
		}
		delete(values, name)
	}
	for _, p := range present {
		name, _ := describe(p)
		if _, unmatched := values[name]; unmatched {
			cs.Add(kind, RestoreRemoves, name)
		}
	}
}

// encoded returns the snapshot row of a value. Unlike the value, it does not distinguish an empty
// list from a missing one.
func encoded[T role.Role | mount.Mount](v T) string {
	b, _ := encMode.Marshal(v) // the value has been in a log entry or a snapshot
	return string(b)
}

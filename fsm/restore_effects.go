package fsm

import (
	"bytes"
	"cmp"
	"reflect"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/revokedpath"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/setting"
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

// The kinds of the objects that a restore keeps.
const (
	changeOfLock       = "lock"
	changeOfSigningKey = "signing_key"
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

// DescribeRestore completes the report of MergeClusterState or MergeConfiguration by comparing m,
// their result, with the present state. It lists at most limit tokens of each sort. It visits all
// tokens and storage entries, and therefore reads a Frozen.
func (m *Machine) DescribeRestore(report *RestoreReport, present *Frozen, now token.Instant, limit int) {
	now = m.meta.now(now)
	m.tokens.describeRestore(report, present.forest.LiveView(now), now, limit)
	restored, changes := m.Freeze(), restoreChanges(report.Effects.Changes)
	changes.compareRules(&restored.rules, &present.rules)
	changes.compareSettings(restored.rules.settings, present.rules.settings)
	changes.compareMounts(&restored.mounts, &present.mounts)
	changes.compareTokenControls(&restored.tokens, &present.tokens, now)
	if restored.header.Salt == present.header.Salt {
		changes.compareRevokedPaths(restored.keys.revokedPaths.All(), present.keys.revokedPaths.All())
	}
	slices.SortFunc(changes, func(a, b RestoreChange) int {
		return cmp.Or(strings.Compare(a.Kind, b.Kind), cmp.Compare(a.Effect, b.Effect))
	})
	report.Effects.Changes = changes
}

// describeRestore counts and lists the tokens that differ from the present ones.
func (ts *Tokens) describeRestore(report *RestoreReport, present *forest.LiveView, now token.Instant, limit int) {
	effects := report.Effects
	var stays []bool // by the Ref in ts: the token is alive in both states
	for there := range present.Tokens {
		ref := ts.forest.Find(present.Hash(there))
		if ref == 0 || !ts.forest.Alive(ref, now) {
			report.Lost++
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
	return restored.Limited() && restored.UsesLeft() > present.Record(there).UsesLeft
}

func (ts *Tokens) restoredToken(ref forest.Ref, now token.Instant) RestoredToken {
	rec := ts.forest.Record(ref)
	t := RestoredToken{Accessor: rec.Accessor, Deadline: rec.Deadline, UsesLeft: rec.UsesLeft, Locked: len(ts.locksOf(ref, now)) > 0}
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

func (cs *restoreChanges) compareRules(restored, present *frozenRules) {
	compareByName(cs, "policy", restored.policies.Values(), present.policies.Values(), func(p policy.Policy) (string, string) { return p.Name, p.Text })
	compareByName(cs, "token_role", restored.roles.Values(), present.roles.Values(), func(r role.Role) (string, string) { return r.Name, encoded(r) })
}

func (cs *restoreChanges) compareSettings(restored, present setting.Table) {
	split := func(t setting.Table) (keys, others []setting.Entry) {
		for key, value := range t.Below("") {
			if name, isKey := strings.CutPrefix(key, setting.SigningKeyPrefix); isKey {
				keys = append(keys, setting.Entry{Key: name, Value: value})
			} else {
				others = append(others, setting.Entry{Key: key, Value: value})
			}
		}
		return keys, others
	}
	describe := func(e setting.Entry) (string, []byte) { return e.Key, e.Value }
	restoredKeys, restoredOthers := split(restored)
	presentKeys, presentOthers := split(present)
	compareByName(cs, changeOfSigningKey, restoredKeys, presentKeys, describe)
	compareByName(cs, "setting", restoredOthers, presentOthers, describe)
}

// compareMounts compares the mounts, and the data of those that both states have.
func (cs *restoreChanges) compareMounts(restored, present *frozenMounts) {
	compareByName(cs, "mount", restored.mounts.Values(), present.mounts.Values(), func(mt mount.Mount) (string, string) { return mt.Path, encoded(mt) })
	enabled := make(map[string]bool, present.mounts.Len())
	for _, mt := range present.mounts.All {
		enabled[mt.UUID] = true
	}
	for _, mt := range restored.mounts.All {
		if enabled[mt.UUID] {
			cs.compareStorage(&mt, restored.stores.At(mt.UUID), present.stores.At(mt.UUID))
		}
	}
}

func (cs *restoreChanges) compareStorage(mt *mount.Mount, restored, present storage.Store) {
	add := func(key string, effect RestoreEffect) {
		segment, _, _ := strings.Cut(key, "/")
		cs.add(mt.Type+"/"+segment, effect, mt.Path+key)
	}
	restored.Walk("", func(key string, e storage.Entry) bool {
		if old := present.Find(key); old.Version == 0 {
			add(key, RestoreReturns)
		} else if !bytes.Equal(old.Value, e.Value) {
			add(key, RestoreReverts)
		}
		return true
	})
	present.Walk("", func(key string, _ storage.Entry) bool {
		if restored.Find(key).Version == 0 {
			add(key, RestoreRemoves)
		}
		return true
	})
}

// compareTokenControls compares the locks that are in force, and the expiry notices.
func (cs *restoreChanges) compareTokenControls(restored, present *frozenTokens, now token.Instant) {
	inForce := func(t lockTable) lockTable {
		return slices.DeleteFunc(slices.Clone(t), func(l *compiledLock) bool { return l.expired(now) })
	}
	compareByName(cs, changeOfLock, inForce(restored.locks), inForce(present.locks), func(l *compiledLock) (string, Lock) { return l.Name, l.Lock })
	notices := func(ns Notices) (all []Notice) {
		for _, n := range ns.All {
			all = append(all, n.Notice)
		}
		return all
	}
	compareByName(cs, "notice", notices(restored.notices), notices(present.notices), func(n Notice) (string, uint64) { return n.Name, n.Version })
}

// compareRevokedPaths adds the paths that were revoked since the snapshot. The batch tokens that
// they had issued before the snapshot work again, and cannot be listed.
func (cs *restoreChanges) compareRevokedPaths(restored, present []revokedpath.Entry) {
	known := make(map[revokedpath.Entry]bool, len(restored))
	for _, e := range restored {
		known[e] = true
	}
	for _, e := range present {
		if !known[e] {
			cs.add("batch_tokens_of_path", RestoreReturns, e.Prefix)
		}
	}
}

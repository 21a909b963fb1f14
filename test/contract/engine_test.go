package contract

import (
	"bytes"
	"maps"
	"path"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/database"
	"github.com/tokengrove/grove/engine/registry"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/test/contract/internal/toyengine"
)

func registeredEngines() map[string]engine.SecretsEngine {
	withLeases, all := registry.SecretsEngines()
	for name, e := range withLeases {
		all[name] = e
	}
	for name, e := range registry.Methods() {
		all[name] = e
	}
	all["userpass"] = apitest.SharedUserpass
	all["database"] = database.New(map[string]database.Plugin{"fake": fakeDatabase{}})
	all["toy"] = toyengine.Engine{}
	return all
}

func TestEnginesGoBackAsDeclared(t *testing.T) {
	for name, e := range registeredEngines() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if engine.MountTypeOf(e).Layout == nil || engineCases[name] == nil {
				t.Fatal("want a Layout in the engine's MountType, and an entry in engineCases")
			}
			for field := range engine.LayoutOf(e).StoredNames {
				if !slices.ContainsFunc(e.Paths(), func(p engine.Path) bool { _, ok := p.Kinds()[field]; return ok }) {
					t.Errorf("StoredNames has %s, which no path accepts", field)
				}
			}
			m := newEngineMount(t, name, e)
			engineCases[name](m)
			m.checkCoverage()
			m.goBackEachWay(t)
		})
	}
}

func TestDeletionsHoldInAnEngineWithoutLayout(t *testing.T) {
	m := newEngineMount(t, "toy", struct{ engine.SecretsEngine }{toyengine.Engine{}})
	engineCases["toy"](m)
	m.goBackEachWay(t)
}

// checkCoverage checks that each written key belongs to one object, and that each object was written.
func (m *engineMount) checkCoverage() {
	m.noteKeys()
	reached := slices.Clone(m.unwritten)
	for key := range m.written {
		prefix := m.layout.Find(key).Prefix
		if reached = append(reached, prefix); prefix == "" {
			m.Errorf("the layout omits the key %s", key)
		}
	}
	for i, o := range m.layout.Objects {
		if !slices.Contains(reached, o.Prefix) {
			m.Errorf("the case writes nothing at %s", o.Prefix)
		}
		if (o.Class == storage.Kept) != strings.HasPrefix(o.Prefix, storage.KeptPrefix) {
			m.Errorf("%s: want the class Kept exactly below %s", o.Prefix, storage.KeptPrefix)
		}
		for j, other := range m.layout.Objects {
			if i != j && strings.HasPrefix(o.Prefix, other.Prefix) {
				m.Errorf("%s lies below %s", o.Prefix, other.Prefix)
			}
		}
	}
}

// entryOutcome returns the value of an entry after a way back, given those at the moment and at present.
// nil is a missing entry. It returns false if the class does not decide.
type entryOutcome func(class storage.Class, then, now []byte) ([]byte, bool)

func entryAfterSnapshot(class storage.Class, then, now []byte) ([]byte, bool) {
	if class == storage.Kept && now != nil || class == storage.Retired && then == nil {
		return now, true
	}
	return then, true
}

func entryAfterPromotion(_ storage.Class, _, now []byte) ([]byte, bool) { return now, true }

func (m *engineMount) entryAfterMoment(class storage.Class, then, now []byte) ([]byte, bool) {
	switch {
	case class == storage.Auxiliary || class == storage.Retired: // follows the other writes of its request
		return nil, false
	case now == nil, class == storage.Kept,
		then == nil && (class == storage.UseMark || class == storage.Revocation),
		then != nil && (class == storage.Credential || m.isMethod):
		return now, true
	}
	return then, true
}

func (m *engineMount) goBackEachWay(t *testing.T) {
	present, log := m.Store.Leader.Freeze(), slices.Clip(m.Store.Log)
	then, now := m.entries(m.thaw(m.moment)), m.entries(m.Store.Leader)
	fromPresent := func(name string, goBack func()) {
		t.Run(name, func(t *testing.T) {
			m.T, m.Store.Log = t, log
			m.install(present)
			goBack()
			m.checkIndexes()
		})
	}
	fromPresent("snapshot", func() {
		m.restoreSnapshot()
		m.checkEndedCredentials(then, now)
	})
	fromPresent("snapshot that revives credentials", func() {
		m.reviveSnapshot()
		m.checkEntries(m.withPasswords(then), now, entryAfterSnapshot)
		m.checkRetired()
	})
	fromPresent("moment", func() {
		m.restoreMoment()
		m.checkEntries(then, now, m.entryAfterMoment)
		m.checkAsClient()
	})
	fromPresent("moment with deletions that are undone and repeated", func() {
		var undo []string
		for _, d := range m.deleted {
			if m.Delete(apitest.RootID, m.path+d.path).Status < 300 {
				undo = append(undo, d.change)
			}
		}
		m.restoreMoment(undo...)
		m.checkAsClient()
	})
	fromPresent("promotion", func() {
		promoted, standby := m.thaw(present), m.thaw(m.moment)
		promoted.MergePromoted(standby, fsm.Succession{Claimed: true, Complete: true})
		m.install(promoted.Freeze())
		m.checkEntries(then, now, entryAfterPromotion)
		m.checkAsClient()
	})
	fromPresent("recovery of the mount", func() {
		m.Delete(apitest.RootID, m.sysPath).Want(204)
		m.finishRevocations()
		m.recover("mount", obj{"path": m.path})
		m.checkEntries(then, now, m.entryAfterMoment)
		m.checkAsClient()
	})
	fromPresent("recovery of the roles", func() {
		for key, want := range then {
			if o := m.layout.Find(key); o.RolePath != "" {
				role := o.RolePath + key[len(o.Prefix):]
				m.recover("role", obj{"path": m.path + role, "overwrite": true})
				m.send("GET", role, nil)
				if got := m.entries(m.Store.Leader)[key]; !bytes.Equal(got, want) {
					m.Errorf("%s: got %q, want %q", key, got, want)
				}
			}
		}
	})
}

func (m *engineMount) recover(kind string, body obj) {
	body["index"], body["revive_credentials"] = m.moment.Index(), true
	m.Post(apitest.RootID, "sys/storage/raft/archive/recover/"+kind, body).Want(200)
}

// withPasswords replaces the entries that Object.KeepCurrent may change by those of the restored state, and checks
// the passwords as a client instead.
func (m *engineMount) withPasswords(then map[string][]byte) map[string][]byte {
	want, hasPasswords := maps.Clone(then), false
	for key, value := range m.entries(m.Store.Leader) {
		if m.layout.Find(key).KeepCurrent != nil && then[key] != nil {
			want[key], hasPasswords = value, true
		}
	}
	if hasPasswords {
		for _, check := range m.holds {
			check()
		}
	}
	return want
}

func (m *engineMount) checkEntries(then, now map[string][]byte, outcome entryOutcome) {
	got, keys := m.entries(m.Store.Leader), maps.Clone(then)
	maps.Copy(keys, now)
	maps.Copy(keys, got)
	for key := range keys {
		class := m.layout.Find(key).Class
		if class == storage.Retired && now[key] == nil {
			continue // see checkRetired
		}
		want, decided := outcome(class, then[key], now[key])
		if decided && !reflect.DeepEqual(got[key], want) {
			m.Errorf("%s: got %q (exists: %t), want %q", key, got[key], got[key] != nil, want)
		}
	}
}

// checkEndedCredentials expects what entryAfterSnapshot does, except that credentials stay ended. In a method with
// credentials, the checks of its clients prove that the layout declares them all.
func (m *engineMount) checkEndedCredentials(then, now map[string][]byte) {
	want := m.withPasswords(then)
	for key, value := range now {
		if class := m.layout.Find(key).Class; class == storage.Revocation || class == storage.UseMark {
			want[key] = value
		}
	}
	hasCredentials := false
	for key, value := range then {
		o := m.layout.Find(key)
		if o.Class != storage.OneTime && (o.Admits == nil || !o.Admits(value)) {
			continue
		}
		hasCredentials = m.isMethod
		differs := func(field string) bool {
			return !reflect.DeepEqual(storage.Field[any](value, field), storage.Field[any](now[key], field))
		}
		if want[key] = now[key]; now[key] == nil {
			delete(want, o.IndexOf(key, value))
		} else if len(o.SecretFields) > 0 && !slices.ContainsFunc(o.SecretFields, differs) {
			want[key] = value
		}
	}
	m.checkEntries(want, now, entryAfterSnapshot)
	if hasCredentials {
		for _, check := range m.holds {
			check()
		}
	}
}

// checkIndexes checks that entries and index entries match one to one.
func (m *engineMount) checkIndexes() {
	got, want, prefixes := m.entries(m.Store.Leader), map[string]string{}, map[string]bool{}
	for key, value := range got {
		if index := m.layout.Find(key).IndexOf(key, value); index != "" {
			want[index], prefixes[m.layout.Find(index).Prefix] = path.Base(key), true
		}
	}
	maps.DeleteFunc(got, func(key string, _ []byte) bool { return !prefixes[m.layout.Find(key).Prefix] })
	if !maps.EqualFunc(got, want, func(a []byte, b string) bool { return string(a) == b }) {
		m.Errorf("got the index entries %q, want %q", got, want)
	}
}

func (m *engineMount) checkRetired() {
	for _, start := range m.retired {
		found := false
		for key, value := range m.entries(m.Store.Leader) {
			found = found || strings.HasPrefix(key, start) && storage.Field[int64](value, "until") == int64(m.Store.Leader.Now(0))
		}
		if !found {
			m.Errorf("no settings were retired at %s", start)
		}
	}
}

// checkAsClient does not read the layout, and so finds one that declares too little.
func (m *engineMount) checkAsClient() {
	for _, d := range m.deleted {
		if rs := m.Get(apitest.RootID, m.path+d.path); rs.Body["data"] != nil {
			m.Errorf("%s: got %d %s, want it to stay deleted", rs.What, rs.Status, rs.Raw)
		}
	}
	for _, check := range m.holds {
		check()
	}
}

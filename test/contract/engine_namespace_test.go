package contract

import (
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/httpapi/apitest"
)

// earlierMoment is a state before the mount was enabled, with the position of the next command in the log.
type earlierMoment struct {
	state *fsm.Frozen
	next  int
}

// TestEnginesGoBackInNamespaces runs the case of each engine in shop/dev, and goes back to moments of every age.
func TestEnginesGoBackInNamespaces(t *testing.T) {
	for name, e := range registeredEngines() {
		if !engine.MountTypeOf(e).InNamespaces {
			continue
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := newEngineServer(t, name, e)
			moments := m.enableInNamespace(name)
			engineCases[name](m)
			present, sinceMoment := m.Store.Leader.Freeze(), slices.Clip(m.Store.Log)
			log := slices.Concat(m.earlierLog, sinceMoment)
			moment := m.moment

			t.Run("older", m.goBackEachWay)
			for age, earlier := range moments {
				t.Run(age, func(t *testing.T) {
					m.T, m.moment = t, earlier.state
					m.eachRestore(present, log[earlier.next:], m.checkLaterMount)
				})
			}
			t.Run("deleted", func(t *testing.T) {
				m.T, m.moment, m.Store.Log = t, moment, sinceMoment
				m.install(present)
				last := m.entries(m.Store.Leader)
				m.deleteNamespace("shop/sys/namespaces/dev")
				m.eachRestore(m.Store.Leader.Freeze(), m.Store.Log, func(way string, _ *fsm.Machine) {
					m.checkDeletedNamespace(way, last)
				})
			})
			t.Run("undo", func(t *testing.T) {
				m.T = t
				m.install(present)
				m.undoEachDeletion()
			})
		})
	}
}

// enableInNamespace enables the mount in shop/dev. Both the team and the mount replace an earlier one.
func (m *engineMount) enableInNamespace(mountType string) map[string]earlierMoment {
	moments := map[string]earlierMoment{}
	mark := func(age string) { moments[age] = earlierMoment{m.Store.Leader.Freeze(), len(m.Store.Log)} }
	mark("younger")
	m.Post(apitest.RootID, "sys/namespaces/shop", nil).Want(200)
	mark("made again")
	m.deleteNamespace("sys/namespaces/shop")
	m.Post(apitest.RootID, "sys/namespaces/shop", nil).Want(200)
	m.Post(apitest.RootID, "shop/sys/namespaces/dev", nil).Want(200)
	m.home = m.Store.Leader.Namespaces().Find(namespace.RootNamespace(), "shop/dev").ID
	m.Apply(&fsm.AllowNamespace{ID: m.home, Allowance: namespace.Allowance{Addresses: []string{"127.0.0.0/8"}}})
	m.path, m.sysPath = "shop/dev/"+m.path, "shop/dev/"+m.sysPath
	m.Post(apitest.RootID, m.sysPath, obj{"type": mountType}).Want(204)
	mark("replaced mount")
	m.Delete(apitest.RootID, m.sysPath).Want(204)
	m.Post(apitest.RootID, m.sysPath, obj{"type": mountType}).Want(204)
	return moments
}

func (m *engineMount) deleteNamespace(path string) {
	if rs := m.Delete(apitest.RootID, path); rs.Status >= 300 {
		m.Fatalf("%s: got %d %s, want success", rs.What, rs.Status, rs.Raw)
	}
	for m.Store.Leader.Namespaces().NextDeleted() != nil {
		m.Apply(&fsm.Tick{})
	}
}

// eachRestore goes back to m.moment with a snapshot and with the log. Neither may change the mounts of root.
func (m *engineMount) eachRestore(present *fsm.Frozen, log []fsm.Command, check func(way string, present *fsm.Machine)) {
	for way, goBack := range map[string]func(){"snapshot": m.restoreSnapshot, "moment": func() { m.restoreMoment() }} {
		m.install(present)
		m.Store.Log = log
		goBack()
		if got, want := rootMounts(m.Store.Leader), rootMounts(m.thaw(present)); !slices.Equal(got, want) {
			m.Errorf("%s: the root namespace has the mounts %q, want %q", way, got, want)
		}
		check(way, m.thaw(present))
	}
}

func rootMounts(machine *fsm.Machine) (paths []string) {
	for _, mt := range machine.MountTable().All() {
		if namespace.Root.Owns(mt.Path) {
			paths = append(paths, mt.Path)
		}
	}
	return paths
}

// checkLaterMount expects what the root namespace gets: a mount with kept entries stays whole, and any other goes.
func (m *engineMount) checkLaterMount(way string, present *fsm.Machine) {
	now := m.entries(present)
	mt, _ := present.MountTable().Get(m.key())
	kept := m.Store.Leader.MountTable().MountByUUID(mt.UUID)
	if !slices.ContainsFunc(slices.Collect(maps.Keys(now)), func(key string) bool { return strings.HasPrefix(key, storage.KeptPrefix) }) {
		if kept.Path != "" {
			m.Errorf("%s: got the mount at %q, want none", way, kept.Path)
		}
		return
	}
	home := m.Store.Leader.Namespaces().Get(m.home)
	if home == nil || !m.home.Owns(kept.Path) {
		m.Errorf("%s: got the mount at %q and the namespace %+v, want the mount in its namespace", way, kept.Path, home)
		return
	}
	defer func(path string) { m.path = path }(m.path)
	m.path = home.Path + namespace.NameOf(kept.Path)
	if got := m.entries(m.Store.Leader); !reflect.DeepEqual(got, now) {
		m.Errorf("%s: got the entries %q, want %q", way, got, now)
	}
	m.checkAsClient()
}

// checkDeletedNamespace expects what a disabled mount gets: only a snapshot brings it back. A retained mount gets
// its kept entries from last, its content before the deletion.
func (m *engineMount) checkDeletedNamespace(way string, last map[string][]byte) {
	isRetained := false
	for key, value := range last {
		o := m.layout.Find(key)
		isRetained = isRetained || (o.Protected && !storage.Field[bool](value, o.UnprotectedBy))
	}
	if exists := m.Store.Leader.Namespaces().Get(m.home) != nil; exists != (way == "snapshot") {
		m.Errorf("%s: the namespace exists: %t, want the opposite", way, exists)
	} else if exists {
		got := m.entries(m.Store.Leader)
		for key, want := range m.entries(m.thaw(m.moment)) {
			if isRetained && m.layout.Find(key).Class == storage.Kept && last[key] != nil {
				want = last[key]
			}
			if !reflect.DeepEqual(got[key], want) && m.layout.Find(key).KeepCurrent == nil { // passwords follow the present
				m.Errorf("%s: %s is %q, want %q", way, key, got[key], want)
			}
		}
	}
}

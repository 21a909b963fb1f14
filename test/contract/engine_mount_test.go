package contract

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
)

// engineMount is a server in memory with one mount of an engine. It also plays the archive.
type engineMount struct {
	*apitest.Server
	httpapi.History // only ReadMoment is implemented

	home          namespace.ID
	path, sysPath string // both start at the root namespace
	isMethod      bool
	layout        storage.Layout
	layouts       storage.Layouts // as the API hands them to a node

	written map[string]bool // the keys that the mount has had before any command
	moment  *fsm.Frozen     // Store.Log has the later commands
	// earlierLog has the commands before the moment.
	earlierLog []fsm.Command
	later      []func() // run right after the moment
	objects    []string // the paths at which a DELETE may remove something
	deleted    []objectDeletion
	// holds are checks of a client, which pass after every way back but the restore of a snapshot.
	holds []func()
	// unwritten has the prefixes of the layout that the case does not reach.
	unwritten []string
	// retired has the starts of the keys at which the engine looks for the settings that a restore has replaced.
	retired []string
}

// objectDeletion has a path of the API, and the name by which a restore undoes its deletion.
type objectDeletion struct{ path, change string }

func newEngineMount(t *testing.T, mountType string, e engine.SecretsEngine) *engineMount {
	m := newEngineServer(t, mountType, e)
	m.Post(apitest.RootID, m.sysPath, obj{"type": mountType}).Want(204)
	m.Store.ProposeError = func() error { m.noteKeys(); return nil }
	return m
}

// newEngineServer returns an engineMount whose mount is not enabled yet.
func newEngineServer(t *testing.T, mountType string, e engine.SecretsEngine) *engineMount {
	m := &engineMount{home: namespace.Root, path: "m/", sysPath: "sys/mounts/m", layout: engine.LayoutOf(e), written: map[string]bool{}}
	m.Server = apitest.NewServer(t, func(c *httpapi.Config) {
		c.History = m
		switch e := e.(type) {
		case engine.Method:
			c.Engines.Methods[mountType], m.path, m.sysPath, m.isMethod = e, "auth/m/", "sys/auth/m", true
		case engine.LeaseEngine:
			c.Engines.Secrets = map[string]engine.LeaseEngine{mountType: e}
		default:
			c.Engines.Leaseless = map[string]engine.SecretsEngine{mountType: e}
		}
	})
	m.RaiseClusterVersion()
	m.Apply(&fsm.PutArchive{Config: fsm.ArchiveConfig{
		Location: fsm.ArchiveLocation{PathPrefix: "/unused"}, Retention: time.Hour, BaseInterval: time.Hour,
	}})
	return m
}

func (m *engineMount) noteKeys() {
	for key := range m.entries(m.Store.Leader) {
		m.written[key] = true
	}
}

// SetLayouts is called by httpapi.New.
func (m *engineMount) SetLayouts(l storage.Layouts) { m.layouts = l }

// ReadMoment implements httpapi.History. Every request means the marked moment.
func (m *engineMount) ReadMoment(_ context.Context, ask fsm.ArchiveRewind, read func(*fsm.Rewind) error) error {
	return read(m.replay(ask.Mode))
}

func (m *engineMount) check(err error) {
	m.Helper()
	if err != nil {
		m.Fatal(err)
	}
}

// send makes a request below the mount, which must succeed.
func (m *engineMount) send(method, path string, body any) *apitest.Response {
	m.Helper()
	rs := m.Call(method, apitest.RootID, m.path+path, body)
	if rs.Status >= 300 {
		m.Fatalf("%s: got %d %s, want success", rs.What, rs.Status, rs.Raw)
	}
	return rs
}

func (m *engineMount) write(path string, body any) *apitest.Response {
	m.Helper()
	m.hasObjects(path)
	return m.send("POST", path, body)
}

// hasObjects adds paths to objects.
func (m *engineMount) hasObjects(paths ...string) {
	for _, path := range paths {
		m.objects = append(m.objects, m.path+path)
	}
}

func (m *engineMount) finishRevocations() {
	m.Apply(&fsm.Tick{})
	for _, id := range m.RevocationQueue() {
		r, _ := m.Store.Leader.Leases().Revocation(id)
		m.Apply(&fsm.FinishRevocation{ID: id, Turn: r.Revocation.Turn})
	}
}

// delete deletes an object of the moment.
func (m *engineMount) delete(path string) {
	m.Helper()
	m.send("DELETE", path, nil)
	m.deleted = append(m.deleted, objectDeletion{path, fsm.ChangeName{0, m.Store.Index, 1}.String()})
}

func (m *engineMount) markMoment() {
	m.earlierLog = m.Store.Log
	m.moment, m.Store.Log = m.Store.Leader.Freeze(), nil
	for _, change := range m.later {
		change()
	}
}

func (m *engineMount) thaw(f *fsm.Frozen) *fsm.Machine {
	machine, err := f.Thaw()
	m.check(err)
	machine.SetLayouts(m.layouts)
	return machine
}

// install replaces the state of the server.
func (m *engineMount) install(f *fsm.Frozen) {
	m.Store.Leader, m.Store.Replica, m.Store.Index = m.thaw(f), m.thaw(f), f.Index()
	m.check(m.Store.Leader.Check())
}

func (m *engineMount) replay(mode fsm.RewindMode, undo ...string) *fsm.Rewind {
	history := m.thaw(m.moment)
	rw, err := fsm.NewRewind(history, fsm.RewindConfig{Mode: mode, Undo: undo})
	m.check(err)
	m.applyLog(history, m.Store.Log)
	return rw
}

func (m *engineMount) applyLog(history *fsm.Machine, log []fsm.Command) {
	for _, c := range log {
		kind, body, err := fsm.EncodeCommand(c)
		m.check(err)
		_, err = history.Apply(history.Index()+1, fsm.AppendEntry(nil, fsm.Entry{
			At: token.InstantOf(m.Clock), Groups: []fsm.Group{{Items: []fsm.Item{{Kind: kind, Body: body}}}},
		}))
		m.check(err)
	}
}

func (m *engineMount) restoreSnapshot() { m.restore(m.thaw(m.moment)) }

func (m *engineMount) reviveSnapshot() {
	restored := m.thaw(m.moment)
	restored.ReviveCredentials()
	m.restore(restored)
}

func (m *engineMount) restore(restored *fsm.Machine) {
	restored.MergeClusterState(m.Store.Leader)
	m.install(restored.Freeze())
}

func (m *engineMount) restoreMoment(undo ...string) {
	restored, _, _, err := m.replay(fsm.RewindForRestore, undo...).Merge()
	m.check(err)
	m.install(restored.Freeze())
}

// key returns the path of the mount as the state has it.
func (m *engineMount) key() string {
	if m.home == namespace.Root {
		return m.path
	}
	return m.home.Key(strings.SplitN(m.path, "/", 3)[2]) // behind the team and its child
}

// entries returns the storage of the mount. A stored value is never nil.
func (m *engineMount) entries(machine *fsm.Machine) map[string][]byte {
	all := map[string][]byte{}
	mt, _ := machine.MountTable().Get(m.key())
	machine.MountTable().Storage(mt.UUID).Walk("", func(key string, e storage.Entry) bool {
		all[key] = append([]byte{}, e.Value...)
		return true
	})
	return all
}

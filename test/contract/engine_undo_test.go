package contract

import (
	"bytes"
	"maps"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apitest"
)

// TestEnginesUndoEachDeletion deletes every object that the case of an engine has named, and the mount.
func TestEnginesUndoEachDeletion(t *testing.T) {
	for name, e := range registeredEngines() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := newEngineMount(t, name, e)
			engineCases[name](m)
			m.undoEachDeletion()
		})
	}
}

func (m *engineMount) undoEachDeletion() {
	present, undone := m.Store.Leader.Freeze(), 0
	for _, path := range append(slices.Compact(slices.Sorted(slices.Values(m.objects))), m.sysPath) {
		if m.install(present); m.checkUndo(path) {
			undone++
			m.install(present)
			m.checkRepeatedDeletion(path)
		}
	}
	if undone < 2 {
		m.Errorf("undid %d deletions, want those of an object and of the mount", undone)
	}
}

// checkUndo returns false if a DELETE of the path removes nothing.
func (m *engineMount) checkUndo(path string) bool {
	entries, answers := m.entries(m.Store.Leader), m.readObjects()
	id := m.mistake("DELETE", path, nil)
	if id == "" || maps.EqualFunc(entries, m.entries(m.Store.Leader), bytes.Equal) {
		return false
	}
	m.readObjects() // fills the caches of the engine
	if r := m.undo(id); len(r.Returned) == 0 || len(r.StaysAway) > 0 {
		m.Errorf("undo of DELETE %s: got %+v, want everything to return", path, r)
	}
	if got := m.readObjects(); !reflect.DeepEqual(got, answers) {
		m.Errorf("undo of DELETE %s: got %v, want %v", path, got, answers)
	}
	got := m.entries(m.Store.Leader)
	for key, want := range entries {
		if !reflect.DeepEqual(got[key], want) && m.layout.Find(key).CounterField == "" {
			m.Errorf("undo of DELETE %s: %s is %q, want %q", path, key, got[key], want)
		}
	}
	if r := m.undo(id); len(r.AlreadyBack) == 0 || len(r.Returned)+len(r.StaysAway) > 0 {
		m.Errorf("second undo of DELETE %s: got %+v, want everything to be back", path, r)
	}
	m.checkIndexes()
	m.checkAsClient()
	return true
}

func (m *engineMount) checkRepeatedDeletion(path string) {
	id := m.mistake("DELETE", path, nil)
	m.Delete(apitest.RootID, path) // it counts even if the engine refuses it
	m.wantAway(id, "ended")
}

func TestUndoOfAnAppRoleJudgesEachSecretID(t *testing.T) {
	m := newEngineMount(t, "approle", registeredEngines()["approle"])
	m.write("role/web", obj{"role_id": "id"})
	m.write("role/web/custom-secret-id", obj{"secret_id": "once", "num_uses": 1})
	m.write("role/web/custom-secret-id", obj{"secret_id": "short", "ttl": "1m"})
	id := m.mistake("DELETE", m.path+"role/web", nil)
	m.Clock = m.Clock.Add(time.Hour)
	m.write("role/other", obj{"role_id": "id"})
	m.wantAway(id, "name_taken")
	m.delete("role/other")
	if r := m.undo(id); len(r.Returned) != 2 || len(r.StaysAway) != 1 || r.StaysAway[0].Reason != "expired" {
		t.Errorf("got %+v, want the role and one secret ID, and one expired", r)
	}
	login := obj{"role_id": "id", "secret_id": "once"}
	m.write("login", login)
	m.undo(id)
	m.Post("", m.path+"login", login).Want(400)
}

func TestASecretIDWithAnEndedOriginStaysAway(t *testing.T) {
	for _, path := range []string{"auth/m/role/web", "sys/auth/m"} {
		m := newEngineMount(t, "approle", registeredEngines()["approle"])
		m.write("role/web", obj{"role_id": "id"})
		m.write("role/web/custom-secret-id", obj{"secret_id": "honest"})
		thief := m.Post(apitest.RootID, "auth/token/create", nil).Text("auth.client_token")
		m.Post(thief, m.path+"role/web/custom-secret-id", obj{"secret_id": "stolen"}).Want(200)
		id := m.mistake("DELETE", path, nil)
		m.Post(apitest.RootID, "sys/grove/incidents/theft/end", obj{"token": thief}).Want(200)
		if r := m.undo(id); len(r.StaysAway) != 1 || r.StaysAway[0].Reason != "ended" {
			t.Errorf("%s: got %+v, want one ended secret ID", path, r)
		}
		m.checkIndexes()
		m.write("login", obj{"role_id": "id", "secret_id": "honest"})
		m.Post("", m.path+"login", obj{"role_id": "id", "secret_id": "stolen"}).Want(400)
	}
}

func TestUndoOfAnIssuerKeepsALaterDefault(t *testing.T) {
	m := newEngineMount(t, "pki", registeredEngines()["pki"])
	generate := func() string {
		return m.write("root/generate/internal", obj{"common_name": "ca", "issuer_name": "ca", "key_type": "ec"}).Text("data.issuer_id")
	}
	first := generate()
	id := m.mistake("DELETE", m.path+"issuer/ca", nil)
	second := generate()
	m.wantAway(id, "name_taken")
	m.write("issuer/ca", obj{"issuer_name": "second"})
	m.undo(id)
	m.send("GET", "issuer/ca", nil).Is("data.issuer_id", first)
	m.send("GET", "config/issuers", nil).Is("data.default", second)
}

func TestUndoOfATrim(t *testing.T) {
	m := newEngineMount(t, "transit", registeredEngines()["transit"])
	ciphertext := m.write("encrypt/k", obj{"plaintext": "YQ=="}).Text("data.ciphertext")
	m.write("keys/k/rotate", nil)
	m.write("keys/k/config", obj{"min_decryption_version": 2, "min_encryption_version": 2})
	trim := obj{"min_available_version": 2}
	id := m.mistake("POST", m.path+"keys/k/trim", trim)
	m.write("keys/k/rotate", nil)
	m.undo(id)
	m.write("keys/k/config", obj{"min_decryption_version": 1})
	m.write("decrypt/k", obj{"ciphertext": ciphertext})
	m.send("GET", "keys/k", nil).Is("data.latest_version", 3)

	m.write("keys/k/config", obj{"min_decryption_version": 2})
	id = m.mistake("POST", m.path+"keys/k/trim", trim)
	m.write("keys/k/trim", trim)
	m.wantAway(id, "ended")
}

func TestAStaticRoleStaysAwayIfAnotherHasItsAccount(t *testing.T) {
	m := newEngineMount(t, "database", registeredEngines()["database"])
	databaseCase(m)
	id := m.mistake("DELETE", m.path+"static-roles/rotated", nil)
	m.write("static-roles/new", obj{"db_name": "edited", "username": "rotated", "rotation_period": "24h"})
	m.wantAway(id, "unknown")
}

// readObjects returns what a client reads at the path of each object.
func (m *engineMount) readObjects() obj {
	all := obj{}
	for _, path := range m.objects {
		all[path] = m.Get(apitest.RootID, path).Body["data"]
	}
	return all
}

// mistake marks the moment, sends a request, and returns the ID that undoes it.
func (m *engineMount) mistake(method, path string, body any) string {
	m.moment, m.Store.Log = m.Store.Leader.Freeze(), nil
	return m.Call(method, apitest.RootID, path, body).Header.Get("X-Grove-Request-Id")
}

func (m *engineMount) wantAway(id, reason string) {
	m.Helper()
	if r := m.undo(id); len(r.Returned) > 0 || len(r.StaysAway) == 0 || string(r.StaysAway[0].Reason) != reason {
		m.Errorf("got %+v, want everything to stay away as %s", r, reason)
	}
}

func (m *engineMount) undo(id string) fsm.UndoReport {
	m.Helper()
	c := &undoCluster{m: m, history: m.thaw(m.moment)}
	u, err := fsm.NewUndo(c.history, fsm.UndoRequest{ID: id, Run: "run"}, nil)
	m.check(err)
	report, err := u.Run(c)
	m.check(err)
	m.check(m.Store.Leader.Check())
	return report
}

// undoCluster connects an undo with the server.
type undoCluster struct {
	m       *engineMount
	history *fsm.Machine
	applied int // of Store.Log
}

func (c *undoCluster) CatchUp() error {
	c.m.applyLog(c.history, c.m.Store.Log[c.applied:])
	c.applied = len(c.m.Store.Log)
	return nil
}

func (c *undoCluster) Propose(command fsm.Command) (fsm.Result, error) {
	return c.m.Store.Propose(c.m.Context(), command)
}

func (c *undoCluster) Pause() error {
	c.m.finishRevocations()
	return nil
}

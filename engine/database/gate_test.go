package database

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/fsm"
)

// hangingServer is a Plugin whose calls hang unless awake is set. Setting it does not release calls
// that already hang.
type hangingServer struct {
	*server
	awake atomic.Bool
	asked atomic.Int32
}

func (m *hangingServer) Open(c *Connection) (Database, error) {
	db, err := m.server.Open(c)
	return &hangingSession{Database: db, of: m, free: make(chan struct{}, 2)}, err
}

// hangingSession has a small connection pool, like the real plugins.
type hangingSession struct {
	Database
	of   *hangingServer
	free chan struct{}
}

func (c *hangingSession) ask(ctx context.Context, f func() error) error {
	late, awake := engine.Unreachable("the database did not answer in time"), c.of.awake.Load()
	c.of.asked.Add(1)
	select {
	case c.free <- struct{}{}:
		defer func() { <-c.free }()
	case <-ctx.Done():
		return late
	}
	if ctx.Err() != nil {
		return late
	}
	if awake {
		return f()
	}
	<-ctx.Done()
	return late
}

func (c *hangingSession) Ping(ctx context.Context) error {
	return c.ask(ctx, func() error { return c.Database.Ping(ctx) })
}

func (c *hangingSession) Drop(ctx context.Context, name string, statements []string) error {
	return c.ask(ctx, func() error { return c.Database.Drop(ctx, name, statements) })
}

func (c *hangingSession) SetPassword(ctx context.Context, name, password string, statements []string) error {
	return c.ask(ctx, func() error { return c.Database.SetPassword(ctx, name, password, statements) })
}

// saturate fills the gate of m, and lets further requests wait there until the test ends.
func (w *testMount) saturate(m *hangingServer, h engine.Handler, path string, v engine.Values) {
	w.Helper()
	before := m.asked.Load()
	ctx, cancel := context.WithCancel(w.Context())
	var all sync.WaitGroup
	for range remote.MaxCalls + 8 {
		rq := w.Request(engine.Write, path, v)
		all.Go(func() {
			if _, err := h(ctx, rq); err == nil || ctx.Err() == nil {
				w.Errorf("got %v, want the request to wait until it is canceled", err)
			}
		})
	}
	w.Cleanup(func() {
		cancel()
		all.Wait()
	})
	for late := time.After(time.Minute); m.asked.Load()-before < remote.MaxCalls; {
		select {
		case <-late:
			w.Fatalf("%d requests wait for the database, want %d", m.asked.Load()-before, remote.MaxCalls)
		case <-time.After(time.Millisecond):
		}
	}
}

// newHangingMount returns a test mount with a second connection, "dead", to a hangingServer.
func newHangingMount(t *testing.T) (*testMount, *hangingServer) {
	w, m := newTestMount(t), &hangingServer{server: &server{passwords: map[string]string{"root": "first", "app": "old"}}}
	w.d.plugins["mute"] = m
	w.Write("config/dead", engine.Values{"plugin_name": "mute", "username": "root", "password": "first", "allowed_roles": []string{"*"}, "verify_connection": false})
	w.Write("roles/dead", engine.Values{"db_name": "dead", "default_ttl": time.Minute})
	return w, m
}

// Requests of any kind wait at the gate of a database that hangs, and other databases work.
func TestRequestsWaitAtTheGate(t *testing.T) {
	w, m := newHangingMount(t)
	m.awake.Store(true)
	w.Write("static-roles/app", engine.Values{"db_name": "dead", "username": "app", "rotation_period": time.Hour})
	lease := &engine.Lease{ID: "x/2", Internal: []byte(`{"role":"dead","db":"dead","username":"v-x"}`)}
	m.awake.Store(false)
	w.saturate(m, w.d.issue, "creds/dead", engine.Values{"name": "dead"})

	const full = `database "dead" was not asked`
	short, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	r, err := w.d.Renew(t.Context(), w.Request(engine.Write, "", engine.Values{}), lease)
	if err != nil {
		t.Fatal(err)
	}
	w.Fails(fsm.Unavailable, full, r.Make(short, w.Now.Time()))
	_, err = w.DoIn(short, engine.Write, "rotate-role/app", nil)
	w.Fails(fsm.Unavailable, full, err)
	w.issue() // uses the connection "main"

	// Background work does not queue behind these requests. It succeeds once the database responds.
	m.awake.Store(true)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := w.d.Revoke(ctx, w.Request(engine.Delete, "", engine.Values{}), lease); err != nil {
		t.Errorf("revoking: %v", err)
	}
	before := m.passwords["app"]
	w.Now = w.Now.Add(2 * time.Hour)
	w.due()
	if m.passwords["app"] == before {
		t.Error("the password that was due was not changed")
	}
	// An operator can also still update the connection.
	w.Write("config/dead", engine.Values{"verify_connection": true})
	_, err = w.DoIn(short, engine.Write, "rotate-root/dead", nil)
	w.Fails(fsm.Unavailable, full, err)
	if c := w.config("dead"); c.Pending != 0 {
		t.Error("a refused change of the account's password is under way")
	}
}

// The verification of new connection settings has a gate of its own.
func TestVerificationHasItsOwnGate(t *testing.T) {
	w, m := newHangingMount(t)
	w.saturate(m, w.d.writeConfig, "config/dead", engine.Values{"name": "dead", "verify_connection": true})
	w.Write("config/main", engine.Values{"verify_connection": true})
	w.issue()
}

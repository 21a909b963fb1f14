package database

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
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

// saturate sends more than maxWaiting requests and returns once the excess has been refused. The
// others keep waiting for m until the test ends.
func (w *testMount) saturate(m *hangingServer, h engine.Handler, path string, v engine.Values) {
	w.Helper()
	const beyond = 8
	before := m.asked.Load()
	ctx, cancel := context.WithCancel(w.Context())
	got := make(chan error, maxWaiting+beyond)
	for range maxWaiting + beyond {
		rq := w.Request(engine.Write, path, v)
		go func() {
			_, err := h(ctx, rq)
			got <- err
		}()
	}
	w.Cleanup(func() {
		cancel()
		want := fsm.Unavailable
		if strings.HasPrefix(path, "config/") {
			want = fsm.Invalid // the connection has failed its verification
		}
		for range maxWaiting {
			w.Fails(want, "did not answer in time", <-got)
		}
	})
	late := time.After(time.Minute)
	for i := range beyond {
		select {
		case err := <-got:
			w.Fails(fsm.Unavailable, "128 requests are already waiting", err)
		case <-late:
			w.Fatalf("%d requests of %d were refused, want %d", i, maxWaiting+beyond, beyond)
		}
	}
	for m.asked.Load()-before < maxWaiting { // admitted requests may not have reached m yet
		select {
		case <-late:
			w.Fatalf("%d requests wait for the database, want %d", m.asked.Load()-before, maxWaiting)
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

// Excess requests of any kind to a dead database are refused at once, and other databases work.
func TestWaitLimit(t *testing.T) {
	w, m := newHangingMount(t)
	m.awake.Store(true)
	w.Write("static-roles/app", engine.Values{"db_name": "dead", "username": "app", "rotation_period": time.Hour})
	lease := &engine.Lease{ID: "x/2", Internal: []byte(`{"role":"dead","db":"dead","username":"v-x"}`)}
	m.awake.Store(false)
	w.saturate(m, w.d.issue, "creds/dead", engine.Values{"name": "dead"})

	const full = `database "dead" is slow, and 128 requests are already waiting`
	r, err := w.d.Renew(t.Context(), w.Request(engine.Write, "", engine.Values{}), lease)
	if err != nil {
		t.Fatal(err)
	}
	w.Fails(fsm.Unavailable, full, r.Make(t.Context(), w.Now.Time()))
	w.Refused(fsm.Unavailable, full, engine.Write, "rotate-role/app", nil)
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
	w.Refused(fsm.Unavailable, full, engine.Write, "rotate-root/dead", nil)
	if c := w.config("dead"); c.Pending != 0 {
		t.Error("a refused change of the account's password is under way")
	}
}

// The verification of new connection settings has a wait limit, too.
func TestVerificationWaitLimit(t *testing.T) {
	w, m := newHangingMount(t)
	w.saturate(m, w.d.writeConfig, "config/dead", engine.Values{"name": "dead", "verify_connection": true})
	w.Write("config/main", engine.Values{"verify_connection": true})
	w.issue()
}

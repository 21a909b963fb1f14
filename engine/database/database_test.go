package database

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/internal/phase"
)

// server is a fake Plugin and database with the account "root".
type server struct {
	mu        sync.Mutex
	passwords map[string]string
	ends      map[string]time.Time
	down      bool
	// loseReplies makes calls take effect but return an error.
	loseReplies bool
	// refuseLogins makes all logins fail, even with the right password.
	refuseLogins bool
	// ignorePasswords makes SetPassword succeed without effect.
	ignorePasswords bool
	// instance is the result of Identified, and minLength the server's rule for passwords.
	instance     string
	minLength    int
	opened, open int
	dropped      []string // statements
	dropTime     time.Duration

	readOnly              bool
	missingRights         []string
	missingRotationRights map[string]string
}

func (s *server) Fields() engine.Group {
	return engine.Group{Fields: []engine.Field{
		{Name: "connection_url", Kind: engine.Text},
		{Name: "port", Kind: engine.Integer},
		{Name: "private_key", Kind: engine.Text},
		{Name: "wait", Kind: engine.Seconds},
		{Name: "hosts", Kind: engine.Strings},
	}}
}

func (s *server) UsernameLength() int { return 40 }

func (s *server) Open(c *Connection) (Database, error) {
	if c.Integer("port") == 13 {
		return nil, engine.Invalid("port 13 is not possible")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.opened++
	s.open++
	return &session{s, c.Username, c.Password}, nil
}

// session implements Database.
type session struct {
	*server
	name, password string
}

// authenticated runs f if the session's credentials are accepted.
func (c *session) authenticated(f func() error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.down:
		return engine.Unreachable("the database is down")
	case c.refuseLogins:
		return engine.Invalid("too many errors")
	case c.passwords[c.name] != c.password:
		return engine.Invalid("wrong password")
	case c.readOnly:
		return ErrReadOnly
	}
	if err := f(); err != nil {
		return err
	}
	if c.loseReplies {
		return engine.Unreachable("no answer")
	}
	return nil
}

func (c *session) Ping(context.Context) error {
	if c.loseReplies {
		return nil
	}
	return c.authenticated(func() error { return nil })
}

func (c *session) Instance(context.Context) string { return c.instance }

func (c *session) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.open--
	return nil
}

func (c *session) Create(_ context.Context, u User, statements []string) error {
	return c.authenticated(func() error {
		c.passwords[u.Name], c.ends[u.Name] = u.Password, u.Expires
		return nil
	})
}

func (c *session) Renew(_ context.Context, name string, until time.Time, _ []string) error {
	return c.authenticated(func() error {
		c.ends[name] = until
		return nil
	})
}

func (c *session) Drop(_ context.Context, name string, statements []string) error {
	<-time.After(c.dropTime)
	return c.authenticated(func() error {
		delete(c.passwords, name)
		c.dropped = append(c.dropped, statements...)
		return nil
	})
}

func (c *session) SetPassword(_ context.Context, name, password string, statements []string) error {
	if err := CheckRotation(statements); err != nil {
		return err
	}
	return c.authenticated(func() error {
		if c.passwords[name] == "" {
			return engine.Invalid("no user %q", name)
		}
		if len(password) < c.minLength {
			return engine.Invalid("the password is too short")
		}
		if !c.ignorePasswords {
			c.passwords[name] = password
		}
		return nil
	})
}

// testMount is a mount with the connection "main" to a server.
type testMount struct {
	*enginetest.TestMount
	*server
	d *backend
}

func newTestMount(t *testing.T) *testMount {
	s := &server{passwords: map[string]string{"root": "first", "app": "old", "web": "old"}, ends: map[string]time.Time{}}
	d := New(map[string]Plugin{"fake": s}).(*backend)
	w := &testMount{enginetest.New(t, d), s, d}
	d.pools.now = func() time.Time { return w.Now.Time() }
	w.Write("config/main", engine.Values{"plugin_name": "fake", "username": "root", "password": "first", "allowed_roles": []string{"r*", "app", "web"}})
	w.Write("roles/r", engine.Values{"db_name": "main", "default_ttl": time.Minute, "revocation_statements": []string{"first way"}})
	return w
}

// issue creates a user as the API does and returns its lease.
func (w *testMount) issue() (name string, l *engine.Lease) {
	w.Helper()
	rs, err := w.Do(engine.Read, "creds/r", nil)
	if err == nil {
		err = rs.Secret.Make(w.Context(), w.Now.Time().Add(time.Minute))
	}
	if err != nil {
		w.Fatal(err)
	}
	internal, err := json.Marshal(rs.Secret.Internal)
	if err != nil {
		w.Fatal(err)
	}
	return rs.Data["username"].(string), &engine.Lease{ID: "x/1", Internal: internal}
}

func (w *testMount) due() {
	w.Helper()
	if _, err := w.Serve(w.Context(), w.Request(engine.Write, "", engine.Values{}), w.d.Due); err != nil {
		w.Error(err)
	}
}

func TestGraceDoesNotPassTheLimitOfALease(t *testing.T) {
	w := newTestMount(t)
	name, l := w.issue()
	rq := w.Request(engine.Write, "", engine.Values{})
	rq.LeaseLimit = w.Now.Add(time.Hour)
	r, err := w.d.Renew(t.Context(), rq, l)
	if err != nil {
		t.Fatal(err)
	}
	limit := rq.LeaseLimit.Time()
	for until, want := range map[time.Time]time.Time{
		limit: limit, limit.Add(-time.Second): limit, limit.Add(-time.Minute): limit.Add(expiryGrace - time.Minute),
	} {
		if err := r.Make(t.Context(), until); err != nil || !w.ends[name].Equal(want) {
			t.Errorf("the user of a lease until %s ends at %s, %v, want %s", until, w.ends[name], err, want)
		}
	}
}

func TestLease(t *testing.T) {
	w := newTestMount(t)
	name, l := w.issue()
	if w.passwords[name] == "" || !w.ends[name].Equal(w.Now.Time().Add(time.Minute+expiryGrace)) {
		t.Errorf("%q ends at %s", name, w.ends[name])
	}
	rq := func() *engine.Request { return w.Request(engine.Write, "", engine.Values{}) }
	r, err := w.d.Renew(t.Context(), rq(), l)
	if err != nil || r.TTL != time.Minute {
		t.Fatalf("renewal %+v, %v", r, err)
	}
	until := w.Now.Time().Add(time.Hour)
	if err := r.Make(t.Context(), until); err != nil || !w.ends[name].Equal(until.Add(expiryGrace)) {
		t.Errorf("renewed to %s, %v", w.ends[name], err)
	}
	w.Must(engine.Delete, "roles/r", nil)
	if _, err := w.d.Renew(t.Context(), rq(), l); err == nil {
		t.Error("renewed though the role is gone")
	}
	if err := w.d.Revoke(t.Context(), rq(), l); err != nil || w.passwords[name] != "" || !slices.Equal(w.dropped, []string{"first way"}) {
		t.Errorf("dropped by %q, %v", w.dropped, err)
	}
	w.Write("roles/r", engine.Values{"db_name": "main", "revocation_statements": []string{"second way"}})
	if err := w.d.Revoke(t.Context(), rq(), l); err != nil || !slices.Contains(w.dropped, "second way") {
		t.Errorf("dropped by %q, %v", w.dropped, err)
	}
}

func TestConfig(t *testing.T) {
	w := newTestMount(t)
	w.Write("config/main", engine.Values{
		"port": int64(7), "private_key": "-----BEGIN " + "PRIVATE KEY-----", "wait": 3 * time.Second, "hosts": []string{"a"}, "connection_url": "db://u:p%40ss:w@rd@host/x?y=:z@",
	})
	data := w.Must(engine.Read, "config/main", nil)
	w.Is(data, "plugin_name", "fake")
	w.Is(data, "connection_details", map[string]any{
		"username": "root", "port": int64(7), "wait": "3s", "hosts": []string{"a"}, "connection_url": "db://u:*****@host/x?y=:z@",
	})
	w.NotStored(`"first"`) // with quotes, because the role contains "first way"
	w.NotStored("@host")
	w.Warns("config/main", engine.Values{"port": int64(8)}, "")
	w.Warns("config/main", engine.Values{"port": int64(8)}) // the address stays: no warning
	for text, v := range map[string]engine.Values{
		"wrong password":   {"password": "no"},
		"port 13":          {"port": int64(13), "verify_connection": false},
		"want one of fake": {"plugin_name": "other"},
	} {
		w.Refused(fsm.Invalid, text, engine.Write, "config/main", v)
	}
	w.Write("config/main", engine.Values{"password": "no", "verify_connection": false})
	w.Refused(fsm.Invalid, "wrong password", engine.Read, "creds/r", nil)
	w.Refused(fsm.Invalid, "connection_url has a password", engine.Write, "rotate-root/main", nil)
	w.Refused(fsm.NotFound, "", engine.Read, "config/other", nil)
	w.Refused(fsm.Invalid, "no connection", engine.Write, "reset/other", nil)
	w.Write("config/main", engine.Values{"password": "first", "allowed_roles": []string{"x"}})
	w.Refused(fsm.Invalid, "not an allowed role", engine.Read, "creds/r", nil)
}

// An interrupted root rotation never loses the account's password.
func TestRootRotation(t *testing.T) {
	w := newTestMount(t)
	w.Write("rotate-root/main", nil)
	second := w.passwords["root"]
	if second == "first" || len(second) != randomLength {
		t.Fatalf("changed to %q", second)
	}
	w.issue()

	w.loseReplies = true // the password changes, but the engine sees an error
	w.Refused(fsm.Unavailable, "no answer", engine.Write, "rotate-root/main", nil)
	w.loseReplies = false
	third := w.passwords["root"]
	if third == second {
		t.Fatal("the server has not changed it")
	}
	w.issue()
	w.Refused(fsm.Unavailable, "already being changed", engine.Write, "rotate-root/main", nil)

	w.Now = w.Now.Add(rotationTimeout)
	w.down = true
	w.due()
	w.down = false
	w.due() // too soon after the last attempt
	w.Now = w.Now.Add(rotationTimeout)
	w.refuseLogins = true // proves nothing about either password
	w.due()
	w.refuseLogins = false
	w.issue()
	if c := w.config("main"); c.Pending != w.Now {
		t.Errorf("pending since %s, want %s", c.Pending.Time(), w.Now.Time())
	}
	w.Now = w.Now.Add(rotationTimeout)
	w.due()
	if c := w.config("main"); c.Pending != 0 {
		t.Error("the rotation is still pending")
	}
	w.issue()
	w.Write("rotate-root/main", nil)
	if w.passwords["root"] == third {
		t.Error("not changed again")
	}
}

// fakeTurn is a phase.Turn that notes its end.
type fakeTurn struct{ ended bool }

func (t *fakeTurn) End() { t.ended = true }

// A step that waits for a silent database would otherwise keep the turn of its team.
func TestBackgroundWorkMarksItsWaits(t *testing.T) {
	w := newTestMount(t)
	db, err := w.d.loadForWorker(w.Request(engine.Write, "", engine.Values{}), "main")
	if err != nil {
		t.Fatal(err)
	}
	timeline, login, call := phase.NewTimeline(t.Context()), new(fakeTurn), new(fakeTurn)
	timeline.EndAtNextWait(login)
	_, err = db.verifiedPassword(timeline)
	timeline.EndAtNextWait(call)
	if err := errors.Join(err, db.do(timeline, func(Database) error { return nil })); err != nil || !login.ended || !call.ended {
		t.Errorf("got %v, a wait for the login: %t, and one for the call: %t; want both", err, login.ended, call.ended)
	}
}

func TestRootRotationWithoutEffectKeepsThePassword(t *testing.T) {
	w := newTestMount(t)
	w.ignorePasswords = true
	w.Refused(fsm.Invalid, "check root_rotation_statements", engine.Write, "rotate-root/main", nil)
	w.issue()
	w.Now = w.Now.Add(rotationTimeout)
	w.due()
	if c := w.config("main"); c.Pending != 0 {
		t.Error("the rotation is still pending")
	}
	w.issue()
}

func TestRootRotationWorksRightAfterItsStatementsAreCorrected(t *testing.T) {
	w := newTestMount(t)
	w.Write("config/main", engine.Values{"root_rotation_statements": []string{"SELECT 1"}})
	w.Refused(fsm.Invalid, "do not contain {{password}}", engine.Write, "rotate-root/main", nil)
	w.Write("config/main", engine.Values{"root_rotation_statements": []string{"SET {{password}}"}})
	w.Write("rotate-root/main", nil)
	w.issue()
}

func TestRevocationThatNamesNoUserIsWarnedOf(t *testing.T) {
	for statement, want := range map[string]int{"SELECT 1": 1, "": 0, `DROP ROLE "{{name}}"`: 0, "DROP USER {{username}}": 0} {
		if got := revocationWarnings([]string{statement}); len(got) != want {
			t.Errorf("%q: got the warnings %q, want %d", statement, got, want)
		}
	}
}

func (w *testMount) config(name string) *config {
	w.Helper()
	c := &config{}
	if err := peek(w.Request(engine.Read, "", engine.Values{}), "config/"+name, c); err != nil {
		w.Fatal(err)
	}
	return c
}

// The password set by an interrupted rotation is eventually returned to clients.
func TestStatic(t *testing.T) {
	w := newTestMount(t)
	app := engine.Values{"db_name": "main", "username": "app", "rotation_period": time.Hour}
	w.loseReplies = true
	w.Refused(fsm.Unavailable, "no answer", engine.Write, "static-roles/app", app)
	w.Refused(fsm.Unavailable, "not set yet", engine.Read, "static-creds/app", nil)
	set := w.passwords["app"]
	w.loseReplies = false
	w.due() // too early
	w.Refused(fsm.Unavailable, "not set yet", engine.Read, "static-creds/app", nil)
	w.Now = w.Now.Add(rotationTimeout)
	w.due()
	w.Is(w.Must(engine.Read, "static-creds/app", nil), "password", set)

	w.Now = w.Now.Add(time.Hour)
	w.down = true
	w.due()
	rs, err := w.Do(engine.Read, "static-creds/app", nil)
	if err != nil || rs.Data["password"] != set || len(rs.Warnings) != 1 || !strings.Contains(rs.Warnings[0], "the database is down") {
		t.Errorf("while the database is down: %+v, %v", rs, err)
	}
	w.down = false
	w.Write("rotate-role/app", nil)
	data := w.Must(engine.Read, "static-creds/app", nil)
	w.Is(data, "password", w.passwords["app"])
	w.Is(data, "ttl", int64(3600))
	if w.passwords["app"] == set {
		t.Error("not changed")
	}
	w.loseReplies = true
	w.Refused(fsm.Unavailable, "no answer", engine.Write, "rotate-role/app", nil)
	w.loseReplies = false
	w.Refused(fsm.Unavailable, "already being changed", engine.Write, "rotate-role/app", nil)
	w.Now = w.Now.Add(rotationTimeout)
	w.Write("rotate-role/app", nil)
	w.Is(w.Must(engine.Read, "static-creds/app", nil), "password", w.passwords["app"])
	for text, v := range map[string]engine.Values{
		"cannot be changed": {"username": "web"}, "5s or more": {"rotation_period": time.Second}, "rotation_schedule": {"rotation_schedule": "* * * * *"},
		"password is allowed": {"credential_type": "rsa_private_key"},
	} {
		w.Refused(fsm.Invalid, text, engine.Write, "static-roles/app", v)
	}
	w.Refused(fsm.Invalid, "no quotes", engine.Write, "static-roles/web", engine.Values{"db_name": "main", "username": `a"b`, "rotation_period": time.Hour})
	w.Refused(fsm.Invalid, "not an allowed role", engine.Write, "static-roles/x", engine.Values{"db_name": "main", "username": "web", "rotation_period": time.Hour})
}

// Passwords in a healthy database are rotated on time while many in a dead one are overdue.
func TestDeadDatabaseDoesNotDelayRotation(t *testing.T) {
	w := newTestMount(t)
	dead := &server{passwords: map[string]string{"root": "x"}, ends: map[string]time.Time{}}
	w.d.plugins["dead"] = dead
	w.Write("config/dead", engine.Values{"plugin_name": "dead", "username": "root", "password": "x", "allowed_roles": []string{"*"}})
	for i := range 3 * rotationBatch {
		name := fmt.Sprintf("u%d", i)
		dead.passwords[name] = "old"
		w.Write("static-roles/"+name, engine.Values{"db_name": "dead", "username": name, "rotation_period": time.Hour})
	}
	w.Now = w.Now.Add(time.Second)
	w.Write("static-roles/web", engine.Values{"db_name": "main", "username": "web", "rotation_period": time.Hour})
	before := w.passwords["web"]
	dead.down = true
	w.Now = w.Now.Add(time.Hour)
	for range 4 {
		w.due()
	}
	if w.passwords["web"] == before {
		t.Error("the password of web was not changed")
	}
}

func TestPools(t *testing.T) {
	w := newTestMount(t)
	opened := w.opened
	for range 3 {
		w.issue()
	}
	if w.opened != opened+1 || w.open != 1 {
		t.Errorf("opened %d times, %d are open; want one", w.opened-opened, w.open)
	}
	w.Write("reset/main", nil)
	w.issue()
	if w.opened != opened+2 || w.open != 1 {
		t.Errorf("after a reset opened %d times, %d are open; want 2 and 1", w.opened-opened, w.open)
	}

	ps := &w.d.pools
	use := func(name string, f func()) {
		t.Helper()
		if err := ps.use(name, w.server, nil, &Connection{Password: name, Outside: w.Outside}, func(Database) error { f(); return nil }); err != nil {
			t.Error(err)
		}
	}
	use("a", func() {
		w.Now = w.Now.Add(2 * poolIdleTimeout)
		use("b", func() {})
		if w.open != 2 {
			t.Errorf("%d are open, want 2: one that is used stays, the idle one goes", w.open)
		}
		if err := ps.use("a", w.server, "changed", &Connection{}, func(Database) error { return nil }); err != nil {
			t.Error(err)
		}
		if w.open != 3 {
			t.Errorf("%d are open, want 3: the old one is still used", w.open)
		}
	})
	if w.open != 2 {
		t.Errorf("%d are open, want 2: the old one is not used any more", w.open)
	}
}

func TestNames(t *testing.T) {
	w := newTestMount(t)
	seen := map[string]bool{}
	for range 200 {
		rq := w.Request(engine.Read, "", engine.Values{})
		rq.Client.DisplayName = `ldap-J"örg;`
		name, err := new(config).newUsername(rq, "read'er-of-all", 63)
		if err != nil || checkQuotable("name", name) != nil || !strings.HasPrefix(name, "v-ldap-J---read-er--") || len(name) != 51 || seen[name] {
			t.Fatalf("name %q, %v", name, err)
		}
		seen[name] = true
		if short, err := new(config).newUsername(rq, "reader", 32); err != nil || len(short) != 32 {
			t.Fatalf("name %q, %v", short, err)
		}
		p, err := newPassword(rq.Rand)
		if err != nil || len(p) != randomLength || checkQuotable("password", p) != nil || !strings.ContainsAny(p, digits) || !strings.Contains(p, "-") || seen[p] {
			t.Fatalf("password %q, %v", p, err)
		}
		seen[p] = true
	}
}

package postgresql

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/database"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/databasetest"
	"github.com/tokengrove/grove/test/testservices"
)

const create = `CREATE ROLE "{{name}}" LOGIN PASSWORD '{{password}}' VALID UNTIL '{{expiration}}'; GRANT SELECT ON ALL TABLES IN SCHEMA public TO "{{name}}"`

func open(t *testing.T, p *testservices.PostgreSQL, v engine.Values) database.Database {
	t.Helper()
	v["connection_url"] = p.URL("{{username}}", "{{password}}")
	db, err := New().Open(&database.Connection{Username: p.Username, Password: p.Password, Values: v})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	return db
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestUser covers the lifecycle of a user with grants, a table and an open session.
func TestUser(t *testing.T) {
	t.Parallel()
	p := testservices.NewPostgreSQL(t)
	p.Exec("CREATE TABLE things (n int); INSERT INTO things VALUES (7); GRANT CREATE ON SCHEMA public TO PUBLIC")
	ctx := t.Context()
	for _, account := range [][2]string{{p.Username, p.Password}, {"maker", "maker's"}} {
		t.Run("as "+account[0], func(t *testing.T) {
			if account[0] == "maker" {
				p.Exec(`CREATE ROLE maker LOGIN CREATEROLE PASSWORD 'maker''s'; GRANT SELECT ON things TO maker WITH GRANT OPTION`)
			}
			db, err := New().Open(&database.Connection{Username: account[0], Password: account[1], Values: engine.Values{"connection_url": p.URL("{{username}}", "{{password}}")}})
			must(t, err)
			defer db.Close()
			must(t, db.Ping(ctx))
			until := time.Now().Add(time.Hour)
			must(t, db.Create(ctx, database.User{Name: "v-a.b_C", Password: "Secret-1", Expires: until}, []string{
				`CREATE ROLE "{{name}}" LOGIN PASSWORD '{{password}}' VALID UNTIL '{{expiration}}'; GRANT SELECT ON things TO "{{username}}"`, `GRANT CONNECT ON DATABASE postgres TO "{{name}}"`,
			}))
			c, err := p.Login(ctx, "v-a.b_C", "Secret-1")
			must(t, err)
			defer c.Close(ctx)
			var n int
			must(t, c.QueryRow(ctx, "SELECT n FROM things").Scan(&n))
			_, err = c.Exec(ctx, "CREATE TABLE kept_"+account[0]+" AS SELECT n FROM things")
			must(t, err)
			must(t, db.Renew(ctx, "v-a.b_C", until.Add(time.Hour), nil))
			if got := p.Count("SELECT extract(epoch FROM rolvaliduntil)::bigint FROM pg_roles WHERE rolname = 'v-a.b_C'"); got != int(until.Add(time.Hour).Unix()) {
				t.Errorf("ends at %d, want %d", got, until.Add(time.Hour).Unix())
			}
			must(t, db.SetPassword(ctx, "v-a.b_C", "Secret-2", nil))
			if _, err := p.Login(ctx, "v-a.b_C", "Secret-1"); err == nil {
				t.Error("the old password still works")
			}
			wantNotice(t, db.Drop(ctx, "v-a.b_C", nil), "v-a.b_C")
			p.Exec("ALTER TABLE kept_" + account[0] + " OWNER TO " + p.Username)
			must(t, db.Drop(ctx, "v-a.b_C", nil))
			must(t, db.Drop(ctx, "v-a.b_C", nil)) // idempotent
			if p.Roles("v-") != 0 {
				t.Error("the role is still there")
			}
			if err := c.QueryRow(ctx, "SELECT n FROM things").Scan(&n); err == nil {
				t.Error("a session of the dropped role goes on")
			}
			if p.Count("SELECT n FROM kept_"+account[0]) != 7 {
				t.Error("the role's table was dropped")
			}
		})
	}
}

// Concurrent grants on one table do not conflict.
func TestConcurrentGrants(t *testing.T) {
	t.Parallel()
	p := testservices.NewPostgreSQL(t)
	p.Exec("CREATE TABLE things (n int)")
	db := open(t, p, engine.Values{"max_open_connections": int64(8)})
	var all sync.WaitGroup
	for i := range 32 {
		all.Go(func() {
			u := database.User{Name: "v-" + string(rune('A'+i)), Password: "x", Expires: time.Now().Add(time.Hour)}
			if err := db.Create(t.Context(), u, []string{create}); err != nil {
				t.Errorf("create: %v", err)
			}
			if err := databasetest.DropWhenFree(t.Context(), db, u.Name); err != nil {
				t.Errorf("drop: %v", err)
			}
		})
	}
	all.Wait()
	if n := p.Roles("v-"); n != 0 {
		t.Errorf("%d roles are left", n)
	}
}

// Drop waits for a creation that is still running on the server after its client timed out.
func TestDropAfterCreateTimesOut(t *testing.T) {
	t.Parallel()
	p := testservices.NewPostgreSQL(t)
	db := open(t, p, engine.Values{})
	ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
	defer cancel()
	err := db.Create(ctx, database.User{Name: "v-late", Password: "x", Expires: time.Now()}, []string{create, "SELECT pg_sleep(2)"})
	databasetest.Refused(t, err, fsm.Unavailable, "in time")
	must(t, db.Drop(t.Context(), "v-late", nil))
	// Wait for any transaction that is still running.
	p.Exec(fmt.Sprintf("SELECT pg_advisory_xact_lock(%d)", advisoryLock))
	if p.Roles("v-") != 0 {
		t.Error("the role was made after it was dropped")
	}
}

func TestCustomStatements(t *testing.T) {
	t.Parallel()
	p := testservices.NewPostgreSQL(t)
	db := open(t, p, engine.Values{"password_authentication": "scram-sha-256"})
	ctx := t.Context()
	u := database.User{Name: "v-own", Password: "Secret-1", Expires: time.Now().Add(time.Hour)}
	must(t, db.Create(ctx, u, []string{`DO $$ BEGIN CREATE ROLE "{{name}}" LOGIN; END $$; ALTER ROLE "{{name}}" PASSWORD '{{password}}'`}))
	c, err := p.Login(ctx, "v-own", "Secret-1") // proves that the verifier is correct
	must(t, err)
	must(t, c.Close(ctx))
	must(t, db.Drop(ctx, "v-own", []string{`SELECT 1; DROP ROLE "{{name}}"`}))
	must(t, db.Drop(ctx, "v-own", []string{`SELECT 1; DROP ROLE "{{name}}"`}))
	if p.Roles("v-") != 0 {
		t.Error("the role is still there")
	}

	databasetest.Refused(t, db.Create(ctx, u, nil), fsm.Invalid, "no creation_statements")
	databasetest.Refused(t, db.SetPassword(ctx, "nobody", "Secret-1", nil), fsm.Invalid, "no user")
	plain := open(t, p, engine.Values{})
	err = plain.Create(ctx, u, []string{`CREATE ROLE "{{name}}" PASSWORD {{password}}`})
	databasetest.Refused(t, err, fsm.Invalid, "syntax error", "Secret")
	databasetest.Refused(t, plain.Create(ctx, u, []string{`CREATE ROLE "{{name}}"`, `GRANT SELECT ON nothing TO "{{name}}"`}), fsm.Invalid, `relation "nothing" does not exist`)
	if p.Roles("v-") != 0 {
		t.Error("a failed creation left a role behind")
	}
}

// session implements databasetest.Session.
type session struct{ *pgx.Conn }

func (s session) do(sql string) error {
	_, err := s.Exec(context.Background(), sql)
	return err
}

func (s session) Read() error  { return s.do("SELECT n FROM things") }
func (s session) Write() error { return s.do("INSERT INTO things VALUES (1)") }

// TestPlugin runs the suite common to all plugins.
func TestPlugin(t *testing.T) {
	t.Parallel()
	p := testservices.NewPostgreSQL(t)
	p.Exec("CREATE TABLE things (n int)")
	k := &databasetest.Kind{
		Plugin: New(), At: p.Database, Create: []string{create}, SQL: true,
		Values: func(host string, port int) engine.Values {
			return engine.Values{"connection_url": fmt.Sprintf("postgresql://{{username}}:{{password}}@%s:%d/postgres?sslmode=disable", host, port)}
		},
		Login: func(t *testing.T, name, password string) (databasetest.Session, error) {
			c, err := p.Login(t.Context(), name, password)
			if err == nil {
				t.Cleanup(func() { c.Close(context.Background()) }) // may already be closed
			}
			return session{c}, err
		},
	}
	secure, err := New().Open(&database.Connection{Username: p.Username, Password: p.Password, Values: engine.Values{
		"connection_url": "postgresql://{{username}}:{{password}}@" + p.Addr() + "/postgres?sslmode=require",
	}})
	must(t, err)
	defer secure.Close()
	databasetest.Refused(t, secure.Ping(t.Context()), fsm.Unavailable, "does not support TLS")
	k.Test(t)
}

// The plugin reconnects after a server restart.
func TestRestart(t *testing.T) {
	t.Parallel()
	p := testservices.NewPostgreSQL(t)
	db := open(t, p, engine.Values{})
	must(t, db.Ping(t.Context()))
	p.Stop()
	databasetest.Refused(t, db.Ping(t.Context()), fsm.Unavailable, "the database ")
	p.Start()
	must(t, db.Ping(t.Context()))
	must(t, db.Create(t.Context(), database.User{Name: "v-after", Password: "x", Expires: time.Now()}, []string{create}))
}

func TestConfiguration(t *testing.T) {
	t.Parallel()
	for text, v := range map[string]engine.Values{
		"connection_url is missing": {},
		"cannot parse":              {"connection_url": "postgresql://a:hidden@host:notaport/x"},
		"scram-sha-256 are allowed": {"connection_url": "postgresql://a@h/x", "password_authentication": "md5"},
		"tls_ca has no certificate": {"connection_url": "postgresql://a@h/x?sslmode=verify-full", "tls_ca": "nothing"},
	} {
		_, err := New().Open(&database.Connection{Values: v})
		databasetest.Refused(t, err, fsm.Invalid, text, "hidden")
	}
}

package postgresql

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/database"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/databasetest"
	"github.com/tokengrove/grove/test/poll"
	"github.com/tokengrove/grove/test/testservices"
)

const createPlain = `CREATE ROLE "{{name}}" LOGIN PASSWORD '{{password}}'`

func wantNotice(t *testing.T, err error, name string) {
	t.Helper()
	if notice, ok := errors.AsType[database.Notice](err); !ok || !strings.Contains(string(notice), name) {
		t.Errorf("got %v, want a notice that names %s", err, name)
	}
}

// openAs connects with an account whose password is "pw".
func openAs(t *testing.T, p *testservices.PostgreSQL, account string) database.Database {
	t.Helper()
	db, err := New().Open(&database.Connection{
		Username: account, Password: "pw", Values: engine.Values{"connection_url": p.URL("{{username}}", "{{password}}")},
	})
	must(t, err)
	t.Cleanup(func() { db.Close() })
	return db
}

// createWithSession creates a user, and runs sql in a session of it that stays open.
func createWithSession(t *testing.T, p *testservices.PostgreSQL, db database.Database, name, creation, sql string) *pgx.Conn {
	t.Helper()
	u := databasetest.User(name)
	must(t, db.Create(t.Context(), u, []string{creation}))
	c, err := p.Login(t.Context(), u.Name, u.Password)
	must(t, err)
	t.Cleanup(func() { c.Close(context.Background()) })
	must(t, session{c}.do(sql))
	return c
}

func wantNoAccess(t *testing.T, p *testservices.PostgreSQL, name string, c *pgx.Conn) {
	t.Helper()
	if again, err := p.Login(t.Context(), name, databasetest.User(name).Password); err == nil {
		again.Close(t.Context())
		t.Errorf("%s still logs in", name)
	}
	if (session{c}).do("SELECT 1") == nil {
		t.Errorf("the session of %s goes on", name)
	}
}

// TestDropEndsAccess uses the account of a hosted database, which is no superuser.
func TestDropEndsAccess(t *testing.T) {
	t.Parallel()
	p := testservices.NewPostgreSQL(t)
	p.Exec(`CREATE ROLE keeper LOGIN CREATEROLE PASSWORD 'pw'; CREATE ROLE shop; CREATE ROLE deputy IN ROLE keeper;
		GRANT shop TO keeper WITH ADMIN OPTION; GRANT ALL ON SCHEMA public TO shop`)
	db := openAs(t, p, "keeper")
	const function = "CREATE FUNCTION f() RETURNS int LANGUAGE sql SECURITY DEFINER AS 'SELECT 1'"
	handOver := `GRANT "{{name}}" TO CURRENT_USER; REASSIGN OWNED BY "{{name}}" TO shop; DROP ROLE "{{name}}"`
	for _, c := range []struct {
		name, group, session, revocation string
		stays                            bool
		refusal                          string
	}{
		{name: "member of the account", group: "keeper", session: "SELECT 1"},
		{name: "indirect member of the account", group: "deputy", session: "SELECT 1"},
		{name: "temporary table", group: "shop", session: "CREATE TEMP TABLE scratch (n int)"},
		{name: "default privileges", group: "shop", session: "ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO shop"},
		{name: "open change of its password", group: "shop", session: "BEGIN; ALTER ROLE CURRENT_USER PASSWORD 'x'"},
		{name: "holder", group: "shop", session: "BEGIN;" + lockCreationSQL("holder")},
		{name: "owner of a function", group: "shop", session: function, stays: true},
		{name: "owner of a large object", group: "shop", session: "SELECT lo_create(0)", stays: true},
		{name: "objects handed over", group: "shop", session: "CREATE TABLE orders (n int)", revocation: handOver},
		{name: "session after SET ROLE", group: "shop", session: "SET ROLE shop", revocation: `DROP ROLE "{{name}}"`},
		{name: "statements that drop nothing", group: "shop", session: "SELECT 1", revocation: "SELECT 1", stays: true},
		{name: "statements that fail", group: "shop", session: "SELECT 1", revocation: "SELECT 1/0", refusal: "by zero"},
	} {
		t.Run(c.name, func(t *testing.T) {
			name := strings.ReplaceAll(c.name, " ", "-")
			open := createWithSession(t, p, db, name, createPlain+" IN ROLE "+c.group, c.session)
			switch err := db.Drop(t.Context(), name, []string{c.revocation}); {
			case c.refusal != "":
				databasetest.Refused(t, err, fsm.Invalid, c.refusal)
			case c.stays:
				wantNotice(t, err, name)
			case err != nil || p.Roles(name) != 0:
				t.Errorf("got %v and %d roles, want neither", err, p.Roles(name))
			}
			wantNoAccess(t, p, name, open)
		})
	}
	if n := p.Count("SELECT count(*) FROM pg_shdepend WHERE refobjid = 'keeper'::regrole AND deptype = 'o'"); n != 0 {
		t.Errorf("the account owns %d objects, want 0", n)
	}
	if n := p.Count("SELECT count(*) FROM pg_proc WHERE proname = 'f' AND NOT pg_has_role('keeper', proowner, 'USAGE')"); n != 1 {
		t.Errorf("got %d functions whose owner's rights the account lacks, want 1", n)
	}

	t.Run("account that may only call procedures", func(t *testing.T) {
		p.Exec(`CREATE ROLE caller LOGIN PASSWORD 'pw' IN ROLE pg_signal_backend; CREATE PROCEDURE remove(name text)
			LANGUAGE plpgsql SECURITY DEFINER AS $$ BEGIN EXECUTE format('DROP ROLE %I', name); END $$`)
		caller, open := openAs(t, p, "caller"), createWithSession(t, p, db, "called", createPlain, "SELECT 1")
		databasetest.Refused(t, caller.Drop(t.Context(), "called", []string{"SELECT 1"}), fsm.Invalid, "can still log in")
		must(t, caller.Drop(t.Context(), "called", []string{"CALL remove('{{name}}')"}))
		wantNoAccess(t, p, "called", open)
	})

	t.Run("server that turns writable during the revocation", func(t *testing.T) {
		open := createWithSession(t, p, db, "late", createPlain, "SELECT 1")
		p.Exec(`CREATE ROLE frozen LOGIN CREATEROLE PASSWORD 'pw'; ALTER ROLE frozen SET default_transaction_read_only = on`)
		drop := []string{`COMMIT; BEGIN READ WRITE; DROP ROLE "{{name}}"`}
		databasetest.Refused(t, openAs(t, p, "frozen").Drop(t.Context(), "late", drop), fsm.Unavailable, "read-only")
		must(t, db.Drop(t.Context(), "late", drop))
		wantNoAccess(t, p, "late", open)
	})

	t.Run("table in use", func(t *testing.T) {
		open := createWithSession(t, p, db, "owner", createPlain+" IN ROLE shop", "CREATE TABLE busy (n int)")
		report, err := p.Login(t.Context(), p.Username, p.Password)
		must(t, err)
		defer report.Close(t.Context())
		must(t, session{report}.do("BEGIN; SELECT FROM busy"))
		wantNotice(t, db.Drop(t.Context(), "owner", nil), "owner")
		const checkWait = "DO $$ BEGIN ASSERT current_setting('lock_timeout') = '1s'; END $$"
		databasetest.Refused(t, db.Drop(t.Context(), "owner", []string{checkWait, handOver}), fsm.Unavailable, "lock timeout")
		wantNoAccess(t, p, "owner", open)
	})
}

func TestSlowCleanupsHoldUpNoOtherUser(t *testing.T) {
	t.Parallel()
	p := testservices.NewPostgreSQL(t)
	db := open(t, p, engine.Values{"max_open_connections": int64(2)})
	var sessions []*pgx.Conn
	for i := range 3 {
		sessions = append(sessions, createWithSession(t, p, db, fmt.Sprint("slow", i), createPlain, "SELECT 1"))
	}
	ctx, cancel := context.WithCancel(t.Context())
	var slow sync.WaitGroup
	defer slow.Wait()
	defer cancel()
	statements := []string{"SET LOCAL statement_timeout = 0", "SELECT pg_sleep(600)"}
	slow.Go(func() { db.Drop(ctx, "slow0", statements) })
	poll.Until(t, "the clean-up runs", func() bool {
		return p.Count("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'") == 1
	})
	must(t, db.Create(ctx, databasetest.User("next"), []string{createPlain}))
	for _, name := range []string{"slow1", "slow2"} {
		databasetest.Refused(t, db.Drop(ctx, name, statements), fsm.Unavailable, "waits for slow ones")
	}
	for i, c := range sessions {
		wantNoAccess(t, p, fmt.Sprint("slow", i), c)
	}
}

// stalledConn holds back a COMMIT until resume is closed, like a node that is lost inside a transaction.
type stalledConn struct {
	net.Conn
	stalled, resume chan struct{}
}

func (c stalledConn) Write(b []byte) (int, error) {
	if strings.HasSuffix(string(b), "COMMIT\x00") {
		close(c.stalled)
		<-c.resume
	}
	return c.Conn.Write(b)
}

// openThrough connects as the superuser, with connections from dial.
func openThrough(t *testing.T, p *testservices.PostgreSQL, dial func() (net.Conn, error)) database.Database {
	t.Helper()
	db := open(t, p, engine.Values{}).(*server)
	conf := db.pool.Config()
	conf.BeforeConnect = nil // it would replace the following
	conf.ConnConfig.DialFunc = func(context.Context, string, string) (net.Conn, error) { return dial() }
	db.pool.Close()
	var err error
	db.pool, err = pgxpool.NewWithConfig(t.Context(), conf)
	must(t, err)
	return db
}

func TestServerEndsTheTransactionOfALostNode(t *testing.T) {
	t.Parallel()
	p := testservices.NewPostgreSQL(t)
	stalled, resume := make(chan struct{}), make(chan struct{})
	lost := openThrough(t, p, func() (net.Conn, error) {
		c, err := net.Dial("tcp", p.Addr())
		return stalledConn{c, stalled, resume}, err
	})
	created := make(chan error)
	go func() { created <- lost.Create(t.Context(), databasetest.User("v-lost"), []string{createPlain}) }()
	select {
	case <-stalled:
	case err := <-created:
		t.Fatalf("the creation has ended before its COMMIT: %v", err)
	}
	if err := open(t, p, engine.Values{}).Drop(t.Context(), "v-lost", nil); err != nil {
		t.Errorf("dropping on another node: %v", err)
	}
	close(resume)
	databasetest.Refused(t, <-created, fsm.Unavailable, "the database ")
	if n := p.Roles("v-"); n != 0 {
		t.Errorf("got %d roles after the node has resumed, want 0", n)
	}
}

// A session that has turned read-only stands for the old server after a switchover behind one address.
func TestPooledConnectionLeavesAReadOnlyServer(t *testing.T) {
	t.Parallel()
	p := testservices.NewPostgreSQL(t)
	var dials atomic.Int32
	db := openThrough(t, p, func() (net.Conn, error) {
		dials.Add(1)
		return net.Dial("tcp", p.Addr())
	})
	must(t, db.Create(t.Context(), databasetest.User("v-moved"), []string{createPlain, "SET default_transaction_read_only = on"}))
	must(t, db.Drop(t.Context(), "v-moved", nil))
	if p.Roles("v-") != 0 || dials.Load() != 2 {
		t.Errorf("got %d roles and %d connections, want 0 and 2", p.Roles("v-"), dials.Load())
	}
}

func TestOwnStatementsRunWithoutARole(t *testing.T) {
	t.Parallel()
	p := testservices.NewPostgreSQL(t)
	p.Exec("CREATE TABLE accounts (name text)")
	db := open(t, p, engine.Values{})
	const remove = `DELETE FROM accounts WHERE name = '{{name}}'`
	for _, statements := range [][]string{
		{remove},
		{remove + `; DROP SCHEMA "{{name}}"; DROP ROLE "{{name}}"`},
		{`REASSIGN OWNED BY "{{name}}" TO CURRENT_USER -- first; of two`, remove},
	} {
		p.Exec("INSERT INTO accounts VALUES ('v-row')")
		err := db.Drop(t.Context(), "v-row", statements)
		if rows := p.Count("SELECT count(*) FROM accounts"); err != nil || rows != 0 {
			t.Errorf("%q: got %v and %d rows, want neither", statements, err, rows)
		}
	}
	misspelled := strings.Replace(remove, "accounts", "acounts", 1)
	databasetest.Refused(t, db.Drop(t.Context(), "v-row", []string{misspelled}), fsm.Invalid, "acounts")
	block := `DO $$ BEGIN ` + remove + `; DROP ROLE "{{name}}"; END $$`
	databasetest.Refused(t, db.Drop(t.Context(), "v-row", []string{block}), fsm.Invalid, "IF EXISTS")
	// Skipping the first statement would run the second as Grove's account.
	asUser := `SET ROLE "{{name}}"; DROP OWNED BY CURRENT_USER`
	databasetest.Refused(t, db.Drop(t.Context(), "v-row", []string{asUser}), fsm.Invalid, `"v-row" does not exist`)
}

func TestSessionOfADroppedUserKeepsTheRevocationOpen(t *testing.T) {
	t.Parallel()
	p := testservices.NewPostgreSQL(t)
	p.Exec(`CREATE ROLE keeper LOGIN CREATEROLE NOINHERIT PASSWORD 'pw'`)
	db, drop := openAs(t, p, "keeper"), []string{`DROP ROLE "{{name}}"`}
	open := createWithSession(t, p, db, "v-open", createPlain, "SELECT 1")
	for range 2 {
		databasetest.Refused(t, db.Drop(t.Context(), "v-open", drop), fsm.Invalid, fmt.Sprintf("pg_terminate_backend(%d)", open.PgConn().PID()))
	}
	must(t, db.Create(t.Context(), databasetest.User("v-other"), []string{createPlain}))
	must(t, db.Drop(t.Context(), "v-other", drop))
	must(t, open.Close(t.Context()))
	poll.Until(t, "the revocation ends", func() bool { return db.Drop(t.Context(), "v-open", drop) == nil })
}

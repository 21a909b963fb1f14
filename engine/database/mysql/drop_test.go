package mysql

import (
	"context"
	"database/sql"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/engine/database"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/databasetest"
	"github.com/tokengrove/grove/test/poll"
)

// openAs creates an account with global privileges, and connects with it.
func openAs(t *testing.T, k *databasetest.Kind, root session, account, privileges string) *server {
	t.Helper()
	must(t, root.do("CREATE USER "+account+" IDENTIFIED BY 'pw'"))
	must(t, root.do("GRANT "+privileges+" ON *.* TO "+account))
	db, err := New().Open(&database.Connection{Username: account, Password: "pw", Values: values(k.At.Host, k.At.Port)})
	must(t, err)
	t.Cleanup(func() { db.Close() })
	return db.(*server)
}

const createLocal = "CREATE USER '{{name}}'@'127.%' IDENTIFIED BY '{{password}}'"

func testAccessEndsFirst(t *testing.T, k *databasetest.Kind, db database.Database) {
	for name, statement := range map[string]string{"failing": "DROP USR x", "idle": "DROP USER IF EXISTS '{{name}}'@'%'"} {
		u := databasetest.User(name)
		must(t, db.Create(t.Context(), u, []string{createLocal}))
		open, err := login(t, k.At, u.Name, u.Password)
		must(t, err)
		err = db.Drop(t.Context(), u.Name, []string{statement})
		if _, isNotice := errors.AsType[database.Notice](err); err == nil || isNotice != (name == "idle") {
			t.Errorf("%s statements: got %v, want an error if they fail, and else a notice", name, err)
		}
		if _, err := login(t, k.At, u.Name, u.Password); err == nil || open.do("DO 1") == nil {
			t.Errorf("%s statements leave a login or a session", name)
		}
	}
	showWait := []string{"SET @wait = CONCAT('waits ', @@lock_wait_timeout, ' s')", "SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = @wait"}
	databasetest.Refused(t, db.Drop(t.Context(), "failing", showWait), fsm.Invalid, "waits 1 s")
}

func testHolderOfTheLockIsDropped(t *testing.T, k *databasetest.Kind, db database.Database) {
	u := databasetest.User("holder")
	must(t, db.Create(t.Context(), u, []string{createLocal}))
	open, err := login(t, k.At, u.Name, u.Password)
	must(t, err)
	must(t, open.do("DO GET_LOCK(CONCAT('grove-', LOWER(HEX(CRC32('holder')))), 0)"))
	must(t, db.Drop(t.Context(), u.Name, nil))
	if _, err := login(t, k.At, u.Name, u.Password); err == nil || open.do("DO 1") == nil {
		t.Error("the holder of the lock keeps a login or a session")
	}
}

func testEvidence(t *testing.T, k *databasetest.Kind, root session) {
	ctx, u := t.Context(), databasetest.User("pat")
	db := openAs(t, k, root, "blind", "CREATE USER, PROCESS")
	must(t, db.Create(ctx, u, []string{createLocal}))
	for _, statements := range [][]string{nil, {"DROP USER '{{name}}'@'%'"}, {"DROP USER IF EXISTS '{{name}}'"}} {
		databasetest.Refused(t, db.Drop(ctx, u.Name, statements), fsm.Invalid, "SELECT ON mysql.user")
	}

	for _, hosts := range []database.Hosts{{Names: []string{"127.%"}}, {Names: []string{"127.%"}, Certain: true}} {
		must(t, db.DropAt(ctx, u.Name, hosts, nil))
		must(t, db.Create(ctx, u, []string{createLocal})) // fails if the user exists
	}

	open, err := login(t, k.At, u.Name, u.Password)
	must(t, err)
	watcher := openAs(t, k, root, "watcher", "CREATE USER, SELECT, PROCESS")
	databasetest.Refused(t, watcher.Drop(ctx, u.Name, nil), fsm.Invalid, "CONNECTION ADMIN")
	if _, err := login(t, k.At, u.Name, u.Password); err == nil {
		t.Error("a session that cannot be ended keeps the login of its user")
	}
	must(t, open.do("DO 1"))

	complete := openAs(t, k, root, "complete", "CREATE USER, SELECT, PROCESS, CONNECTION ADMIN")
	for account, want := range map[*server]int{db: 2, watcher: 1, complete: 0} {
		for _, account.confined = range []bool{false, true} {
			if got := account.MissingRights(ctx); len(got) != want {
				t.Errorf("%s: got the missing rights %q, want %d", account.account, got, want)
			}
		}
	}
}

func testGuide(t *testing.T, k *databasetest.Kind, root session) {
	guide, err := os.ReadFile("../../../docs/leases.md")
	must(t, err)
	_, grants, _ := strings.Cut(string(guide), "```mysql\n")
	grants, _, _ = strings.Cut(grants, "\n```")
	db := openAs(t, k, root, "guided", "USAGE")
	for grant := range strings.Lines(strings.ReplaceAll(grants, "grove", "guided")) {
		must(t, root.do(grant))
	}
	u := databasetest.User("reader")
	must(t, db.Create(t.Context(), u, []string{strings.ReplaceAll(create, "*.*", "billing.*")}))
	open, err := login(t, k.At, u.Name, u.Password)
	must(t, err)
	must(t, db.Drop(t.Context(), u.Name, nil))
	if got := db.MissingRights(t.Context()); got != nil || open.do("DO 1") == nil {
		t.Errorf("got the missing rights %q, want none, and no session", got)
	}
}

// testHiddenSessions uses an account whose privileges come from a role.
func testHiddenSessions(t *testing.T, k *databasetest.Kind, root session) {
	ctx, u := t.Context(), databasetest.User("hidden")
	db := openAs(t, k, root, "member", "USAGE")
	for _, statement := range []string{
		"CREATE ROLE keepers", "GRANT CREATE USER, SELECT ON *.* TO keepers", "GRANT keepers TO member",
		"SET DEFAULT ROLE keepers FOR member",
	} {
		must(t, root.do(statement))
	}
	if got := strings.Join(db.MissingRights(ctx), ";"); !strings.Contains(got, "PROCESS") ||
		!strings.Contains(got, "CONNECTION ADMIN") || strings.Contains(got, "CREATE USER") {
		t.Errorf("got the missing rights %q, want PROCESS and CONNECTION ADMIN", got)
	}
	must(t, db.Create(ctx, u, []string{createLocal}))
	open, err := login(t, k.At, u.Name, u.Password)
	must(t, err)
	for _, db.confined = range []bool{true, false} {
		databasetest.Refused(t, db.Drop(ctx, u.Name, nil), fsm.Invalid, "grant PROCESS")
	}
	if _, err := login(t, k.At, u.Name, u.Password); err == nil {
		t.Error("a session that cannot be seen keeps the login of its user")
	}
	must(t, root.do("GRANT PROCESS, CONNECTION ADMIN ON *.* TO keepers"))
	must(t, db.Drop(ctx, u.Name, nil))
	if got := db.MissingRights(ctx); got != nil || open.do("DO 1") == nil {
		t.Errorf("got the missing rights %q, want none, and no session", got)
	}
}

// The server goes on with a creation whose client has given up.
func testDropWaitsForCreation(t *testing.T, db database.Database, root session) {
	u := databasetest.User("tardy")
	count := func(query string) (n int) {
		must(t, root.QueryRowContext(t.Context(), query).Scan(&n))
		return n
	}
	must(t, root.do("DO GET_LOCK('gate', 0)"))
	created := make(chan error)
	go func() { created <- db.Create(t.Context(), u, []string{"DO GET_LOCK('gate', 60)", createLocal}) }()
	const waiting = "SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE STATE = 'User lock'"
	poll.Until(t, "the creation waits", func() bool { return count(waiting) == 1 })
	dropped := make(chan error, 1)
	go func() { dropped <- db.Drop(t.Context(), u.Name, nil) }()
	poll.Until(t, "the drop waits or ends", func() bool { return len(dropped) == 1 || count(waiting) == 2 })
	must(t, root.do("DO RELEASE_LOCK('gate')"))
	must(t, errors.Join(<-created, <-dropped))
	if count("SELECT COUNT(*) FROM mysql.user WHERE User = 'tardy'") != 0 {
		t.Error("the user was made after it was dropped")
	}
}

// testConnections checks that the server ends idle connections, and that none stays at a read-only server.
func testConnections(t *testing.T, k *databasetest.Kind, root session) {
	db := openAs(t, k, root, "mover", "CREATE USER")
	number := func(expression string) (n int) {
		must(t, db.withConn(t.Context(), func(ctx context.Context, c *sql.Conn) error {
			return c.QueryRowContext(ctx, "SELECT "+expression).Scan(&n)
		}))
		return n
	}
	if got := number("@@wait_timeout"); got > 30 {
		t.Errorf("the server keeps the locks of a lost node for %d s, want at most 30", got)
	}
	before := number("CONNECTION_ID()")
	must(t, root.do("SET GLOBAL read_only = 1"))
	databasetest.Refused(t, db.Ping(t.Context()), fsm.Unavailable, "read-only")
	must(t, root.do("SET GLOBAL read_only = 0"))
	if number("CONNECTION_ID()") == before {
		t.Error("a pooled connection has stayed at a server that was read-only")
	}
}

func TestHostsOfCreation(t *testing.T) {
	for statements, want := range map[string][]string{
		create:      {"%"},
		createLocal: {"127.%"},
		"create user {{username}}; grant usage on *.* to `{{name}}` @ localhost": {"%", "localhost"},
		`CREATE USER "{{name}}"@"a", '{{name}}'@'10.0.0.0/255.0.0.0'`:            {"10.0.0.0/255.0.0.0", "a"},
		"CALL make('{{name}}', '{{password}}')":                                  nil,
		createLocal + "; RENAME USER '{{name}}'@'127.%' TO '{{name}}'@'b'":       nil,
		strings.Replace(createLocal, "127.%", "{{name}}.example", 1):             nil,
		"CREATE USER '{{name}}' /* office */ @'10.%'":                            nil,
	} {
		if got := new(server).Hosts([]string{statements}); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", statements, got, want)
		}
	}
}

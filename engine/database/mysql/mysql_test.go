package mysql

import (
	"context"
	"database/sql"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	driver "github.com/go-sql-driver/mysql"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/database"
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/databasetest"
	"github.com/tokengrove/grove/test/testservices"
)

const create = "CREATE USER '{{name}}'@'%' IDENTIFIED BY '{{password}}'; GRANT SELECT ON *.* TO '{{username}}'@'%';"

func values(host string, port int) engine.Values {
	return engine.Values{"connection_url": fmt.Sprintf("{{username}}:{{password}}@tcp(%s:%d)/", host, port)}
}

// session implements databasetest.Session.
type session struct{ *sql.Conn }

func (s session) do(text string, args ...any) error {
	_, err := s.ExecContext(context.Background(), text, args...)
	return err
}

func (s session) Read() error  { return s.do("SELECT * FROM app.t") }
func (s session) Write() error { return s.do("INSERT INTO app.t VALUES (2)") }

func login(t *testing.T, at *testservices.Database, name, password string) (session, error) {
	t.Helper()
	conf := driver.NewConfig()
	conf.User, conf.Passwd, conf.Net, conf.Addr, conf.Logger = name, password, "tcp", at.Addr(), &driver.NopLogger{}
	connector, err := driver.NewConnector(conf)
	if err != nil {
		t.Fatal(err)
	}
	db := sql.OpenDB(connector)
	t.Cleanup(func() { db.Close() })
	c, err := db.Conn(t.Context())
	return session{c}, err
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Transient server errors must not be reported as permanent refusals.
func TestTransientErrors(t *testing.T) {
	for _, n := range []uint16{1040, 1226, 1129, 3032} {
		if e := new(fsm.Error); !errors.As(connectionError(t.Context(), &driver.MySQLError{Number: n}), &e) || e.Code != fsm.Unavailable {
			t.Errorf("error %d is %v, want Unavailable", n, e)
		}
	}
}

func TestMariaDB(t *testing.T) {
	at := testservices.NewMariaDB(t)
	root, err := login(t, at, at.Username, at.Password)
	must(t, err)
	must(t, root.do("CREATE DATABASE app"))
	must(t, root.do("CREATE TABLE app.t (n INT)"))
	k := &databasetest.Kind{
		Plugin: New(), At: at, Values: values, Create: []string{create}, SQL: true,
		Login: func(t *testing.T, name, password string) (databasetest.Session, error) {
			return login(t, at, name, password)
		},
	}
	db := k.Open(t, at.Host, at.Port, at.Password)
	t.Run("statements", func(t *testing.T) { testStatements(t, at, db) })
	t.Run("hosts", func(t *testing.T) { testHosts(t, at, db, root) })
	t.Run("hosts in a namespace", func(t *testing.T) {
		confined := k.Open(t, at.Host, at.Port, at.Password)
		confined.(*server).confined = true
		testColumn(t, confined.(*server), root)
		must(t, root.do("DROP USER app"))
		testHosts(t, at, confined, root)
	})
	t.Run("few rights", func(t *testing.T) { testMinimalPrivileges(t, k, root) })
	t.Run("access ends first", func(t *testing.T) { testAccessEndsFirst(t, k, db) })
	t.Run("holder of the lock", func(t *testing.T) { testHolderOfTheLockIsDropped(t, k, db) })
	t.Run("evidence", func(t *testing.T) { testEvidence(t, k, root) })
	t.Run("hidden sessions", func(t *testing.T) { testHiddenSessions(t, k, root) })
	t.Run("grants of the guide", func(t *testing.T) { testGuide(t, k, root) })
	t.Run("order", func(t *testing.T) { testDropWaitsForCreation(t, db, root) })
	t.Run("connections", func(t *testing.T) { testConnections(t, k, root) })
	t.Run("TLS", func(t *testing.T) { testTLS(t, at, nil) })
	t.Run("TLS in a namespace", func(t *testing.T) { testTLS(t, at, &remote.Outside{DialFunc: remote.Node().DialFunc}) })
	t.Run("locked", func(t *testing.T) { testLocked(t, at, k.Open(t, at.Host, at.Port, at.Password), root) })
	k.Test(t)
}

// testColumn checks that a namespace reads the same values as the root namespace, without a result set.
func testColumn(t *testing.T, confined *server, root session) {
	for _, q := range [][3]string{
		{"Host", "mysql.user", confined.account}, {"Host", "mysql.user", "nobody"}, {"CURRENT_USER()"}, {"''"},
		{"REPEAT('a', 62)"}, {"REPEAT('ä ', 400)"}, // exactly one piece, and more than the text of an error holds
		{"IF(ID = CONNECTION_ID(), ID, 0)", "information_schema.PROCESSLIST", confined.account},
	} {
		want, err := new(server).column(t.Context(), root.Conn, q[0], q[1], q[2])
		must(t, err)
		got, err := confined.column(t.Context(), root.Conn, q[0], q[1], q[2])
		must(t, err)
		if slices.Sort(want); q[1] != "information_schema.PROCESSLIST" && !slices.Equal(got, slices.Compact(want)) ||
			len(want) > 0 && !slices.Contains(got, want[len(want)-1]) {
			t.Errorf("%q: got %q, want %q", q, got, want)
		}
	}
}

// A server that announces 2^40 columns must not make the driver allocate them.
func TestAnnouncedColumnsAreNotAllocated(t *testing.T) {
	serve := func(conn net.Conn) {
		defer conn.Close()
		sendGreeting(conn)
		for request := make([]byte, 4096); ; {
			n, err := conn.Read(request)
			if err != nil {
				return
			}
			if strings.Contains(string(request[:n]), "CURRENT_USER") {
				sendPacket(conn, request[3]+1, "\xfe\x00\x00\x00\x00\x00\x01\x00\x00")
				return
			}
			sendPacket(conn, request[3]+1, okPacket)
		}
	}
	outside := &remote.Outside{DialFunc: func(context.Context, *net.Dialer, string, string) (net.Conn, error) {
		near, far := net.Pipe()
		go serve(far)
		return near, nil
	}}
	db, err := New().Open(&database.Connection{Username: "u", Password: "p", Values: values("h", 1), Outside: outside})
	must(t, err)
	defer db.Close()
	must(t, db.Ping(t.Context()))
	if err := db.SetPassword(t.Context(), "u", "new", nil); err == nil {
		t.Error("got no error from a server that closes the connection")
	}
	for _, parameter := range []string{"compress=1", "maxAllowedPacket=0"} {
		_, err := New().Open(&database.Connection{
			Values: engine.Values{"connection_url": "u@tcp(h)/?" + parameter}, Outside: outside,
		})
		databasetest.Refused(t, err, fsm.Invalid, "in a namespace")
	}
}

// testStatements checks that the error for an invalid statement has its number but no password.
func testStatements(t *testing.T, at *testservices.Database, db database.Database) {
	ctx, u := t.Context(), databasetest.User("eve")
	for text, statements := range map[string][]string{
		"creation_statements are missing": {" ; "},
		"statement 2: error 1064":         {create[:strings.Index(create, "GRANT")], "GRANT SELEKT"},
		"statement 1: error 1064":         {"CREATE USER '{{name}}' IDENTIFIED BI '{{password}}'"},
		// The server quotes the unknown plugin name, which is the password.
		"statement 1: error 1524": {"CREATE USER '{{name}}' IDENTIFIED VIA `{{password}}` USING 'x'"},
	} {
		databasetest.Refused(t, db.Create(ctx, u, statements), fsm.Invalid, text, u.Password, u.Password[:5])
		must(t, db.Drop(ctx, u.Name, nil))
	}
	for _, name := range []string{"o'brien", "o`b", `o"b`, `o\`, "o\nb"} {
		databasetest.Refused(t, db.Create(ctx, databasetest.User(name), []string{create}), fsm.Invalid, "cannot be put into a statement")
	}
	odd := database.User{Name: "semi;colon", Password: "{{name}};--#/*"}
	must(t, db.Create(ctx, odd, []string{create}))
	_, err := login(t, at, odd.Name, odd.Password)
	must(t, err)
	must(t, db.Drop(ctx, odd.Name, nil))
	must(t, db.Create(ctx, u, []string{create}))
	drop := []string{"DROP USER '{{name}}'@'%'; DROP DATABASE IF EXISTS `{{username}}`"}
	must(t, db.Drop(ctx, u.Name, drop))
	must(t, db.Drop(ctx, u.Name, drop))
	tooLong := databasetest.User(strings.Repeat("a", 129))
	databasetest.Refused(t, db.Create(ctx, tooLong, []string{create}), fsm.Invalid, "error 1470")
	must(t, db.Drop(ctx, tooLong.Name, []string{"DROP USER '{{name}}'@'%'"}))
	databasetest.Refused(t, db.Drop(ctx, u.Name, []string{"DROP USR '{{name}}'"}), fsm.Invalid, "statement 1: error 1064")
}

// testHosts checks users whose host is not "%".
func testHosts(t *testing.T, at *testservices.Database, db database.Database, root session) {
	ctx, u := t.Context(), databasetest.User("ann")
	here := []string{strings.ReplaceAll(create, "'%'", "'localhost'")}
	must(t, db.Create(ctx, u, here))
	must(t, db.SetPassword(ctx, u.Name, "new-pw", nil))
	s, err := login(t, at, u.Name, "new-pw")
	must(t, err)
	databasetest.Refused(t, db.Drop(ctx, u.Name, []string{"DROP USER '{{name}}'@'%'"}), fsm.Invalid, "error 1396")
	if s.Read() == nil {
		t.Error("the session survived statements that fail")
	}
	must(t, db.Drop(ctx, u.Name, nil))
	if _, err := login(t, at, u.Name, "new-pw"); err == nil {
		t.Error("a user of localhost still exists after Drop")
	}
	far := "'" + strings.Repeat("h.", 127) + "h'" // the longest host name
	must(t, db.Create(ctx, u, []string{strings.ReplaceAll(create, "'%'", far)}))
	must(t, db.Drop(ctx, u.Name, nil))
	if left, err := new(server).column(ctx, root.Conn, "Host", "mysql.user", u.Name); err != nil || len(left) > 0 {
		t.Errorf("got the hosts %q and %v after Drop, want none", left, err)
	}
	must(t, root.do("CREATE USER 'app'@'%' IDENTIFIED BY 'a'"))
	must(t, db.SetPassword(ctx, "app", "b", []string{"SET PASSWORD FOR '{{username}}'@'%' = PASSWORD('{{password}}')"}))
	_, err = login(t, at, "app", "b")
	must(t, err)
}

// testMinimalPrivileges uses an account that cannot read mysql.user.
func testMinimalPrivileges(t *testing.T, k *databasetest.Kind, root session) {
	must(t, root.do("CREATE USER 'low'@'%' IDENTIFIED BY 'low-pw'"))
	must(t, root.do("GRANT CREATE USER, PROCESS, CONNECTION ADMIN ON *.* TO 'low'@'%' WITH GRANT OPTION"))
	must(t, root.do("GRANT SELECT ON app.* TO 'low'@'%' WITH GRANT OPTION"))
	db, err := New().Open(&database.Connection{Username: "low", Password: "low-pw", Values: values(k.At.Host, k.At.Port)})
	must(t, err)
	defer db.Close()
	ctx, u := t.Context(), databasetest.User("ida")
	must(t, db.Create(ctx, u, []string{strings.ReplaceAll(create, "*.*", "app.*")}))
	must(t, db.SetPassword(ctx, u.Name, "new-pw", nil))
	s, err := login(t, k.At, u.Name, "new-pw")
	must(t, err)
	must(t, s.Read())
	must(t, db.Drop(ctx, u.Name, nil))
	created := database.Hosts{Names: []string{"%"}, Certain: true}
	must(t, db.(*server).DropAt(ctx, u.Name, created, nil))
	must(t, db.(*server).DropAt(ctx, u.Name, created, []string{"DROP USER '{{name}}'@'%'"}))
	if _, err := login(t, k.At, u.Name, "new-pw"); err == nil {
		t.Error("the user still exists after Drop")
	}
}

func testTLS(t *testing.T, at *testservices.Database, outside *remote.Outside) {
	foreign := testservices.NewAuthority(t, "foreign", time.Now())
	for name, c := range map[string]struct {
		values engine.Values
		fails  string
	}{
		"trusted":              {engine.Values{"tls_ca": at.CA}, ""},
		"by name":              {engine.Values{"tls_ca": at.CA, "tls_server_name": "db.example"}, ""},
		"unverified":           {engine.Values{"tls_skip_verify": true}, ""},
		"wrong name":           {engine.Values{"tls_ca": at.CA, "tls_server_name": "elsewhere.test"}, "certificate that is not trusted"},
		"not trusted":          {engine.Values{"tls_server_name": "db.example"}, "certificate that is not trusted"},
		"stored skip":          {engine.Values{"tls_ca": at.CA, "tls_skip_verify": true, "tls_server_name": "elsewhere.test"}, ""},
		"stored skip, foreign": {engine.Values{"tls_ca": foreign.PEM(), "tls_skip_verify": true}, "certificate that is not trusted"},
		"no authority":         {engine.Values{"tls_ca": "x"}, "tls_ca has no certificate"},
		"no key":               {engine.Values{"tls_certificate_key": string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE"}))}, "want a certificate and its private key"},
	} {
		t.Run(name, func(t *testing.T) {
			maps.Copy(c.values, values(at.Host, at.Port))
			db, err := New().Open(&database.Connection{Username: at.Username, Password: at.Password, Values: c.values, Outside: outside})
			if err != nil {
				databasetest.Refused(t, err, fsm.Invalid, c.fails)
				return
			}
			defer db.Close()
			var cipher string
			err = db.(*server).withConn(t.Context(), func(ctx context.Context, c *sql.Conn) error {
				return c.QueryRowContext(ctx, "SHOW STATUS LIKE 'Ssl_cipher'").Scan(new(string), &cipher)
			})
			switch {
			case c.fails != "":
				databasetest.Refused(t, err, fsm.Unavailable, c.fails)
			case err != nil || cipher == "":
				t.Errorf("cipher %q, %v", cipher, err)
			}
		})
	}
}

// testLocked checks that a statement has no effect if its call ends while it waits for a lock.
func testLocked(t *testing.T, at *testservices.Database, db database.Database, root session) {
	const sessions = "SELECT COALESCE(MAX(ID), 0) FROM information_schema.PROCESSLIST WHERE USER = ? AND ID > ?"
	var before, after int64
	must(t, root.QueryRowContext(t.Context(), sessions, at.Username, 0).Scan(&before))
	must(t, root.do("FLUSH TABLES WITH READ LOCK"))
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	u := databasetest.User("late")
	databasetest.Refused(t, db.Create(ctx, u, []string{create}), fsm.Unavailable, "did not answer in time")
	must(t, db.Close())
	// Wait for the end of the session, not of the statement, which may not have started yet.
	for end := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) {
		must(t, root.QueryRowContext(t.Context(), sessions, at.Username, before).Scan(&after))
		if after == 0 {
			break
		}
		if time.Now().After(end) {
			t.Fatal("the statement still waits")
		}
	}
	must(t, root.do("UNLOCK TABLES"))
	if _, err := login(t, at, u.Name, u.Password); err == nil {
		t.Error("the user was made after the end of the call")
	}
}

func TestConfiguration(t *testing.T) {
	for url, want := range map[string]string{
		"":                                   "connection_url is invalid",
		"{{username}}:s3cret":                "connection_url is invalid",
		"{{username}}:s3cret@tcp(h)/?tls=no": "connection_url is invalid",
		"u:s3cret{{password}}@tcp(h)/":       "connection_url is invalid",
		"u://s3cret@/":                       "connection_url is invalid",
		"{{username}}:{{password}}@tcp(h)/":  "",
	} {
		_, err := New().Open(&database.Connection{Username: "u", Password: "p", Values: engine.Values{"connection_url": url}})
		if want != "" {
			databasetest.Refused(t, err, fsm.Invalid, want, "s3cret")
		} else if err != nil {
			t.Errorf("%q: %v", url, err)
		}
	}

	conf, err := configure(&database.Connection{Username: "a:b@c/d", Password: "p@/:?x=(y)", Values: engine.Values{
		"connection_url": "{{username}}:{{password}}@tcp(h:1)/db?allowAllFiles=true&multiStatements=true",
	}})
	must(t, err)
	if conf.User != "a:b@c/d" || conf.Passwd != "p@/:?x=(y)" || conf.Addr != net.JoinHostPort("h", "1") || conf.DBName != "db" {
		t.Errorf("user %q, password %q, address %q, database %q", conf.User, conf.Passwd, conf.Addr, conf.DBName)
	}
	if conf.AllowAllFiles || conf.MultiStatements {
		t.Error("allowAllFiles or multiStatements is enabled")
	}
}

func TestAuthorityAllowsNoPlainText(t *testing.T) {
	ca := testservices.NewAuthority(t, "own", time.Now()).PEM()
	for _, v := range []engine.Values{
		{"connection_url": "u@tcp(h)/?tls=preferred", "tls_ca": ca},
		{"connection_url": "u@tcp(h)/?tls=false", "tls_ca": ca},
		{"connection_url": "u@tcp(h)/?tls=skip-verify", "tls_ca": ca},
		{"connection_url": "u@tcp(h)/?allowFallbackToPlaintext=true", "tls_ca": ca},
		{"connection_url": "u@tcp(h)/", "tls_ca": ca, "tls_skip_verify": true},
	} {
		c := &database.Connection{Values: v}
		databasetest.Refused(t, plugin{}.CheckSettings(c), fsm.Invalid, "against tls_ca")
		conf, err := configure(c)
		must(t, err)
		if conf.AllowFallbackToPlaintext {
			t.Errorf("the stored %s falls back to plain text", v["connection_url"])
		}
	}
}

func TestPasswordInTheURL(t *testing.T) {
	for _, password := range []string{"s3cret", "p@:/?w", "//w"} {
		conf, err := configure(&database.Connection{
			Password: "other", Outside: remote.Node(), Values: engine.Values{"connection_url": "u:" + password + "@tcp(h)/db"},
		})
		must(t, err)
		if conf.Passwd != password {
			t.Errorf("got the password %q, want %q", conf.Passwd, password)
		}
	}
}

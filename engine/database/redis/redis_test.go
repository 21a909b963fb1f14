package redis

import (
	"encoding/base64"
	"maps"
	"testing"

	client "github.com/gomodule/redigo/redis"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/database"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/databasetest"
	"github.com/tokengrove/grove/test/testservices"
)

func values(host string, port int) engine.Values {
	return engine.Values{"host": host, "port": int64(port)}
}

// session implements databasetest.Session.
type session struct{ client.Conn }

func (s session) do(cmd string, args ...any) error {
	_, err := s.Do(cmd, args...)
	return err
}

func (s session) Read() error  { return s.do("GET", "k") }
func (s session) Write() error { return s.do("SET", "k", "v") }

func login(t *testing.T, at *testservices.Database, name, password string) (session, error) {
	t.Helper()
	c, err := client.DialContext(t.Context(), "tcp", at.Addr(), client.DialUsername(name), client.DialPassword(password))
	if err == nil {
		t.Cleanup(func() { c.Close() })
	}
	return session{c}, err
}

func TestRedis(t *testing.T) {
	t.Parallel()
	at := testservices.NewRedis(t, false)
	k := &databasetest.Kind{
		Plugin: New(), At: at, Values: values,
		Login: func(t *testing.T, name, password string) (databasetest.Session, error) {
			return login(t, at, name, password)
		},
	}
	db := k.Open(t, at.Host, at.Port, at.Password)
	t.Run("rules", func(t *testing.T) { testRules(t, at, db) })
	k.Test(t)
}

// testRules checks that a user gets exactly the role's rules, and that invalid rules create no
// user.
func testRules(t *testing.T, at *testservices.Database, db database.Database) {
	ctx, u := t.Context(), databasetest.User("eve")
	for _, c := range []struct {
		statements []string
		text       string
	}{
		{[]string{`["+@read"`}, "want a JSON array of ACL rules"},
		{[]string{`["~*", 1]`}, "want a JSON array of ACL rules"},
		{[]string{`["~*", "+@nothing"]`}, "'+@nothing'"},
	} {
		databasetest.Refused(t, db.Create(ctx, u, c.statements), fsm.Invalid, c.text, u.Password)
		if _, err := login(t, at, u.Name, u.Password); err == nil {
			t.Errorf("%v made a user", c.statements)
		}
	}
	if err := db.Create(ctx, u, []string{`["~app:*"]`, base64.StdEncoding.EncodeToString([]byte(`["+get"]`)), "", "+set"}); err != nil {
		t.Fatal(err)
	}
	s, err := login(t, at, u.Name, u.Password)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.do("SET", "app:k", "v"); err != nil {
		t.Error(err)
	}
	if s.Read() == nil || s.do("DEL", "app:k") == nil {
		t.Error("the user may do more than the rules say")
	}
	if err := db.Drop(ctx, u.Name, nil); err != nil {
		t.Error(err)
	}
}

func TestTLS(t *testing.T) {
	t.Parallel()
	at := testservices.NewRedis(t, true)
	for name, c := range map[string]struct {
		values engine.Values
		fails  string
	}{
		"trusted":     {engine.Values{"tls": true, "ca_cert": at.CA}, ""},
		"unverified":  {engine.Values{"tls": true, "insecure_tls": true}, ""},
		"not trusted": {engine.Values{"tls": true}, "certificate that is not trusted"},
		"no TLS":      {engine.Values{}, "closed the connection"},
	} {
		maps.Copy(c.values, values(at.Host, at.Port))
		db, err := New().Open(&database.Connection{Username: at.Username, Password: at.Password, Values: c.values})
		if err != nil {
			t.Fatal(err)
		}
		err = db.Create(t.Context(), databasetest.User("u"), nil)
		if c.fails != "" {
			databasetest.Refused(t, err, fsm.Unavailable, c.fails, at.Password)
		} else if err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestConfiguration(t *testing.T) {
	for text, c := range map[string]database.Connection{
		"host is \"\"":               {Username: "u", Password: "p"},
		"host is \"redis://h\"":      {Username: "u", Password: "p", Values: engine.Values{"host": "redis://h"}},
		"port is 65536":              {Username: "u", Password: "p", Values: values("h", 65536)},
		"username and password":      {Username: "u", Values: values("h", 1)},
		"ca_cert has no certificate": {Username: "u", Password: "p", Values: engine.Values{"host": "h", "tls": true, "ca_cert": "x"}},
	} {
		_, err := New().Open(&c)
		databasetest.Refused(t, err, fsm.Invalid, text)
	}
}

func TestDropReusesItsConnectionAndSurvivesItsEnd(t *testing.T) {
	t.Parallel()
	at := testservices.NewRedis(t, false)
	db := (&databasetest.Kind{Plugin: New(), At: at, Values: values}).Open(t, at.Host, at.Port, at.Password)
	db.(*server).recent.IdleTimeout = 0 // a slow machine must not end the connection
	admin, err := login(t, at, at.Username, at.Password)
	if err != nil {
		t.Fatal(err)
	}
	for round := range 2 {
		for range 3 {
			if err := db.Drop(t.Context(), "nobody", nil); err != nil {
				t.Fatalf("round %d: %v", round, err)
			}
		}
		if got := db.(*server).recent.IdleCount(); got != 1 {
			t.Errorf("round %d: got %d idle connections, want 1", round, got)
		}
		if err := admin.do("CLIENT", "KILL", "TYPE", "normal"); err != nil {
			t.Fatal(err)
		}
	}
}

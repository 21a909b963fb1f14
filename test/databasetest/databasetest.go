package databasetest

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/database"
	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/testservices"
)

// Kind describes the database plugin under test.
type Kind struct {
	Plugin database.Plugin
	At     *testservices.Database // a running server
	// Values returns the connection settings for an address.
	Values func(host string, port int) engine.Values
	// Create holds the statements that create a read-only user.
	Create []string
	// SQL is set if statements are SQL.
	SQL bool
	// Login opens a session as a user.
	Login func(t *testing.T, name, password string) (Session, error)
}

// Session is a user's open connection. Its methods fail if the user lacks the privilege or the
// session was terminated.
type Session interface {
	Read() error
	Write() error
}

// Open connects to a server as its administrator.
func (k *Kind) Open(t *testing.T, host string, port int, password string) database.Database {
	t.Helper()
	db, err := k.Plugin.Open(&database.Connection{
		Username: k.At.Username, Password: password, Values: k.Values(host, port),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := db.Close(); err != nil {
			t.Errorf("closing: %v", err)
		}
	})
	return db
}

// User returns a user that expires in an hour.
func User(name string) database.User {
	return database.User{Name: name, Password: "pw-of-" + name, Expires: time.Now().Add(time.Hour)}
}

// Refused checks that err has the given code, contains text and contains none of the passwords.
func Refused(t *testing.T, err error, code fsm.Code, text string, passwords ...string) {
	t.Helper()
	var e *fsm.Error
	if !errors.As(err, &e) || e.Code != code || !strings.Contains(e.Message, text) {
		t.Errorf("got %v, want code %v with %q", err, code, text)
		return
	}
	for _, p := range passwords {
		if strings.Contains(e.Message, p) {
			t.Errorf("%q contains the password %q", e.Message, p)
		}
	}
}

// Test runs the whole suite and then stops the server.
func (k *Kind) Test(t *testing.T) {
	db := k.Open(t, k.At.Host, k.At.Port, k.At.Password)
	t.Run("lifecycle", func(t *testing.T) { k.testLifecycle(t, db) })
	t.Run("blank statements", func(t *testing.T) { k.testBlankStatements(t, db) })
	if k.SQL {
		t.Run("forms of statements", func(t *testing.T) { k.testStatementForms(t, db) })
	}
	t.Run("connection counts", k.testConnectionCounts)
	t.Run("unknown user", func(t *testing.T) { k.testUnknownUser(t, db) })
	t.Run("own password", func(t *testing.T) { k.testOwnPassword(t, db) })
	t.Run("many at once", func(t *testing.T) { k.testConcurrent(t, db) })
	t.Run("silent server", k.testSilentServer)
	t.Run("no server", k.testNoServer)
	k.At.Stop()
	for range 2 {
		Refused(t, db.Drop(t.Context(), "u", nil), fsm.Unavailable, "the database ", k.At.Password)
	}
}

// testLifecycle creates, renews, updates and drops a user.
func (k *Kind) testLifecycle(t *testing.T, db database.Database) {
	ctx, u := t.Context(), User("bob")
	if err := db.Create(ctx, u, k.Create); err != nil {
		t.Fatal(err)
	}
	s, err := k.Login(t, u.Name, u.Password)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Read(); err != nil {
		t.Errorf("reading as the user: %v", err)
	}
	if s.Write() == nil {
		t.Error("the user can write without a grant")
	}
	if err := db.Renew(ctx, u.Name, u.Expires.Add(time.Hour), nil); err != nil {
		t.Error(err)
	}
	k.testSetPassword(t, db, u, s)
	u.Password = changedPassword
	k.testDrop(t, db, u, s)
}

const changedPassword = "another-pw"

// testSetPassword checks that a new password replaces the old one and does not end the session s.
func (k *Kind) testSetPassword(t *testing.T, db database.Database, u database.User, s Session) {
	if err := db.SetPassword(t.Context(), u.Name, changedPassword, nil); err != nil {
		t.Error(err)
	}
	if _, err := k.Login(t, u.Name, u.Password); err == nil {
		t.Error("the old password still works")
	}
	if _, err := k.Login(t, u.Name, changedPassword); err != nil {
		t.Errorf("logging in with the new password: %v", err)
	}
	if err := s.Read(); err != nil {
		t.Errorf("reading in the first session: %v", err)
	}
}

// testDrop checks that Drop is idempotent, ends the session s and prevents further logins.
func (k *Kind) testDrop(t *testing.T, db database.Database, u database.User, s Session) {
	for range 2 {
		if err := db.Drop(t.Context(), u.Name, nil); err != nil {
			t.Errorf("dropping: %v", err)
		}
	}
	if s.Read() == nil {
		t.Error("the session survived Drop")
	}
	if _, err := k.Login(t, u.Name, u.Password); err == nil {
		t.Error("the user can log in after Drop")
	}
}

// testOwnPassword changes the password of the engine's account and changes it back.
func (k *Kind) testOwnPassword(t *testing.T, db database.Database) {
	const other = "the-other-pw"
	if err := db.SetPassword(t.Context(), k.At.Username, other, nil); err != nil {
		t.Fatal(err)
	}
	old := k.Open(t, k.At.Host, k.At.Port, k.At.Password)
	// The engine relies on this error code to find the valid password after an interrupted
	// rotation.
	Refused(t, old.Ping(t.Context()), fsm.Invalid, "refuses", k.At.Password, other)
	next := k.Open(t, k.At.Host, k.At.Port, other)
	if err := next.Ping(t.Context()); err != nil {
		t.Error(err)
	}
	if err := next.SetPassword(t.Context(), k.At.Username, k.At.Password, nil); err != nil {
		t.Fatal(err)
	}
}

// testConcurrent creates and drops more users at once than there are connections.
func (k *Kind) testConcurrent(t *testing.T, db database.Database) {
	var all sync.WaitGroup
	for i := range 16 {
		all.Go(func() {
			u := User(fmt.Sprintf("u%d", i))
			if err := db.Create(t.Context(), u, k.Create); err != nil {
				t.Error(err)
			}
			if _, err := k.Login(t, u.Name, u.Password); err != nil {
				t.Error(err)
			}
			if err := DropWhenFree(t.Context(), db, u.Name); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
}

// DropWhenFree repeats a Drop whose clean-up gives way to others, as it does on a busy machine.
func DropWhenFree(ctx context.Context, db database.Database, name string) error {
	for end := time.Now().Add(time.Minute); ; {
		err := db.Drop(ctx, name, nil)
		text := fmt.Sprint(err)
		gaveWay := strings.Contains(text, "lock timeout") || strings.Contains(text, "waits for slow ones")
		if !gaveWay || time.Now().After(end) {
			return err
		}
	}
}

// testSilentServer checks that calls honor their context if the server accepts connections but
// never responds.
func (k *Kind) testSilentServer(t *testing.T) {
	host, port := testservices.Silent(t)
	db := k.Open(t, host, port, k.At.Password)
	for name, call := range map[string]func(context.Context) error{
		"ping":     db.Ping,
		"create":   func(ctx context.Context) error { return db.Create(ctx, User("u"), k.Create) },
		"drop":     func(ctx context.Context) error { return db.Drop(ctx, "u", nil) },
		"password": func(ctx context.Context) error { return db.SetPassword(ctx, "u", "pw-of-u", nil) },
	} {
		// A busy machine may delay one try. A call that ignores its context is late every time.
		for try := 1; ; try++ {
			ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
			from := time.Now()
			Refused(t, call(ctx), fsm.Unavailable, "did not answer in time", k.At.Password, "pw-of-u")
			took := time.Since(from)
			cancel()
			if took < 5*time.Second {
				break
			}
			if try == 3 {
				t.Errorf("%s took %s, three times", name, took)
				break
			}
		}
	}
}

// testUnknownUser checks that only Drop accepts a user that does not exist.
func (k *Kind) testUnknownUser(t *testing.T, db database.Database) {
	if err := db.Drop(t.Context(), "nobody", nil); err != nil {
		t.Errorf("dropping an unknown user: %v", err)
	}
	Refused(t, db.SetPassword(t.Context(), "nobody", "pw-of-nobody", nil), fsm.Invalid, "no user", "pw-of-nobody")
	if _, err := k.Login(t, "nobody", "pw-of-nobody"); err == nil {
		t.Error("SetPassword created a user")
	}
}

// testNoServer checks the error for a port that refuses connections.
func (k *Kind) testNoServer(t *testing.T) {
	at := netip.MustParseAddrPort(enginetest.ClosedPort(t))
	down := k.Open(t, at.Addr().String(), int(at.Port()), k.At.Password)
	Refused(t, down.Create(t.Context(), User("u"), k.Create), fsm.Unavailable, "refuses connections", k.At.Password)
}

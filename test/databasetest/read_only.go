package databasetest

import (
	"errors"
	"io"
	"net"
	"sync"
	"testing"

	"github.com/tokengrove/grove/engine/database"
	"github.com/tokengrove/grove/test/poll"
	"github.com/tokengrove/grove/test/testservices"
)

// TestReplica checks a plugin against a pair whose primary is k.At. logIn opens a session at either server.
func (k *Kind) TestReplica(t *testing.T, pair *Pair, logIn func(*testservices.Database, database.User) (Session, error)) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx, old, young := t.Context(), User("old"), User("young")
	primary := k.Open(t, pair.Primary.Host, pair.Primary.Port, k.At.Password)
	replica := k.Open(t, pair.Replica.Host, pair.Replica.Port, k.At.Password)
	must(primary.Create(ctx, old, k.Create))
	must(pair.CatchUp())
	pair.Lag()
	must(primary.Create(ctx, young, k.Create))

	for call, err := range map[string]error{
		"Ping":                     replica.Ping(ctx),
		"Create":                   replica.Create(ctx, User("other"), k.Create),
		"SetPassword":              replica.SetPassword(ctx, old.Name, changedPassword, nil),
		"Drop":                     replica.Drop(ctx, old.Name, nil),
		"Drop of a user that lags": replica.Drop(ctx, young.Name, nil),
		"Drop with own statements": replica.Drop(ctx, young.Name, []string{"DROP USER IF EXISTS {{name}}"}),
	} {
		if !errors.Is(err, database.ErrReadOnly) {
			t.Errorf("%s at the replica: got %v, want ErrReadOnly", call, err)
		}
	}

	host, port := balance(t, pair.Replica, pair.Replica, pair.Primary)
	must(k.Open(t, host, port, k.At.Password).Drop(ctx, young.Name, nil))
	if _, err := logIn(pair.Primary, young); err == nil {
		t.Error("a user logs in at the primary after a drop through a balancer")
	}

	session, err := logIn(pair.Replica, old)
	must(err)
	must(primary.Drop(ctx, old.Name, nil))
	if ended, err := replica.(database.Replicated).EndAtReplica(ctx, old.Name); ended || err != nil {
		t.Errorf("got %v and %v at a replica that has the user, want false and no error", ended, err)
	}
	poll.Until(t, "the session at the replica ends", func() bool { return session.Read() != nil })
	must(pair.CatchUp())
	if ended, err := replica.(database.Replicated).EndAtReplica(ctx, old.Name); !ended {
		t.Errorf("got false and %v at a replica that lacks the user, want true", err)
	}
}

// balance passes each connection to the next of some servers, until the end of the test.
func balance(t *testing.T, servers ...*testservices.Database) (host string, port int) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var copies sync.WaitGroup
	t.Cleanup(func() { l.Close(); copies.Wait() })
	copies.Go(func() {
		for n := 0; ; n++ {
			client, err := l.Accept()
			if err != nil {
				return
			}
			server, err := net.Dial("tcp", servers[n%len(servers)].Addr())
			if err != nil {
				client.Close()
				continue
			}
			copies.Go(func() { io.Copy(server, client); server.Close() })
			copies.Go(func() { io.Copy(client, server); client.Close() })
		}
	})
	at := l.Addr().(*net.TCPAddr)
	return at.IP.String(), at.Port
}

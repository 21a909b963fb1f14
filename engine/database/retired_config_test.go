package database

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// wantDropped revokes a lease and checks that its user is removed from the given server.
func (w *testMount) wantDropped(from *server, name string, l *engine.Lease) {
	w.Helper()
	if from.passwords[name] == "" {
		w.Errorf("user %q is not there before the lease is revoked", name)
	}
	if err := w.d.Revoke(w.Context(), w.Request(engine.Write, "", engine.Values{}), l); err != nil || from.passwords[name] != "" {
		w.Errorf("revoking the lease of %q: %v, password %q", name, err, from.passwords[name])
	}
}

// Users are dropped even after their connection was deleted, or deleted and recreated.
func TestDeletedConnection(t *testing.T) {
	w := newTestMount(t)
	first, one := w.issue()
	second, two := w.issue()
	w.Must(engine.Delete, "roles/r", nil)
	w.Must(engine.Delete, "config/main", nil)
	w.Refused(fsm.NotFound, "", engine.Read, "config/main", nil)
	w.wantDropped(w.server, first, one)
	w.passwords["root"] = "changed"
	w.Write("config/main", engine.Values{"plugin_name": "fake", "username": "root", "password": "changed"})
	w.wantDropped(w.server, second, two)
	if n := w.Keys(retiredPrefix); n != 0 {
		t.Errorf("%d retired connections are kept, want none after it was recreated", n)
	}
}

func TestUsersAreDroppedWithThePasswordFromBeforeARestore(t *testing.T) {
	w := newTestMount(t)
	restored := w.Store
	w.passwords["root"] = "changed"
	w.Write("config/main", engine.Values{"password": "changed"})
	user, lease := w.issue()
	w.restoreOver(restored)
	w.wantDropped(w.server, user, lease)
}

func TestUsersAreDroppedOnTheServerOfAConnectionThatReusesAName(t *testing.T) {
	w := newTestMount(t)
	restored, other := w.Store, &server{passwords: map[string]string{"root": "second"}, ends: map[string]time.Time{}}
	w.d.plugins["other"] = other
	w.Store = w.Store.Delete(configPrefix + "main") // as if it was deleted and pruned
	w.Write("config/main", engine.Values{
		"plugin_name": "other", "username": "root", "password": "second", "allowed_roles": []string{"*"},
	})
	user, lease := w.issue()
	w.restoreOver(restored)
	w.wantDropped(other, user, lease)
}

// restoreOver restores an earlier storage, and keeps the present connection as a restore does.
func (w *testMount) restoreOver(earlier storage.Store) {
	e := w.Store.Find(configPrefix + "main")
	e.Value = fmt.Appendf(nil, `{"until":%d,%s`, w.Now, e.Value[1:])
	w.Store = earlier.Put(retiredKey("main", 0)+"-7", e)
}

// Users are dropped on their original server after the connection points to another one.
func TestMovedConnection(t *testing.T) {
	w := newTestMount(t)
	other := &server{passwords: map[string]string{"root": "second"}, ends: map[string]time.Time{}}
	w.d.plugins["other"] = other
	first, one := w.issue()
	second, two := w.issue()
	w.Write("config/main", engine.Values{"plugin_name": "other", "password": "second"})
	third, three := w.issue()
	w.wantDropped(w.server, first, one)
	w.wantDropped(other, third, three)

	w.down = true
	other.passwords[second] = "copied"
	w.Fails(fsm.Unavailable, "down", w.d.Revoke(t.Context(), w.Request(engine.Write, "", engine.Values{}), two))
	if other.passwords[second] != "" {
		t.Error("a user who moved with the server is not dropped while the old address does not answer")
	}
	w.down = false
	w.wantDropped(w.server, second, two)
}

// The old server answers pings, but its drops hang, like those of a primary that has lost its synchronous standby.
func TestHangingAddressDelaysNoUserAtAnother(t *testing.T) {
	w := newTestMount(t)
	synctest.Test(t, func(t *testing.T) {
		moved := &server{passwords: map[string]string{"root": "first"}}
		w.d.plugins["other"] = moved
		var leases []*engine.Lease
		for range 100 {
			name, l := w.issue()
			moved.passwords[name] = "copied"
			leases = append(leases, l)
		}
		w.Write("config/main", engine.Values{"plugin_name": "other", "password": "first"})
		w.dropTime = time.Hour

		started := min(len(leases), w.d.Connections(w.Request(engine.Write, "", engine.Values{}), leases[0]))
		results := make(chan error, started)
		for _, l := range leases[:started] {
			rq := w.Request(engine.Write, "", engine.Values{})
			go func() { results <- w.d.Revoke(t.Context(), rq, l) }()
		}
		synctest.Wait()
		if left := len(moved.passwords) - 1; left != 0 || len(results) != 0 {
			t.Errorf("the new server has %d users left, and %d revocations have ended, want none", left, len(results))
		}
		for range started {
			if err := <-results; err != nil {
				t.Errorf("once the old server answers: got %v, want success", err)
			}
		}
	})
}

func TestOnlyAMoveChangesTheAddressesOfALease(t *testing.T) {
	w := newTestMount(t)
	_, l := w.issue()
	addresses := func() string { return w.d.Addresses(w.Request(engine.Write, "", engine.Values{}), l) }
	before := addresses()
	w.Write("rotate-root/main", nil)
	if got := addresses(); got != before {
		t.Errorf("after a new password: got %q, want %q", got, before)
	}
	w.moveTo("db://successor/x")
	if got := addresses(); got == before {
		t.Errorf("after a move: got %q, want other addresses", got)
	}
}

// A retired connection to the same server logs in with the account's current password.
func TestOtherDatabaseOfServer(t *testing.T) {
	w := newTestMount(t)
	w.Write("config/main", engine.Values{"connection_url": "db://{{username}}:{{password}}@host/one"})
	w.Now = w.Now.Add(time.Second)
	name, l := w.issue()
	l.Issued = w.Now // after the first address, whose password is out of date below
	w.Write("config/main", engine.Values{"connection_url": "db://{{username}}:{{password}}@host/two"})
	w.Write("rotate-root/main", nil)
	w.wantDropped(w.server, name, l)
	w.Write("config/main", engine.Values{"connection_url": "db://{{username}}:{{password}}@host/two?tls=true"})
	if n := w.Keys(retiredPrefix + "main/"); n != 2 {
		t.Errorf("%d retired connections, want 2: options do not start a new generation", n)
	}
}

// A retired connection is deleted after its last lease has ended.
func TestRetiredConnectionsArePruned(t *testing.T) {
	w := newTestMount(t)
	w.Must(engine.Delete, "config/main", nil)
	for i, step := range []struct {
		after     time.Duration
		hasLeases bool
		want      int
	}{{0, true, 1}, {retireGrace, true, 1}, {pruneInterval - time.Second, false, 1}, {time.Second, false, 0}} {
		w.Now = w.Now.Add(step.after)
		rq := w.Request(engine.Write, "", engine.Values{})
		rq.HasLeasesBefore = func(token.Instant) bool { return step.hasLeases }
		if _, err := w.Serve(t.Context(), rq, w.d.Due); err != nil || w.Keys(retiredPrefix) != step.want {
			t.Errorf("step %d: %d retired connections, %v, want %d", i, w.Keys(retiredPrefix), err, step.want)
		}
	}
}

// Revocations would otherwise wait for an earlier address that has the outdated certificates.
func TestTLSKeywordsAreNoPartOfTheAddress(t *testing.T) {
	w := newTestMount(t)
	w.Write("config/main", engine.Values{"connection_url": "sslmode=require host=db sslrootcert=/old.crt dbname=a"})
	w.Warns("config/main", engine.Values{"connection_url": "host=db sslrootcert='/the new.crt' dbname=a sslmode=verify-ca"})
	w.Warns("config/main", engine.Values{"connection_url": "host=db sslrootcert=/new.crt dbname=b"}, "old address")
}

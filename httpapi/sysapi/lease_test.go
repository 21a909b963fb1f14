package sysapi_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestLeaseIsIssuedLookedUpRenewedAndRevoked(t *testing.T) {
	s, b := apitest.NewLeaseServer(t)
	id := s.Token(nil)
	a := s.Get(rootID, "bank/creds/amy").Want(200).Is("data", obj{"password": "hidden-amy"}).Is("lease_duration", 3600).Is("renewable", true).Is("mount_type", "bank").Is("auth", nil)
	leaseID := a.Text("lease_id")
	if !strings.HasPrefix(leaseID, "bank/creds/amy/") || a.Header.Get("X-Vault-Index") == "" {
		t.Errorf("lease %q, index %q", leaseID, a.Header.Get("X-Vault-Index"))
	}
	if got := strings.Join(b.Made, ", "); got != "amy until 09:00:00" {
		t.Errorf("made %q", got)
	}
	s.Put(rootID, "sys/leases/lookup", obj{"lease_id": leaseID}).Want(200).Is("data", obj{
		"id": leaseID, "issue_time": "2027-01-15T08:00:00Z", "expire_time": "2027-01-15T09:00:00Z", "last_renewal": nil, "renewable": true, "ttl": 3600,
	})
	s.List(rootID, "sys/leases/lookup/bank/creds").Want(200).Is("data.keys", arr{"amy/"})
	s.Get(rootID, "sys/leases/count").Want(200).Is("data.lease_count", 1).Is("data.counts", obj{"bank/": 1})

	until := ""
	b.OnRenew = func(l *engine.Lease) (*engine.Renewal, error) {
		var known map[string]string
		if err := l.Load(&known); err != nil || known["user"] != "amy" || l.Path != "creds/amy" || l.Increment != 90*time.Minute {
			t.Errorf("renewed is %+v, %v, %v", l, known, err)
		}
		return &engine.Renewal{Make: func(_ context.Context, at time.Time) error { until = at.UTC().Format(time.TimeOnly); return nil }}, nil
	}
	s.Clock = s.Clock.Add(time.Minute)
	s.Put(id, "sys/leases/renew", obj{"lease_id": leaseID, "increment": "90m"}).Want(200).Is("lease_id", leaseID).Is("lease_duration", 5400).Is("renewable", true).Is("data", nil).Warns()
	if until != "09:31:00" {
		t.Errorf("outside it ends at %s, want 09:31:00", until)
	}
	s.Clock = s.Clock.Add(time.Hour)
	s.Put(rootID, "sys/leases/renew/"+leaseID, obj{"increment": "90m"}).Want(200).Is("lease_duration", 59*60).Warns(`TTL of "1h30m0s" exceeded the effective max_ttl of "59m0s"; TTL value is capped accordingly`)
	s.Put(rootID, "sys/leases/lookup", obj{"lease_id": leaseID}).Is("data.last_renewal", "2027-01-15T09:01:00Z").Is("data.ttl", 59*60)
	b.OnRenew = func(*engine.Lease) (*engine.Renewal, error) { return nil, engine.Invalid("the role is gone") }
	s.Put(rootID, "sys/leases/renew", obj{"lease_id": leaseID}).Refused(400, "the role is gone")

	s.Put(rootID, "sys/leases/revoke", obj{"lease_id": leaseID}).Want(204)
	s.Put(rootID, "sys/leases/lookup", obj{"lease_id": leaseID}).Refused(400, "invalid lease")
	s.Put(rootID, "sys/leases/renew", obj{"lease_id": leaseID}).Refused(400, "lease not found")
	s.List(rootID, "sys/leases/lookup/bank/").Refused(404, "")
	s.Put(rootID, "sys/leases/revoke", obj{"lease_id": leaseID}).Want(204)
	if got := s.RevocationQueue(); len(got) != 1 || got[0] != leaseID {
		t.Errorf("the queue is %q", got)
	}
	fixed := s.Post(rootID, "bank/creds/bob", obj{"ttl": "3h", "fixed": true}).Want(200).Is("lease_duration", 7200).Is("renewable", false).
		Warns(`TTL of "3h0m0s" exceeded the effective max_ttl of "2h0m0s"; TTL value is capped accordingly`).Text("lease_id")
	s.Put(rootID, "sys/leases/renew", obj{"lease_id": fixed}).Refused(400, "lease is not renewable")
	s.Get(rootID, "bank/creds/none").Refused(404, "")
	s.WantNotInLog("hidden-")
}

// TestLeaseIntentPrecedesMake: the data needed to revoke a resource is in the log before the
// resource is created.
func TestLeaseIntentPrecedesMake(t *testing.T) {
	s, b := apitest.NewLeaseServer(t)
	b.DuringMake = func() error {
		begun, ok := s.Store.Log[len(s.Store.Log)-1].(*fsm.BeginLease)
		if !ok || len(begun.Draft.Data) == 0 || s.RevocationQueue() != nil {
			t.Errorf("before Make the log ends with %+v, the queue is %q", s.Store.Log[len(s.Store.Log)-1], s.RevocationQueue())
		}
		return nil
	}
	s.Get(rootID, "bank/creds/amy").Want(200)
}

// TestFailedLeaseIsRevoked: any failure after the intent leads to a revocation.
func TestFailedLeaseIsRevoked(t *testing.T) {
	for name, c := range map[string]struct {
		during func(s *apitest.Server, id string) error
		status int
		text   string
	}{
		"it fails":  {func(*apitest.Server, string) error { return engine.Invalid("the database says no") }, 400, "the database says no"},
		"too late":  {func(*apitest.Server, string) error { return fmt.Errorf("creating: %w", context.DeadlineExceeded) }, 503, "did not answer in time"},
		"internal":  {func(*apitest.Server, string) error { return errors.New("odd") }, 500, "internal error"},
		"it panics": {func(*apitest.Server, string) error { panic("odd") }, 500, "internal error"},
		"the token dies": {func(s *apitest.Server, id string) error {
			s.Post(rootID, "auth/token/revoke", obj{"token": id}).Want(204)
			if s.RevocationQueue() != nil {
				s.Errorf("an open intent is in the queue")
			}
			return nil
		}, 403, "permission denied"},
		"its parent dies": {func(s *apitest.Server, id string) error {
			s.Put(rootID, "sys/leases/revoke-prefix/auth/token/create", nil).Want(204)
			return nil
		}, 403, "permission denied"},
		"the mount is disabled": {func(s *apitest.Server, _ string) error { s.Delete(rootID, "sys/mounts/bank").Want(204); return nil }, 400, "revoked meanwhile"},
		"the prefix is revoked": {func(s *apitest.Server, _ string) error {
			s.Put(rootID, "sys/leases/revoke-prefix/bank/creds", nil).Want(204)
			return nil
		}, 400, "revoked meanwhile"},
		"no answer to the commit": {func(s *apitest.Server, _ string) error {
			s.Store.FailNext(fsm.Errorf(fsm.OutcomeUnknown, "no answer in time"))
			return nil
		}, 500, "no answer in time"},
	} {
		t.Run(name, func(t *testing.T) {
			s, b := apitest.NewLeaseServer(t)
			id := s.TokenWithPolicy(`path "bank/*" { capabilities = ["read"] }`)
			b.DuringMake = func() error { return c.during(s, id) }
			s.Get(id, "bank/creds/amy").Refused(c.status, c.text)
			if len(b.Made) != 1 {
				t.Errorf("made %q, want one thing", b.Made)
			}
			if name == "it panics" {
				// the intent could not be abandoned, so it expires
				s.Clock = s.Clock.Add(lease.IntentLife)
				s.Post(rootID, "auth/token/create", nil).Want(200)
			}
			if got := s.RevocationQueue(); len(got) != 1 || !strings.HasPrefix(got[0], "bank/creds/amy/") {
				t.Errorf("the queue is %q, want what was made", got)
			}
			s.List(rootID, "sys/leases/lookup/bank/creds/").Refused(404, "")
		})
	}
}

// TestStaleLeaseIntentIsRetried: the engine's reads are validated with the intent, and not again at
// the commit.
func TestStaleLeaseIntentIsRetried(t *testing.T) {
	s, b := apitest.NewLeaseServer(t)
	s.Store.BeforePropose = func() { s.Post(rootID, "bank/key", nil).Want(200) }
	s.Get(rootID, "bank/creds/amy").Want(200)
	if len(b.Made) != 1 {
		t.Errorf("made %q though the first intent was stale", b.Made)
	}
	b.DuringMake = func() error {
		s.Put(rootID, "sys/policies/acl/x", obj{"policy": `path "x" { capabilities = ["read"] }`}).Want(204)
		s.Post(rootID, "bank/key", nil).Want(200)
		return nil
	}
	s.Get(rootID, "bank/creds/bob").Want(200)
	if len(b.Made) != 2 || s.RevocationQueue() != nil {
		t.Errorf("made %q, queue %q", b.Made, s.RevocationQueue())
	}
}

func TestLimitedTokenAndLeases(t *testing.T) {
	s, b := apitest.NewLeaseServer(t)
	const rules = `path "bank/*" { capabilities = ["read"] }`
	id := s.TokenWithPolicy(rules, obj{"num_uses": 3})
	a := s.Get(id, "bank/creds/amy").Want(200)
	s.WantUses(id, 2)
	s.Get(id, "bank/creds/none").Refused(404, "")
	s.WantUses(id, 1)
	b.Made = nil
	s.Get(id, "bank/creds/bob").Refused(400, "token had one use left")
	if n := s.UsesLeft(id); n != -1 || b.Made != nil {
		t.Errorf("%d uses left after the last, made %q", n, b.Made)
	}
	s.Put(rootID, "sys/leases/lookup", obj{"lease_id": a.Text("lease_id")}).Refused(400, "invalid lease")
	id = s.TokenWithPolicy(rules, obj{"num_uses": 3})
	b.DuringMake = func() error { return engine.Invalid("no") }
	s.Get(id, "bank/creds/amy").Refused(400, "no")
	if n := s.UsesLeft(id); n != 2 || len(b.Made) != 1 {
		t.Errorf("%d uses left after a failure outside, made %q", n, b.Made)
	}
}

// TestLeaseUnderAKey: a retry creates no second resource and gets the same response.
func TestLeaseUnderAKey(t *testing.T) {
	s, b := apitest.NewLeaseServer(t)
	id := s.TokenWithPolicy(`path "bank/*" { capabilities = ["read"] }`, obj{"num_uses": 5})
	s.CallTwice("GET", id, "bank/creds/amy", nil, "k").Want(200)
	if len(b.Made) != 1 {
		t.Errorf("made %q, want one resource", b.Made)
	}
	s.WantUses(id, 4)
	b.DuringMake = func() error { return engine.Invalid("no") }
	s.Call("GET", id, "bank/creds/bob", nil, "Idempotency-Key", "l").Refused(400, "no")
	s.Call("GET", id, "bank/creds/bob", nil, "Idempotency-Key", "l").Refused(400, "no")
	if n := s.UsesLeft(id); n != 3 || len(b.Made) != 2 {
		t.Errorf("%d uses left, made %q", n, b.Made)
	}
}

func TestHandlerWithFollowUp(t *testing.T) {
	s, b := apitest.NewLeaseServer(t)
	id := s.TokenWithPolicy(`path "bank/*" { capabilities = ["read","update"] }`, obj{"num_uses": 9})
	s.Post(id, "bank/key", nil).Want(200).Is("data.key", "2")
	s.Get(rootID, "bank/key").Is("data", obj{"key": "2", "next": ""})
	s.WantUses(id, 8)
	b.Then = func(context.Context, *engine.Request) (*engine.Response, error) {
		return nil, engine.Invalid("outside says no")
	}
	s.Post(id, "bank/key", nil).Refused(400, "outside says no")
	s.Get(rootID, "bank/key").Is("data", obj{"key": "2", "next": "2"})
	s.WantUses(id, 7)
	b.Then = func(_ context.Context, rq *engine.Request) (*engine.Response, error) {
		rq.Storage.Find("next")
		rq.Storage.Put("key", []byte("3"))
		s.Store.BeforePropose = func() {
			b.Then = nil
			s.Post(rootID, "bank/key", nil).Want(200)
		}
		return nil, nil
	}
	s.Post(id, "bank/key", nil).Refused(503, "changed concurrently")
	s.Get(rootID, "bank/key").Is("data", obj{"key": "2", "next": ""})
	b.Then = nil
	s.CallTwice("POST", id, "bank/key", obj{}, "k").Want(200)
}

// TestRefusalWithWrites: the client gets an engine's refusal only if its writes are stored.
func TestRefusalWithWrites(t *testing.T) {
	s, b := apitest.NewLeaseServer(t)
	var failure error = fsm.Errorf(fsm.Unavailable, "no leader")
	b.Then = func(context.Context, *engine.Request) (*engine.Response, error) {
		return &engine.Response{Then: func(_ context.Context, rq *engine.Request) (*engine.Response, error) {
			rq.Storage.Delete("next")
			s.Store.ProposeError = func() error { return failure }
			return &engine.Response{Refusal: engine.Invalid("no such user")}, nil
		}}, nil
	}
	s.Post(rootID, "bank/key", nil).Refused(503, "no leader")
	s.Get(rootID, "bank/key").Is("data.next", "2")
	failure = nil
	s.Post(rootID, "bank/key", nil).Refused(400, "no such user")
	s.Get(rootID, "bank/key").Is("data.next", "")
}

// TestLeaseOnAReplicaThatLags: lag does not cause a refusal.
func TestLeaseOnAReplicaThatLags(t *testing.T) {
	s, _ := apitest.NewLeaseServer(t)
	s.Store.Lagging = true
	a := s.Get(rootID, "bank/creds/amy").Want(200)
	s.Put(rootID, "sys/leases/renew", obj{"lease_id": a.Text("lease_id")}).Want(200)
	s.Put(rootID, "sys/leases/revoke", obj{"lease_id": a.Text("lease_id")}).Want(204)
	s.Put(rootID, "sys/leases/renew", obj{"lease_id": a.Text("lease_id")}).Refused(400, "lease not found")
}

func TestIrrevocableListSaysThatItIsCut(t *testing.T) {
	s, _ := apitest.NewLeaseServer(t)
	ids := []string{s.Get(rootID, "bank/creds/a").Text("lease_id"), s.Get(rootID, "bank/creds/b").Text("lease_id")}
	s.Put(rootID, "sys/leases/revoke-prefix/bank/creds", nil).Want(204)
	for _, id := range ids {
		r, _ := rowOf(s, id)
		s.Apply(&fsm.FailRevocation{ID: id, Turn: r.Revocation.Turn, Attempts: r.Revocation.Attempts, Error: "down", Wait: time.Minute, Park: true})
	}
	s.Get(rootID, "sys/leases?limit=1").Is("data.lease_count", 1).
		Is("warnings", []string{"there are more than 1 irrevocable leases: list all with limit=none"})
	for _, limit := range []string{"2", "none"} {
		s.Get(rootID, "sys/leases?limit="+limit).Is("data.lease_count", 2).Is("warnings", nil)
	}
}

func TestRevocationsAreShownRetriedAndForced(t *testing.T) {
	s, _ := apitest.NewLeaseServer(t)
	one, two := s.Get(rootID, "bank/creds/a").Text("lease_id"), s.Get(rootID, "bank/creds/b").Text("lease_id")
	s.Put(rootID, "sys/leases/revoke-prefix/bank/creds", nil).Want(204)
	s.Get(rootID, "sys/grove/revocations").Want(200).Is("data.pending", 2).Is("data.retrying", 0).Is("data.parked", 0)
	fail := func(id string, park bool) {
		r, _ := rowOf(s, id)
		v := r.Revocation
		s.Apply(&fsm.FailRevocation{ID: id, Turn: v.Turn, Attempts: v.Attempts, Error: "down", Wait: time.Minute, Park: park})
	}
	fail(one, false)
	s.Get(rootID, "sys/grove/revocations/"+one).Want(200).Is("data", obj{
		"lease_id": one, "state": "retrying", "mount": "bank/", "mount_accessor": s.Get(rootID, "sys/mounts/bank").Text("data.accessor"), "type": "bank", "resource": "r",
		"attempts": 1, "last_error": "down", "forced": false, "since": "2027-01-15T08:00:00Z", "next_attempt": "2027-01-15T08:01:00Z",
	})
	fail(one, true)
	s.Get(rootID, "sys/leases/count?type=irrevocable").Want(200).Is("data.lease_count", 1).Is("data.counts", obj{"bank/": 1})
	s.Get(rootID, "sys/leases?type=irrevocable&limit=none").Want(200).Is("data.lease_count", 1)
	s.Get(rootID, "sys/leases?type=irrevocable&limit=0").Refused(400, "limit must be 'none' or a positive integer")
	s.Get(rootID, "sys/grove/revocations?state=parked").Want(200).Is("data.parked", 1).Is("data.pending", 1)
	s.Get(rootID, "sys/grove/revocations?state=odd").Refused(400, "pending, retrying, parked and held are allowed")
	page := s.Get(rootID, "sys/grove/revocations?limit=1").Want(200)
	if rest := s.Get(rootID, "sys/grove/revocations?after="+page.Text("data.next_after")).Want(200); len(rest.At("data.revocations").([]any)) != 1 {
		t.Errorf("the second page is %s", rest.Raw)
	}
	s.Post(rootID, "sys/grove/revocations/"+one+"/retry", nil).Want(204)
	s.Get(rootID, "sys/grove/revocations/"+one).Is("data.state", "pending").Is("data.next_attempt", "2027-01-15T08:00:00Z")
	s.Post(rootID, "sys/grove/revocations/"+one+"/force", nil).Want(204)
	fail(one, true)
	s.Get(rootID, "sys/grove/revocations/"+one).Refused(404, "")
	s.Post(rootID, "sys/grove/revocations/"+one+"/retry", nil).Refused(404, "no revocation")
	s.Put(rootID, "sys/leases/revoke-force/bank", nil).Want(204)
	fail(two, true)
	if got := s.RevocationQueue(); got != nil {
		t.Errorf("the queue is %q", got)
	}
	weak := s.TokenWithPolicy(`path "sys/*" { capabilities = ["read","update","list"] }`)
	for _, path := range []string{"sys/grove/revocations", "sys/leases"} {
		s.Get(weak, path).Refused(403, "permission denied")
	}
}

func rowOf(s *apitest.Server, id string) (r fsm.LeaseRevocation, ok bool) {
	s.Store.View(func(m *fsm.Machine) { r, ok = m.Leases().Revocation(id) })
	return r, ok
}

// TestSyncRevocation: sync=true waits until the external resource is revoked, or reports the
// failure.
func TestSyncRevocation(t *testing.T) {
	s, _ := apitest.NewLeaseServer(t)
	id := s.Get(rootID, "bank/creds/a").Text("lease_id")
	end := func(c func(r fsm.LeaseRevocation) fsm.Command) chan struct{} {
		done := make(chan struct{})
		go func() {
			defer close(done)
			for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(time.Millisecond) {
				if r, ok := rowOf(s, id); ok {
					s.Store.Propose(context.Background(), c(r))
					return
				}
			}
		}()
		return done
	}
	done := end(func(r fsm.LeaseRevocation) fsm.Command {
		return &fsm.FailRevocation{ID: id, Turn: r.Revocation.Turn, Error: "the database is down", Wait: time.Hour}
	})
	s.Put(rootID, "sys/leases/revoke", obj{"lease_id": id, "sync": true}).Refused(500, "will be retried: the database is down")
	<-done
	s.Put(rootID, "sys/leases/lookup", obj{"lease_id": id}).Refused(400, "invalid lease")
	id = s.Get(rootID, "bank/creds/b").Text("lease_id")
	done = end(func(r fsm.LeaseRevocation) fsm.Command { return &fsm.FinishRevocation{ID: id, Turn: r.Revocation.Turn} })
	s.Put(rootID, "sys/leases/revoke-prefix/bank/creds/b", obj{"sync": true}).Want(204)
	<-done
}

func TestSecretMounts(t *testing.T) {
	s, _ := apitest.NewLeaseServer(t)
	s.Get(rootID, "sys/mounts").Want(200).Is("data.bank/.type", "bank").Is("data.sys/.type", "system").Is("data.cubbyhole/.type", "cubbyhole")
	s.Get(rootID, "sys/mounts/bank").Want(200).Is("data.config.default_lease_ttl", 3600)
	s.Get(rootID, "sys/mounts/bank/tune").Want(200).Is("data.max_lease_ttl", 7200)
	s.Post(rootID, "sys/mounts/bank/tune", obj{"default_lease_ttl": "10m", "description": "d"}).Want(204)
	s.Get(rootID, "bank/creds/a").Want(200).Is("lease_duration", 600)
	s.Get(rootID, "sys/mounts/none").Refused(400, "No secret engine mount at none/")
	s.Get(rootID, "sys/auth/bank").Refused(400, "No auth engine at bank/")
	for path, text := range map[string]string{
		"sys/x": "belongs to the server", "cubbyhole/x": "belongs to the server", "auth/x": "login methods are enabled at sys/auth", "bank/x": "path is already in use at bank/",
	} {
		s.Post(rootID, "sys/mounts/"+path, obj{"type": "bank"}).Refused(400, text)
	}
	s.Post(rootID, "sys/mounts/x", obj{"type": "userpass"}).Refused(400, "plugin not found in the catalog: userpass")
	s.Post(rootID, "sys/auth/x", obj{"type": "bank"}).Refused(400, "plugin not found in the catalog: bank")
	s.Delete(rootID, "sys/mounts/cubbyhole").Refused(400, "cannot unmount")
	s.Delete(rootID, "sys/mounts/auth/token").Refused(400, "login methods are disabled at sys/auth")
	id := s.Get(rootID, "bank/creds/a").Text("lease_id")
	s.Post(rootID, "sys/remount", obj{"from": "bank", "to": "sys/bank"}).Refused(400, "belongs to the server")
	s.Post(rootID, "sys/remount", obj{"from": "bank", "to": "deep/bank"}).Want(200)
	s.Put(rootID, "sys/leases/lookup", obj{"lease_id": id}).Refused(400, "invalid lease")
	s.Get(rootID, "bank/creds/a").Refused(404, "no handler for route")
	id = s.Get(rootID, "deep/bank/creds/a").Text("lease_id")
	s.Delete(rootID, "sys/mounts/deep/bank").Want(204)
	s.Delete(rootID, "sys/mounts/deep/bank").Want(204)
	s.Put(rootID, "sys/leases/lookup", obj{"lease_id": id}).Refused(400, "invalid lease")
	if got := s.RevocationQueue(); len(got) != 3 {
		t.Errorf("the queue is %q, want three", got)
	}
}

// TestNoSealer: internal lease data is never stored unencrypted.
func TestNoSealer(t *testing.T) {
	s, b := apitest.NewLeaseServer(t, func(c *httpapi.Config) { c.Engines.Sealer = nil })
	s.Get(rootID, "bank/creds/a").Refused(503, "no key yet")
	if b.Made != nil {
		t.Errorf("made %q", b.Made)
	}
}

// Clients take a renewal below their increment for the end of the lease.
func TestSlowRenewalReportsTheWholeIncrement(t *testing.T) {
	s, b := apitest.NewLeaseServer(t)
	leaseID := s.Get(rootID, "bank/creds/amy").Want(200).Text("lease_id")
	b.OnRenew = func(*engine.Lease) (*engine.Renewal, error) {
		return &engine.Renewal{Make: func(context.Context, time.Time) error {
			s.Clock = s.Clock.Add(2500 * time.Millisecond)
			return nil
		}}, nil
	}
	body := obj{"lease_id": leaseID, "increment": 3600}
	s.Put(rootID, "sys/leases/renew", body).Want(200).Is("lease_duration", 3600).Warns()
	s.CallTwice("PUT", rootID, "sys/leases/renew", body, "key").Want(200).Is("lease_duration", 3600)
}

// Policies judge the path, so a lease in the body must not take its place.
func TestBodyDoesNotReplaceTheLeaseInThePath(t *testing.T) {
	s, _ := apitest.NewLeaseServer(t)
	own := s.Get(rootID, "bank/creds/red").Want(200).At("lease_id").(string)
	other := s.Get(rootID, "bank/creds/blue").Want(200).At("lease_id").(string)
	for _, route := range []string{"sys/leases/renew/", "sys/renew/", "sys/leases/revoke/", "sys/revoke/"} {
		s.Put(rootID, route+own, obj{"lease_id": other}).Want(400)
	}
	s.Put(rootID, "sys/leases/revoke/"+own, obj{"lease_id": other, "dry_run": true}).Want(400)
	s.Put(rootID, "sys/leases/revoke/"+own, obj{"lease_id": own}).Want(204)
	s.Put(rootID, "sys/leases/lookup", obj{"lease_id": other}).Want(200)
}

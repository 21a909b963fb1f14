package searchapi_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
)

// TestLockHoldsOnALaggingReplica: each request arrives before the node has applied the lock.
func TestLockHoldsOnALaggingReplica(t *testing.T) {
	t.Parallel()
	s := apitest.NewLockServer(t)
	s.Put(rootID, "sys/policies/acl/most", obj{"policy": apitest.EverythingButSudo}).Want(204)
	most := obj{"policies": arr{"most"}}
	limited := s.TeamToken(most, obj{"num_uses": 3})
	callers := []string{s.TeamToken(most), limited, s.TeamToken(most, obj{"type": "batch"})}
	s.Store.Lagging = true
	for _, id := range callers {
		for _, r := range []struct{ method, path, body string }{
			{"GET", "auth/token/lookup-self", ""},
			{"POST", "auth/token/create", `{}`},
			{"POST", "auth/token/create", `{"type":"batch"}`},
			{"POST", "auth/token/revoke-self", ""},
			{"POST", "auth/token/roles/r", `{}`},
			{"GET", "cubbyhole/x", ""},
			{"GET", "sys/audit", ""},
			{"GET", "sys/internal/ui/mounts", ""},
			{"GET", "no/such/path", ""},
		} {
			for _, headers := range [][]string{nil, {apitest.WrapHeader, "60"}} {
				s.LockTeam().Want(200)
				s.Call(r.method, id, r.path, r.body, headers...).Refused(403, apitest.TeamRefusal)
				s.Delete(rootID, apitest.TeamLockPath).Want(204)
			}
		}
	}
	for _, id := range callers {
		s.Get(id, "auth/token/lookup-self").Want(200)
	}
	s.WantUses(limited, 2)
}

func TestLockFromDryRunToExpiry(t *testing.T) {
	t.Parallel()
	s := apitest.NewLockServer(t)
	id, other := s.TeamToken(), s.TeamToken(obj{"meta": obj{"team": "b"}})
	s.LockTeam(obj{"dry_run": true}).Want(200).Is("data.tokens", 1).Is("data.dry_run", true)
	for range 2 {
		s.Call("POST", rootID, apitest.TeamLockPath+"?dry_run=true", obj{"filter": apitest.TeamFilter}, "Idempotency-Key", "k").Is("data.dry_run", true)
	}
	s.List(rootID, "sys/grove/locks").Want(404)

	s.LockTeam(obj{"descendants": false, "ttl": 60}).Want(200).Is("data.expire_time", s.Clock.Add(time.Minute)).Warns()
	end := s.Clock.Add(48 * time.Hour)
	s.LockTeam(obj{"until": end}).Want(200)
	later, batch := s.TeamToken(), s.TeamToken(obj{"type": "batch"})
	s.Get(rootID, apitest.TeamLockPath).Want(200).Is("data.tokens", 2).Is("data.expire_time", end)
	s.List(rootID, "sys/grove/locks").Is("data.keys", arr{"team"}).Is("data.key_info.team.filter", apitest.TeamFilter)
	s.Get(other, "auth/token/lookup-self").Want(200).Is("data.locks", nil)
	for _, id := range []string{id, later, batch} {
		s.Get(id, "auth/token/lookup-self").Refused(403, apitest.TeamRefusal)
		s.Post(rootID, "auth/token/lookup", obj{"token": id}).Is("data.locks", arr{"team"}).Warns(`token is locked by "team": incident 7`)
	}

	s.Clock = end
	s.Get(id, "auth/token/lookup-self").Want(200).Is("data.ttl", 52*3600)
	s.Get(rootID, apitest.TeamLockPath).Want(404)
	s.Delete(rootID, apitest.TeamLockPath).Refused(404, `no lock is named "team"`)
}

func TestLockCannotPreventItsRemoval(t *testing.T) {
	t.Parallel()
	s := apitest.NewLockServer(t)
	const admin = `path "sys/grove/locks/*" { capabilities = ["read", "update", "delete", "list", "sudo"] }`
	weak := s.TeamToken()
	s.Store.Lagging = true
	for _, id := range []string{rootID, s.TokenWithPolicy(admin, obj{"num_uses": 2}), s.TokenWithPolicy(admin, obj{"type": "batch"})} {
		everything := obj{"filter": `path != "none"`}
		if a := s.Post(id, apitest.TeamLockPath, everything).Want(200); !strings.Contains(a.Raw, "your own token") {
			t.Errorf("%s, want a warning about the caller", a.Raw)
		}
		s.List(id, "sys/grove/locks").Want(200)
		s.Get(id, apitest.TeamLockPath).Want(200)
		s.Post(id, apitest.TeamLockPath, everything).Refused(403, "locked")
		s.Delete(weak, apitest.TeamLockPath).Refused(403, "permission denied")
		s.Delete(id, apitest.TeamLockPath).Want(204)
	}
}

func TestLockOfATreeCoversBatchTokens(t *testing.T) {
	t.Parallel()
	s := apitest.NewLockServer(t)
	top := s.Post(rootID, "auth/token/create", obj{}).Want(200)
	child := s.Post(top.Text("auth.client_token"), "auth/token/create", obj{}).Text("auth.client_token")
	batch := s.Post(child, "auth/token/create", obj{"type": "batch", "policies": arr{"default"}}).Text("auth.client_token")
	s.LockTeam(obj{"filter": fmt.Sprintf("ancestor == %q", top.Text("auth.accessor"))}).Want(200)
	s.Get(child, "auth/token/lookup-self").Refused(403, apitest.TeamRefusal)
	s.Get(batch, "auth/token/lookup-self").Refused(403, apitest.TeamRefusal)
	s.Get(s.TeamToken(obj{"type": "batch", "no_parent": true}), "auth/token/lookup-self").Want(200)
}

func TestLockedWrappingTokenKeepsItsResponse(t *testing.T) {
	t.Parallel()
	s := apitest.NewLockServer(t)
	id := s.Call("POST", rootID, "sys/wrapping/wrap", obj{"a": "b"}, apitest.WrapHeader, "60").Text("wrap_info.token")
	s.Store.Lagging = true
	for _, r := range [][2]string{{id, "unwrap"}, {rootID, "unwrap"}, {rootID, "rewrap"}, {"", "lookup"}} {
		s.LockTeam(obj{"filter": `path == "sys/wrapping/wrap"`}).Want(200)
		s.Post(r[0], "sys/wrapping/"+r[1], obj{"token": id}).Refused(403, apitest.TeamRefusal)
		s.Delete(rootID, apitest.TeamLockPath).Want(204)
	}
	s.Post(id, "sys/wrapping/unwrap", nil).Want(200).Is("data.a", "b")
}

func TestLockNeitherReplaysNorStoresAnswers(t *testing.T) {
	t.Parallel()
	s := apitest.NewLockServer(t)
	id := s.TeamToken(obj{"num_uses": 5})
	renew := func(key string) *apitest.Response {
		return s.Call("POST", id, "auth/token/renew-self", nil, "Idempotency-Key", key)
	}
	renew("before").Want(200)
	s.Store.Lagging = true
	s.LockTeam().Want(200)
	renew("during").Refused(403, apitest.TeamRefusal)
	renew("before").Refused(403, apitest.TeamRefusal)
	s.Delete(rootID, apitest.TeamLockPath).Want(204)
	renew("before").Want(200)
	renew("during").Want(200)
	s.WantUses(id, 3)
}

func TestLockInAuditRecordsAndLists(t *testing.T) {
	t.Parallel()
	s := apitest.NewAuditedServer(t)
	s.RaiseClusterVersion()
	s.Enable("f", s.File)
	id := s.TeamToken()
	s.LockTeam().Want(200)
	s.Get(id, "auth/token/lookup-self").Want(403)
	if record, _ := s.Last(); fmt.Sprint(record["auth.locks"]) != "[team]" || record["error"] != apitest.TeamRefusal {
		t.Errorf("record %v, want the lock and its reason", record)
	}
	a := s.Get(rootID, "sys/grove/tokens?filter=locked==true").Want(200).Is("data.count", 1)
	if !strings.Contains(a.Raw, `"locks":["team"]`) {
		t.Errorf("%s, want the token's lock", a.Raw)
	}
}

func TestInvalidLocksAreRefused(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.LockTeam(obj{"descendants": false}).Refused(400, "cluster version 2")
	s.Delete(rootID, apitest.TeamLockPath).Refused(400, "cluster version 2")
	s.LockTeam(obj{"descendants": false, "dry_run": true}).Want(200)
	s.RaiseClusterVersion()
	for _, tc := range []struct {
		body obj
		want string
	}{
		{obj{"filter": " "}, "needs a filter"},
		{obj{"filter": `colour == "red"`}, "colour"},
		{obj{"filter": `locked == false`}, `field "locked"`},
		{obj{"reason": "a\x1b[2J"}, "control characters"},
		{obj{"reason": strings.Repeat("x", 513)}, "512 bytes"},
		{obj{"ttl": "-1h"}, "want a duration"},
		{obj{"until": "2001-01-01"}, "next 100 years"},
		{obj{"until": "9999-01-01"}, "next 100 years"},
		{obj{"ttl": "1h", "until": "2030-01-01"}, "mutually exclusive"},
		{obj{"simulate": true}, `unknown field "simulate"`},
	} {
		s.LockTeam(tc.body).Refused(400, tc.want)
	}
	s.List(rootID, "sys/grove/locks").Want(404)
}

// useStore is a fakeStore that collects uses.
type useStore struct {
	httpapi.Store
	uses []fsm.Use
}

func (s *useStore) RecordUse(h token.Hash, at token.Instant) {
	s.uses = append(s.uses, fsm.Use{Token: h, At: forest.SecondsOf(at)})
}

func TestLastUseInLookups(t *testing.T) {
	t.Parallel()
	store := new(useStore)
	s := apitest.NewLockServer(t, func(c *httpapi.Config) { store.Store, c.Store = c.Store, store })
	id := s.TeamToken()
	wantLastUse := func(want any) {
		t.Helper()
		s.Apply(&fsm.RecordUses{Uses: store.uses})
		s.Post(rootID, "auth/token/lookup", obj{"token": id}).Is("data.last_used", want)
	}
	wantLastUse(nil)
	wantLastUse(nil) // a lookup by another token is no use
	first := s.Clock
	s.Get(id, "auth/token/lookup-self").Want(200)
	wantLastUse(first)

	s.Clock = first.Add(fsm.UseResolution - time.Second)
	s.Get(id, "auth/token/lookup-self").Is("data.last_used", first)
	wantLastUse(first)

	s.Clock = first.Add(fsm.UseResolution)
	s.LockTeam().Want(200)
	s.Get(id, "auth/token/lookup-self").Want(403)
	wantLastUse(first)
	s.Delete(rootID, apitest.TeamLockPath).Want(204)
	s.Get(id, "auth/token/lookup-self").Want(200)
	wantLastUse(s.Clock)
}

func TestTokenMetrics(t *testing.T) {
	t.Parallel()
	s := apitest.NewLockServer(t)
	s.Clock = s.Clock.Add(31 * 24 * time.Hour) // no use of the root token is recorded
	s.Post(rootID, "auth/token/roles/ci", obj{}).Want(204)
	s.Post(rootID, "auth/token/create/ci", obj{"ttl": "1h"}).Want(200)
	for i := range 30 {
		s.TeamToken(obj{"policies": arr{fmt.Sprint("p", i)}})
	}
	s.Post(s.TeamToken(), "auth/token/revoke-self", nil).Want(204)
	s.LockTeam().Want(200)
	text := s.Get(rootID, "sys/metrics?format=prometheus").Want(200).Raw
	for _, want := range []string{
		`locked 30`, `unused_30d 1`, `expiring_24h 1`, `by_role{role="ci"} 1`, `by_path{path="auth/token/create"} 30`,
		`by_policy{policy="default"} 30`, `by_policy{policy="root"} 2`, `by_policy{policy="(other)"} 12`,
	} {
		if !strings.Contains(text, "\ngrove_tokens_"+want+"\n") {
			t.Errorf("the metrics lack grove_tokens_%s", want)
		}
	}
}

func TestStats(t *testing.T) {
	t.Parallel()
	s := apitest.NewLockServer(t)
	id := s.TeamToken(obj{"num_uses": 1})
	s.Get(id, "auth/token/lookup-self").Want(200)
	s.Get(id, "auth/token/lookup-self").Want(403)
	s.Get(rootID, "sys/grove/stats").Want(200).Is("data.tokens", 1).
		Is("data.counters", obj{"requests": 4, "refused": 1, "failed": 0, "created": 2, "ended": 1, "uses": 1})
}

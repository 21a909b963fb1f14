package httpapi

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/token"
)

const (
	teamLockPath = "sys/grove/locks/team"
	teamFilter   = `meta.team == "a"`
	teamRefusal  = `permission denied: token is locked by "team": incident 7`
)

func newLockServer(t *testing.T, change ...func(*Config)) *server {
	t.Helper()
	s := newServer(t, change...)
	s.raiseClusterVersion()
	return s
}

// teamToken makes a token that teamFilter matches.
func (s *server) teamToken(more ...obj) string {
	s.Helper()
	return s.token(merged(obj{"policies": arr{"default"}, "meta": obj{"team": "a"}, "ttl": "100h"}, more...))
}

func (s *server) lockTeam(more ...obj) *answer {
	s.Helper()
	return s.post(rootID, teamLockPath, merged(obj{"filter": teamFilter, "reason": "incident 7"}, more...))
}

// TestLockHoldsOnALaggingReplica: each request arrives before the node has applied the lock.
func TestLockHoldsOnALaggingReplica(t *testing.T) {
	t.Parallel()
	s := newLockServer(t)
	s.put(rootID, "sys/policies/acl/most", obj{"policy": everythingButSudo}).want(204)
	most := obj{"policies": arr{"most"}}
	limited := s.teamToken(most, obj{"num_uses": 3})
	callers := []string{s.teamToken(most), limited, s.teamToken(most, obj{"type": "batch"})}
	s.store.lagging = true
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
			for _, headers := range [][]string{nil, {wrapHeader, "60"}} {
				s.lockTeam().want(200)
				s.call(r.method, id, r.path, r.body, headers...).refused(403, teamRefusal)
				s.delete(rootID, teamLockPath).want(204)
			}
		}
	}
	for _, id := range callers {
		s.get(id, "auth/token/lookup-self").want(200)
	}
	s.wantUses(limited, 2)
}

func TestLockFromDryRunToExpiry(t *testing.T) {
	t.Parallel()
	s := newLockServer(t)
	id, other := s.teamToken(), s.teamToken(obj{"meta": obj{"team": "b"}})
	s.lockTeam(obj{"dry_run": true}).want(200).is("data.tokens", 1).is("data.dry_run", true)
	for range 2 {
		s.call("POST", rootID, teamLockPath+"?dry_run=true", obj{"filter": teamFilter}, "Idempotency-Key", "k").is("data.dry_run", true)
	}
	s.list(rootID, "sys/grove/locks").want(404)

	s.lockTeam(obj{"descendants": false, "ttl": 60}).want(200).is("data.expire_time", s.clock.Add(time.Minute)).warns()
	end := s.clock.Add(48 * time.Hour)
	s.lockTeam(obj{"until": end}).want(200)
	later, batch := s.teamToken(), s.teamToken(obj{"type": "batch"})
	s.get(rootID, teamLockPath).want(200).is("data.tokens", 2).is("data.expire_time", end)
	s.list(rootID, "sys/grove/locks").is("data.keys", arr{"team"}).is("data.key_info.team.filter", teamFilter)
	s.get(other, "auth/token/lookup-self").want(200).is("data.locks", nil)
	for _, id := range []string{id, later, batch} {
		s.get(id, "auth/token/lookup-self").refused(403, teamRefusal)
		s.post(rootID, "auth/token/lookup", obj{"token": id}).is("data.locks", arr{"team"}).warns(`token is locked by "team": incident 7`)
	}

	s.clock = end
	s.get(id, "auth/token/lookup-self").want(200).is("data.ttl", 52*3600)
	s.get(rootID, teamLockPath).want(404)
	s.delete(rootID, teamLockPath).refused(404, `no lock is named "team"`)
}

func TestLockCannotPreventItsRemoval(t *testing.T) {
	t.Parallel()
	s := newLockServer(t)
	const admin = `path "sys/grove/locks/*" { capabilities = ["read", "update", "delete", "list", "sudo"] }`
	weak := s.teamToken()
	s.store.lagging = true
	for _, id := range []string{rootID, s.tokenWithPolicy(admin, obj{"num_uses": 2}), s.tokenWithPolicy(admin, obj{"type": "batch"})} {
		everything := obj{"filter": `path != "none"`}
		if a := s.post(id, teamLockPath, everything).want(200); !strings.Contains(a.raw, "your own token") {
			t.Errorf("%s, want a warning about the caller", a.raw)
		}
		s.list(id, "sys/grove/locks").want(200)
		s.get(id, teamLockPath).want(200)
		s.post(id, teamLockPath, everything).refused(403, "locked")
		s.delete(weak, teamLockPath).refused(403, "permission denied")
		s.delete(id, teamLockPath).want(204)
	}
}

func TestLockOfATreeCoversBatchTokens(t *testing.T) {
	t.Parallel()
	s := newLockServer(t)
	top := s.post(rootID, "auth/token/create", obj{}).want(200)
	child := s.post(top.text("auth.client_token"), "auth/token/create", obj{}).text("auth.client_token")
	batch := s.post(child, "auth/token/create", obj{"type": "batch", "policies": arr{"default"}}).text("auth.client_token")
	s.lockTeam(obj{"filter": fmt.Sprintf("ancestor == %q", top.text("auth.accessor"))}).want(200)
	s.get(child, "auth/token/lookup-self").refused(403, teamRefusal)
	s.get(batch, "auth/token/lookup-self").refused(403, teamRefusal)
	s.get(s.teamToken(obj{"type": "batch", "no_parent": true}), "auth/token/lookup-self").want(200)
}

func TestLockedWrappingTokenKeepsItsResponse(t *testing.T) {
	t.Parallel()
	s := newLockServer(t)
	id := s.call("POST", rootID, "sys/wrapping/wrap", obj{"a": "b"}, wrapHeader, "60").text("wrap_info.token")
	s.store.lagging = true
	for _, r := range [][2]string{{id, "unwrap"}, {rootID, "unwrap"}, {rootID, "rewrap"}, {"", "lookup"}} {
		s.lockTeam(obj{"filter": `path == "sys/wrapping/wrap"`}).want(200)
		s.post(r[0], "sys/wrapping/"+r[1], obj{"token": id}).refused(403, teamRefusal)
		s.delete(rootID, teamLockPath).want(204)
	}
	s.post(id, "sys/wrapping/unwrap", nil).want(200).is("data.a", "b")
}

func TestLockNeitherReplaysNorStoresAnswers(t *testing.T) {
	t.Parallel()
	s := newLockServer(t)
	id := s.teamToken(obj{"num_uses": 5})
	renew := func(key string) *answer {
		return s.call("POST", id, "auth/token/renew-self", nil, "Idempotency-Key", key)
	}
	renew("before").want(200)
	s.store.lagging = true
	s.lockTeam().want(200)
	renew("during").refused(403, teamRefusal)
	renew("before").refused(403, teamRefusal)
	s.delete(rootID, teamLockPath).want(204)
	renew("before").want(200)
	renew("during").want(200)
	s.wantUses(id, 3)
}

func TestLockInAuditRecordsAndLists(t *testing.T) {
	t.Parallel()
	s := newAuditedServer(t)
	s.raiseClusterVersion()
	s.enable("f", s.file)
	id := s.teamToken()
	s.lockTeam().want(200)
	s.get(id, "auth/token/lookup-self").want(403)
	if record, _ := s.last(); fmt.Sprint(record["auth.locks"]) != "[team]" || record["error"] != teamRefusal {
		t.Errorf("record %v, want the lock and its reason", record)
	}
	a := s.get(rootID, "sys/grove/tokens?filter=locked==true").want(200).is("data.count", 1)
	if !strings.Contains(a.raw, `"locks":["team"]`) {
		t.Errorf("%s, want the token's lock", a.raw)
	}
}

func TestInvalidLocksAreRefused(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	s.lockTeam().refused(400, "cluster version 2")
	s.delete(rootID, teamLockPath).refused(400, "cluster version 2")
	s.lockTeam(obj{"dry_run": true}).want(200)
	s.raiseClusterVersion()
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
		s.lockTeam(tc.body).refused(400, tc.want)
	}
	s.list(rootID, "sys/grove/locks").want(404)
}

// useStore is a fakeStore that collects uses.
type useStore struct {
	Store
	uses []fsm.Use
}

func (s *useStore) RecordUse(h token.Hash, at token.Instant) {
	s.uses = append(s.uses, fsm.Use{Token: h, At: forest.SecondsOf(at)})
}

func TestLastUseInLookups(t *testing.T) {
	t.Parallel()
	store := new(useStore)
	s := newLockServer(t, func(c *Config) { store.Store, c.Store = c.Store, store })
	id := s.teamToken()
	wantLastUse := func(want any) {
		t.Helper()
		s.apply(&fsm.RecordUses{Uses: store.uses})
		s.post(rootID, "auth/token/lookup", obj{"token": id}).is("data.last_used", want)
	}
	wantLastUse(nil)
	wantLastUse(nil) // a lookup by another token is no use
	first := s.clock
	s.get(id, "auth/token/lookup-self").want(200)
	wantLastUse(first)

	s.clock = first.Add(fsm.UseResolution - time.Second)
	s.get(id, "auth/token/lookup-self").is("data.last_used", first)
	wantLastUse(first)

	s.clock = first.Add(fsm.UseResolution)
	s.lockTeam().want(200)
	s.get(id, "auth/token/lookup-self").want(403)
	wantLastUse(first)
	s.delete(rootID, teamLockPath).want(204)
	s.get(id, "auth/token/lookup-self").want(200)
	wantLastUse(s.clock)
}

func TestTokenMetrics(t *testing.T) {
	t.Parallel()
	s := newLockServer(t)
	s.clock = s.clock.Add(31 * 24 * time.Hour) // no use of the root token is recorded
	s.post(rootID, "auth/token/roles/ci", obj{}).want(204)
	s.post(rootID, "auth/token/create/ci", obj{"ttl": "1h"}).want(200)
	for i := range 30 {
		s.teamToken(obj{"policies": arr{fmt.Sprint("p", i)}})
	}
	s.post(s.teamToken(), "auth/token/revoke-self", nil).want(204)
	s.lockTeam().want(200)
	text := s.get(rootID, "sys/metrics?format=prometheus").want(200).raw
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
	s := newLockServer(t)
	id := s.teamToken(obj{"num_uses": 1})
	s.get(id, "auth/token/lookup-self").want(200)
	s.get(id, "auth/token/lookup-self").want(403)
	s.get(rootID, "sys/grove/stats").want(200).is("data.tokens", 1).
		is("data.counters", obj{"requests": 4, "refused": 1, "failed": 0, "created": 2, "ended": 1, "uses": 1})
}

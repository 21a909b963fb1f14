package migrationapi_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine/adoption"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/request"
)

type obj = apitest.Obj

const (
	root         = apitest.RootID
	adoptionPath = "sys/grove/migration/adoption"
	lookupSelf   = "auth/token/lookup-self"
)

// pair is a server that adopts the tokens of an old one.
type pair struct {
	*apitest.Server
	old      *apitest.Server
	url      string // of old
	operator string // the token that asks old
	requests atomic.Int64
	down     atomic.Bool
	before   func(*http.Request) // runs before old gets a request
}

func newPair(t *testing.T) *pair {
	p := newUnstartedPair(t)
	p.start()
	return p
}

func newUnstartedPair(t *testing.T) *pair {
	t.Parallel()
	p := &pair{Server: apitest.NewServer(t), old: apitest.NewServer(t)}
	p.RaiseClusterVersion()
	p.old.RaiseClusterVersion()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if p.before != nil {
			p.before(r)
		}
		if p.requests.Add(1); p.down.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		w.Header().Set("Date", p.old.Clock.UTC().Format(http.TimeFormat))
		p.old.Handler.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	const rules = `path "auth/token/*" { capabilities = ["update"] }
		path "sys/policies/acl/*" { capabilities = ["read"] }
		path "auth/token/revoke-accessor" { capabilities = ["deny"] }
		path "identity/entity/id/*" { capabilities = ["read"] }`
	p.url, p.operator = server.URL, p.old.TokenWithPolicy(rules, obj{"ttl": "500h"})
	return p
}

func (p *pair) start() {
	p.Helper()
	p.Post(root, adoptionPath, obj{"address": p.url, "token": p.operator, "duration": "10h"}).Want(204)
}

func (p *pair) advance(d time.Duration) { p.Clock, p.old.Clock = p.Clock.Add(d), p.old.Clock.Add(d) }

// oldToken returns an orphan, like the token of a login.
func (p *pair) oldToken(more ...obj) string {
	return p.old.Token(apitest.Merged(obj{"policies": []string{"web"}, "ttl": "1h", "no_parent": true}, more...))
}

func (p *pair) check() error {
	c := &adoption.Checker{Store: request.NewCluster(p.Store, nil), Keys: p.Keys, Now: p.Store.Now}
	return c.Check(p.Context())
}

func TestAdoptionWaitsForRoomInALeaseQuota(t *testing.T) {
	p := newPair(t)
	p.Post(root, "sys/quotas/lease-count/q", obj{"max_leases": 1}).Want(204)
	first, second := p.oldToken(), p.oldToken()
	p.Get(first, lookupSelf).Want(200)
	p.Get(second, lookupSelf).Refused(429, "lease count quota exceeded")
	p.Post(root, "sys/quotas/lease-count/q", obj{"max_leases": 2}).Want(204)
	p.Get(second, lookupSelf).Want(200)
}

func TestTokenKeepsItsTerms(t *testing.T) {
	p := newPair(t)
	id := p.oldToken(obj{"meta": obj{"team": "a"}, "display_name": "ci", "explicit_max_ttl": "3h"})
	p.advance(10 * time.Minute)
	want, got := p.old.Get(id, lookupSelf).Want(200), p.Get(id, lookupSelf).Want(200)
	for _, field := range []string{"accessor", "policies", "meta", "display_name", "path", "creation_time", "creation_ttl", "expire_time", "explicit_max_ttl", "renewable"} {
		got.Is("data."+field, want.At("data."+field))
	}
	got.Is("data.orphan", true)
	p.WantNotInLog(id, p.operator)

	before := p.requests.Load()
	p.Get(id, lookupSelf).Want(200)
	if n := p.requests.Load() - before; n != 0 {
		t.Errorf("an adopted token caused %d requests at the old server, want none", n)
	}
	p.Get(root, adoptionPath).Want(200).Is("data.adopted", 1).Is("data.active", true)
}

func TestEveryEntranceAdopts(t *testing.T) {
	p := newPair(t)
	p.Store.Lagging = true
	p.Post(p.oldToken(), "auth/token/renew-self", nil).Want(200)
	p.Post(root, "auth/token/lookup", obj{"token": p.oldToken()}).Want(200)
	p.Post(root, "auth/token/renew", obj{"token": p.oldToken()}).Want(200)
	p.Get(p.oldToken(), "sys/grove/authorize?path=auth/token/lookup-self&capability=read").Want(200)
}

func TestRootLimitedAndBatchTokensAreRefused(t *testing.T) {
	p := newPair(t)
	limited := p.oldToken(obj{"num_uses": 3})
	for _, id := range []string{limited, p.oldToken(obj{"policies": []string{"root"}}), p.oldToken(obj{"type": "batch"})} {
		p.Get(id, lookupSelf).Want(403)
	}
	p.old.WantUses(limited, 3)
	p.Get(root, adoptionPath).Is("data.adopted", 0)
}

func TestRevokedTokenIsNeverAdopted(t *testing.T) {
	for name, revoke := range map[string]func(p *pair, id, accessor string) *apitest.Response{
		"ID": func(p *pair, id, _ string) *apitest.Response {
			return p.Post(root, "auth/token/revoke", obj{"token": id})
		},
		"accessor": func(p *pair, _, a string) *apitest.Response {
			return p.Post(root, "auth/token/revoke-accessor", obj{"accessor": a})
		},
		"prefix": func(p *pair, _, _ string) *apitest.Response {
			return p.Post(root, "sys/leases/revoke-prefix/auth/token/create", nil)
		},
		"filter": func(p *pair, _, _ string) *apitest.Response {
			return p.Post(root, "sys/grove/tokens/revoke", obj{"filter": `meta.team == "a"`})
		},
	} {
		for _, adopted := range []bool{false, true} {
			t.Run(fmt.Sprintf("by %s, adopted %v", name, adopted), func(t *testing.T) {
				p := newPair(t)
				id := p.oldToken(obj{"meta": obj{"team": "a"}})
				accessor := p.old.Get(id, lookupSelf).Text("data.accessor")
				backup := p.snapshot()
				if adopted {
					p.Get(id, lookupSelf).Want(200)
				}
				revoke(p, id, accessor)
				p.Get(id, lookupSelf).Want(403)

				p.advance(time.Minute)
				backup.MergeClusterState(p.Store.Leader)
				p.Store.Leader = backup
				p.Store.Replica = p.snapshot()
				p.Delete(root, adoptionPath).Want(204)
				p.start()
				p.Get(id, lookupSelf).Want(403)
				p.Get(p.oldToken(obj{"meta": obj{"team": "a"}}), lookupSelf).Want(200)
			})
		}
	}
}

// snapshot returns the machine that a snapshot of the leader restores.
func (p *pair) snapshot() *fsm.Machine {
	p.Helper()
	r := fsm.NewRestorer()
	if err := p.Store.Leader.Freeze().Encoded(r.Add); err != nil {
		p.Fatal(err)
	}
	m, err := r.Finish()
	if err == nil {
		err = m.Check()
	}
	if err != nil {
		p.Fatal(err)
	}
	return m
}

func TestRenewalGainsNoLifetime(t *testing.T) {
	p := newPair(t)
	p.old.Post(root, "sys/auth/token/tune", obj{"max_lease_ttl": "2h"}).Want(204)
	id := p.oldToken()
	p.Post(id, "auth/token/renew-self", obj{"increment": "100h"}).Want(200).Is("auth.lease_duration", 7200)
	p.old.Get(id, lookupSelf).Is("data.ttl", 7200)

	other, periodic := p.oldToken(), p.oldToken(obj{"period": "1h"})
	p.Get(other, lookupSelf).Want(200)
	p.Get(periodic, lookupSelf).Want(200)
	p.down.Store(true)
	p.advance(30 * time.Minute)
	p.Post(other, "auth/token/renew-self", obj{"increment": "100h"}).Want(200).Is("auth.lease_duration", 1800)
	p.Post(periodic, "auth/token/renew-self", nil).Want(200).Is("auth.lease_duration", 1800)
	p.Delete(root, adoptionPath).Want(204)
	p.Post(other, "auth/token/renew-self", obj{"increment": "100h"}).Want(200).Is("auth.lease_duration", 1800)
	p.Post(periodic, "auth/token/renew-self", nil).Want(200).Is("auth.lease_duration", 3600)
}

func TestClockOfOldServerGivesNoLifetime(t *testing.T) {
	p := newPair(t)
	p.old.Clock = p.old.Clock.Add(5 * time.Hour)
	p.Get(p.oldToken(), lookupSelf).Want(200).Is("data.ttl", 3599)
}

func TestCheckFollowsTheOldServer(t *testing.T) {
	p := newPair(t)
	revoked, renewed := p.oldToken(), p.oldToken()
	p.Get(revoked, lookupSelf).Want(200)
	p.Get(renewed, lookupSelf).Want(200)
	p.old.Post(revoked, "auth/token/revoke-self", nil).Want(204)
	p.old.Post(renewed, "auth/token/renew-self", obj{"increment": "2h"}).Want(200)
	if err := p.check(); err != nil {
		t.Fatal(err)
	}
	p.Get(revoked, lookupSelf).Want(403)
	p.Get(renewed, lookupSelf).Want(200).Is("data.ttl", 7200)

	p.old.Post(root, "auth/token/revoke", obj{"token": p.operator}).Want(204)
	err := p.check()
	if err == nil {
		t.Fatal("a check with a revoked token of the operator succeeded")
	}
	p.Get(renewed, lookupSelf).Want(200)
	p.Get(root, adoptionPath).Is("data.revoked_by_old_server", 1).Is("data.check_error", err.Error())
}

func TestGuessesNeitherFloodNorStarve(t *testing.T) {
	p := newPair(t)
	before := p.requests.Load()
	for client := range 20 {
		p.Remote = fmt.Sprintf("198.51.100.%d:1", client)
		for guess := range 60 {
			if status := p.Get(fmt.Sprintf("hvs.%d-%d", client, guess), lookupSelf).Status; status != 403 && status != 429 {
				t.Fatalf("a guess got status %d, want 403 or 429", status)
			}
		}
	}
	if got, want := p.requests.Load()-before, int64(500+20); got != want {
		t.Errorf("the old server got %d requests, want %d: one burst, and the first guess of each client", got, want)
	}
	p.Remote = "203.0.113.1:1"
	for range 60 { // more than a client may guess
		p.Get(p.oldToken(), lookupSelf).Want(200)
	}
}

func TestOutageAndEnd(t *testing.T) {
	p := newPair(t)
	id, late := p.oldToken(obj{"ttl": "20h"}), p.oldToken(obj{"ttl": "20h"})
	p.down.Store(true)
	p.Get(id, lookupSelf).Refused(503, "old server")
	p.down.Store(false)
	p.Get(id, lookupSelf).Want(200)
	p.advance(10 * time.Hour)
	p.Get(id, lookupSelf).Want(200)
	p.Get(late, lookupSelf).Want(403)
}

func TestEntityMustExistAndAddNoPolicy(t *testing.T) {
	p := newPair(t)
	p.old.Post(root, "auth/token/roles/ci", obj{"allowed_entity_aliases": "dana"}).Want(204)
	auth := p.old.Post(root, "auth/token/create/ci", obj{"entity_alias": "dana", "policies": []string{"web"}}).Want(200)
	id, entity := auth.Text("auth.client_token"), auth.Text("auth.entity_id")
	p.Get(id, lookupSelf).Want(403)

	p.Post(root, "sys/grove/migration/entity", obj{"id": entity, "name": "dana"}).Want(204)
	p.Post(root, "sys/grove/migration/entity", obj{"id": entity, "name": "other"}).Refused(400, "in use")
	p.Post(root, "identity/entity/id/"+entity, obj{"policies": "admin"}).Want(204)
	p.advance(time.Minute)
	p.Get(id, lookupSelf).Want(403)

	p.old.Post(root, "identity/entity/id/"+entity, obj{"policies": "admin"}).Want(204)
	p.advance(time.Minute)
	p.Get(id, lookupSelf).Want(200).Is("data.entity_id", entity)
}

func TestEntityMustBeActiveAtOldServer(t *testing.T) {
	p := newPair(t)
	p.old.Post(root, "auth/token/roles/ci", obj{"allowed_entity_aliases": "dana"}).Want(204)
	auth := p.old.Post(root, "auth/token/create/ci", obj{"entity_alias": "dana", "policies": []string{"web"}}).Want(200)
	id, entity := auth.Text("auth.client_token"), auth.Text("auth.entity_id")
	p.Post(root, "sys/grove/migration/entity", obj{"id": entity, "name": "dana"}).Want(204)

	p.old.Post(root, "identity/entity/id/"+entity, obj{"disabled": true}).Want(204)
	p.Get(id, lookupSelf).Want(403)
	p.old.Delete(root, "identity/entity/id/"+entity).Want(204)
	p.advance(time.Minute)
	p.Get(id, lookupSelf).Want(403)
}

func TestRevocationBetweenTwoAdoptionsCounts(t *testing.T) {
	p := newPair(t)
	byID, byAccessor := p.oldToken(), p.oldToken()
	p.Delete(root, adoptionPath).Want(204)
	p.Post(root, "auth/token/revoke", obj{"token": byID}).Want(204)
	p.Post(root, "auth/token/revoke-accessor", obj{"accessor": p.old.Get(byAccessor, lookupSelf).Text("data.accessor")}).Want(200)
	p.start()
	p.Get(byID, lookupSelf).Want(403)
	p.Get(byAccessor, lookupSelf).Want(403)
}

func TestBadConfigurationIsRefused(t *testing.T) {
	p := newPair(t)
	for want, change := range map[string]obj{
		"https":                    {"address": "ftp://127.0.0.1"},
		"token: want":              {"token": ""},
		"the old server refuses":   {"token": p.oldToken()},
		"duration":                 {"duration": 0},
		"check_interval":           {"check_interval": "2h"},
		"before the adoption ends": {"duration": "501h"},
		"ca_cert":                  {"ca_cert": "no PEM"},
	} {
		p.Post(root, adoptionPath, apitest.Merged(obj{"address": p.url, "token": p.operator, "duration": "1h"}, change)).Refused(400, want)
	}
	self := httptest.NewServer(p.Handler)
	defer self.Close()
	p.Post(root, adoptionPath, obj{"address": self.URL, "token": root, "duration": "1h"}).Refused(400, "this cluster")
}

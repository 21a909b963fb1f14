package tokenapi_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/httpapi/apitest"
)

const (
	ownBudget = "sys/grove/budgets/self"
	selfPath  = "auth/token/lookup-self"
	exhausted = "token budget exhausted"
)

// budgetedToken makes a token that has every right including sudo, and the given fields.
func budgetedToken(s *apitest.Server, fields obj) string {
	s.Helper()
	return s.TokenWithPolicy(`path "*" { capabilities = ["create", "read", "update", "delete", "list", "sudo"] }`, obj{"ttl": "700h"}, fields)
}

func wantRequestsLeft(s *apitest.Server, id string, want int) {
	s.Helper()
	s.Get(id, ownBudget).Want(200).Is("data.requests_left", want)
}

func TestEmptyBudgetRefusesAndKillsNothing(t *testing.T) {
	s := apitest.NewLockServer(t) // its clock shows 08:00 UTC on 15 January 2027
	id := budgetedToken(s, obj{"budget_requests": 4, "budget_refill": "day"})
	limited, victim := s.ChildOf(id, obj{"num_uses": 2}), s.ChildOf(id, nil)
	s.Get(limited, selfPath).Want(200).Is("data.num_uses", 1).Is("data.budget.requests_left", 1)
	s.Get(id, selfPath).Want(200).Is("data.budget.requests_left", 0).Is("data.budget.refill_time", "2027-01-16T00:00:00Z")

	entries := len(s.Store.Log)
	for _, caller := range []string{id, limited} {
		s.Get(caller, selfPath).Refused(429, "refills at 2027-01-16T00:00:00Z").HasHeader("Retry-After", "57600")
		s.Put(caller, "cubbyhole/a", obj{"a": "b"}).Refused(429, exhausted)
		s.Get(caller, "cubbyhole/a").Refused(429, exhausted)
		wantRequestsLeft(s, caller, 0)
	}
	s.Post(id, "auth/token/create", obj{"type": "batch"}).Refused(429, exhausted)
	s.Call("POST", id, "auth/token/create", obj{"type": "batch"}, "X-Vault-Wrap-TTL", "1m").Refused(429, exhausted)
	s.Call("POST", id, "sys/wrapping/wrap", obj{"a": "b"}, "X-Vault-Wrap-TTL", "1m").Refused(429, exhausted)
	s.Post(id, "auth/token/create", obj{"ttl": "soon"}).Refused(429, exhausted) // its handler does not run
	if len(s.Store.Log) != entries {
		t.Errorf("the refusals have proposed %T", s.Store.Log[entries])
	}
	s.WantUses(limited, 1)
	s.Post(id, "auth/token/renew-self", nil).Want(200)
	s.Post(victim, "auth/token/revoke-self", nil).Want(204)

	s.Clock = s.Clock.Add(16 * time.Hour)
	s.Get(limited, selfPath).Want(200).Is("data.budget.requests_left", 3).Is("data.budget.refill_time", "2027-01-17T00:00:00Z")
}

func TestEveryNewTokenStaysInTheBudget(t *testing.T) {
	s := apitest.NewLockServer(t)
	s.Post(rootID, "auth/token/roles/free", obj{"orphan": true}).Want(204)
	create := func(path string, body obj) func(string) string {
		return func(id string) string { return s.Post(id, path, body).Want(200).Text("auth.client_token") }
	}
	for name, derive := range map[string]func(creator string) string{
		"child":           create("auth/token/create", nil),
		"no_parent":       create("auth/token/create", obj{"no_parent": true}),
		"create-orphan":   create("auth/token/create-orphan", nil),
		"role":            create("auth/token/create/free", nil),
		"batch":           create("auth/token/create", obj{"type": "batch"}),
		"orphan batch":    create("auth/token/create/free", obj{"type": "batch"}),
		"a larger budget": create("auth/token/create", obj{"budget_requests": 1000}),
		"wrapped": func(id string) string {
			wrapping := s.Wrapped("POST", id, "auth/token/create", nil).Text("wrap_info.token")
			return s.Post(wrapping, "sys/wrapping/unwrap", nil).Want(200).Text("auth.client_token")
		},
		"revoke-orphan": func(id string) string {
			child := s.ChildOf(id, nil)
			s.Post(id, "auth/token/revoke-orphan", obj{"token": id}).Want(204)
			return child
		},
	} {
		t.Log(name)
		derived := derive(budgetedToken(s, obj{"budget_requests": 3}))
		s.Get(derived, selfPath).Want(200)
		s.Put(derived, "sys/policies/acl/written", obj{"policy": `path "a" { capabilities = ["read"] }`}).Want(204)
		s.Get(derived, selfPath).Refused(429, "does not refill").HasHeader("Retry-After")
	}
}

func TestOrphanBatchTokenEndsWithItsBudget(t *testing.T) {
	s := apitest.NewLockServer(t)
	id := budgetedToken(s, obj{"budget_requests": 9})
	batch := s.Batch(id, obj{"no_parent": true})
	s.Post(id, "auth/token/revoke-self", nil).Want(204)
	s.Get(batch, selfPath).Want(403)
}

func TestBudgetOfLivingTokens(t *testing.T) {
	s := apitest.NewLockServer(t)
	id := budgetedToken(s, obj{"budget_tokens": 3})
	child := s.ChildOf(id, obj{"budget_tokens": 50})
	s.ChildOf(child, nil)
	entries := len(s.Store.Log)
	s.Get(child, selfPath).Want(200).Is("data.budget.tokens_left", 48).Is("data.budget.parent.tokens_left", 0)
	if len(s.Store.Log) != entries {
		t.Error("a read has a log entry, but no budget limits requests")
	}
	s.Post(child, "auth/token/create-orphan", nil).Refused(429, "allows 3 living tokens")
	s.Post(child, "auth/token/create", obj{"type": "batch"}).Refused(400, "cannot be counted")
	s.Call("POST", id, "auth/token/create", nil, apitest.KeyHeader, "k").Refused(429, exhausted)
	s.Post(child, "auth/token/revoke-self", nil).Want(204)
	s.Call("POST", id, "auth/token/create", nil, apitest.KeyHeader, "k").Want(200)
	s.Get(id, ownBudget).Is("data.tokens_left", 1)
}

func TestRepeatedRequestIsPaidOnce(t *testing.T) {
	s := apitest.NewLockServer(t)
	id := budgetedToken(s, obj{"budget_requests": 2, "budget_refill": "hour"})
	s.CallTwice("POST", id, "auth/token/create", nil, "write").Want(200)
	s.CallTwice("GET", id, selfPath, nil, "read").Want(200).Is("data.budget.requests_left", 0)
	s.Call("GET", id, selfPath, nil, apitest.KeyHeader, "later").Want(429)
	s.Clock = s.Clock.Add(time.Hour)
	s.CallTwice("GET", id, selfPath, nil, "later").Want(200)
	wantRequestsLeft(s, id, 1)
}

func TestLaggingReplicaDoesNotDecideAboutABudget(t *testing.T) {
	s := apitest.NewLockServer(t)
	id := budgetedToken(s, obj{"budget_requests": 1, "budget_refill": "hour", "num_uses": 5})
	path := "sys/grove/budgets/" + s.Get(id, ownBudget).Text("data.id")
	s.Store.Lagging = true
	s.Put(id, "cubbyhole/a", obj{"a": "b"}).Want(204)
	s.Put(id, "cubbyhole/a", obj{"a": "c"}).Refused(429, exhausted).HasHeader("Retry-After", "3600")
	s.WantUses(id, 4)
	s.Post(rootID, path, obj{"requests": 2}).Want(204)
	s.Get(id, selfPath).Want(200)
}

func TestEachTokenOfARoleHasItsOwnBudget(t *testing.T) {
	s := apitest.NewLockServer(t)
	s.Post(rootID, "auth/token/roles/keys", obj{"token_budget_requests": 2, "token_budget_refill": "month"}).Want(204)
	s.Post(rootID, "auth/token/roles/keys", obj{"orphan": true}).Want(204)
	s.Get(rootID, "auth/token/roles/keys").Is("data.token_budget_requests", 2).Is("data.token_budget_refill", "month")
	for _, body := range []obj{{"budget_requests": 0}, {"budget_requests": 100}} {
		key := s.Post(rootID, "auth/token/create/keys", body).Want(200).Text("auth.client_token")
		s.Get(key, selfPath).Want(200)
		s.Get(key, selfPath).Want(200)
		s.Get(key, selfPath).Refused(429, "refills at 2027-02-01T00:00:00Z")
	}
	s.Post(rootID, "auth/token/create/keys", obj{"type": "batch", "policies": arr{"a"}}).Refused(400, "budget of their own")
	s.Post(rootID, "auth/token/roles/keys", obj{"token_budget_requests": 0}).Want(204)
	key := s.Post(rootID, "auth/token/create/keys", nil).Want(200).Text("auth.client_token")
	s.Get(key, ownBudget).Refused(404, "no budget")
}

func TestResizeBudget(t *testing.T) {
	s := apitest.NewLockServer(t)
	id := budgetedToken(s, obj{"budget_requests": 5, "budget_tokens": 9})
	path := "sys/grove/budgets/" + s.Get(id, selfPath).Text("data.budget.id")
	s.Post(s.ChildOf(id, obj{"budget_requests": 9}), path, obj{"requests": 99}).Refused(400, "it is in that budget")
	s.Post(rootID, path, obj{"requests": 2, "refill": "month"}).Want(204)
	s.Get(rootID, path).Is("data.requests_left", 0).Is("data.refill", "month").Is("data.tokens", 9)
	s.Post(rootID, path, obj{"requests": 10}).Want(204)
	wantRequestsLeft(s, id, 7)
	s.Post(rootID, path, obj{"reset": true}).Want(204)
	wantRequestsLeft(s, id, 10)
	s.Post(rootID, path, obj{"requests": 0}).Want(204)
	s.Get(id, selfPath).Want(200).Is("data.budget.requests", nil)

	s.Post(rootID, path, obj{"refill": "day"}).Refused(400, "only with a limit of requests")
	s.Post(rootID, path, obj{"request": 1}).Refused(400, "unknown field")
	s.Post(rootID, path, nil).Refused(400, "nothing to change")
	s.Get(rootID, "sys/grove/budgets/7").Refused(400, "16 hexadecimal digits")
	s.Post(rootID, "auth/token/revoke", obj{"token": id}).Want(204)
	s.Get(rootID, path).Want(404)
	s.Post(rootID, path, obj{"requests": 1}).Refused(404, "ends with its last token")
}

func TestInvalidBudgets(t *testing.T) {
	s := apitest.NewServer(t)
	s.Post(rootID, "auth/token/create", obj{"budget_requests": 1}).Refused(400, "need cluster version")
	s.Post(rootID, "auth/token/roles/r", obj{"token_budget_tokens": 1}).Refused(400, "need cluster version")
	s.RaiseClusterVersion()
	for want, body := range map[string]obj{
		"field budget_requests: want a number": {"budget_requests": -1},
		"field budget_tokens: want a number":   {"budget_tokens": ""},
		"from 1 to 1000000000000000":           {"budget_requests": "1000000000000001"},
		"needs budget_requests":                {"budget_refill": "day"},
		"never, hour, day, month":              {"budget_requests": 1, "budget_refill": "week"},
		"want budget_requests":                 {"budget": 100},
	} {
		s.Post(rootID, "auth/token/create", body).Refused(400, want)
	}
	id := rootID
	for range 8 {
		id = s.ChildOf(id, obj{"budget_requests": 100})
	}
	s.Post(id, "auth/token/create", obj{"budget_requests": 100}).Refused(400, "at most 8 nested budgets")
}

func TestChecksPayFromTheBudget(t *testing.T) {
	s := apitest.NewServer(t).OpenShop(obj{"request_id_header": "X-Request-Id"})
	id := s.ShopToken(obj{"budget_requests": 10, "budget_refill": "hour", "num_uses": 5})
	cost := func(n int) string { return fmt.Sprint(apitest.ReadOrder, "&cost=", n) }
	for range 2 {
		s.ThroughGateway(id, "GET", "/orders/7", "X-Request-Id", "a").Want(200)
		s.Get(id, cost(4)+"&request_id=b").Want(200)
	}
	s.ThroughGateway(id, "GET", "/admin/x").Want(403)
	s.Get(id, cost(0)).Want(200)
	s.Get(id, cost(-1)).Refused(400, "cost: want a number")
	s.Get(id, cost(11)).Refused(429, "has only 10 requests").HasHeader("Retry-After")
	s.Get(id, cost(6)).Refused(429, "has 5 of 10 requests left").HasHeader("Retry-After", "3600")
	s.Post(id, apitest.AuthorizePath, obj{"path": "app/shop/a", "capability": "read", "cost": 5, "request_id": "c"}).
		Want(200).Is("data.token.budget.requests_left", 0)
	s.ThroughGateway(id, "GET", "/orders/7", "X-Request-Id", "a").Want(200)
	s.ThroughGateway(id, "GET", "/orders/7", "X-Request-Id", "d").Refused(429, exhausted).HasHeader("Retry-After", "3600")
	s.WantUses(id, 1)
}

func TestLastUseWithABudgetCanBeRepeated(t *testing.T) {
	s := apitest.NewServer(t).OpenShop()
	id := s.ShopToken(obj{"budget_requests": 10, "num_uses": 1})
	s.Get(id, apitest.ChargeOrder+"a").Want(200)
	s.Get(id, apitest.ChargeOrder+"a").Want(200)
	s.Get(id, apitest.ChargeOrder+"b").Want(401)
}

func TestBatchTokensDoNotShareReceipts(t *testing.T) {
	s := apitest.NewLockServer(t)
	id := budgetedToken(s, obj{"budget_requests": 10})
	s.Put(rootID, "sys/policies/acl/app", obj{"policy": `path "app/*" { capabilities = ["read"] }`}).Want(204)
	for range 2 {
		batch := s.Batch(id, obj{"policies": arr{"app"}})
		s.Get(batch, apitest.ReadOrder+"&request_id=a").Want(200)
		s.Get(batch, apitest.ReadOrder+"&request_id=a").Want(200)
	}
	wantRequestsLeft(s, id, 6)
}

func TestIntrospectionOfAnEmptyBudget(t *testing.T) {
	s := apitest.NewLockServer(t)
	id := budgetedToken(s, obj{"budget_requests": 1})
	s.OAuth("introspect", "token="+id, "Authorization", "Bearer "+rootID).Is("active", true)
	s.Get(id, selfPath).Want(429)
	s.OAuth("introspect", "token="+id, "Authorization", "Bearer "+rootID).Is("active", false)
}

func TestAuditRecordsNameTheBudget(t *testing.T) {
	s := apitest.NewAuditedServer(t)
	s.RaiseClusterVersion()
	s.Enable("f", s.File)
	id := budgetedToken(s.Server, obj{"budget_requests": 1})
	want := s.Get(id, selfPath).Text("data.budget.id")
	s.Get(id, selfPath).Want(429)
	if _, response := s.Last(); response["auth.budget"] != want || !strings.Contains(fmt.Sprint(response["error"]), exhausted) {
		t.Errorf("budget %v and error %v, want %s and %s", response["auth.budget"], response["error"], want, exhausted)
	}
}

func TestExplanationNamesTheBudget(t *testing.T) {
	s := apitest.NewLockServer(t)
	id := budgetedToken(s, obj{"budget_requests": 2, "budget_tokens": 1})
	budget := s.Get(id, selfPath).Text("data.budget.id")
	explain := func(capability, path string) *apitest.Response {
		return s.Post(rootID, "sys/grove/explain", obj{"token": id, "capability": capability, "path": path}).Want(200)
	}
	explain("read", "app/a").Is("data.allowed", true)
	explain("update", "auth/token/create").Is("data.reason", "budget").Is("data.refused_by.name", budget)
	s.Get(id, selfPath).Want(200)
	explain("read", "app/a").Is("data.allowed", false).Is("data.refused_by.name", budget)
	explain("read", selfPath).Is("data.reason", "budget")
	explain("read", ownBudget).Is("data.allowed", true)
	for _, path := range []string{"auth/token/revoke-self", "auth/token/renew-self", "sys/init"} {
		explain("update", path).Is("data.allowed", true)
	}
}

func TestNarrowedTokenSeesItsBudget(t *testing.T) {
	s := apitest.NewLockServer(t)
	id := s.ChildOf(budgetedToken(s, obj{"budget_requests": 3}), obj{"allow": arr{"read:app/a"}})
	wantRequestsLeft(s, id, 2)
}

func TestMisplacedTokenSpendsNoBudget(t *testing.T) {
	s := apitest.NewLockServer(t)
	id := budgetedToken(s, obj{"budget_requests": 3})
	bound := s.ChildOf(id, obj{"bound_cidrs": "10.0.0.0/8"})
	s.Get(bound, selfPath).Want(403)
	s.Put(bound, "cubbyhole/a", obj{"a": "b"}).Want(403)
	wantRequestsLeft(s, id, 2)
}

func TestRevokingAnEndedLeaseIsFree(t *testing.T) {
	s := apitest.NewLockServer(t)
	id := budgetedToken(s, obj{"budget_requests": 1})
	s.Put(id, "sys/leases/revoke", obj{"lease_id": "database/creds/a/b"}).Want(204)
	s.Get(id, selfPath).Want(200).Is("data.budget.requests_left", 0)
	s.Put(id, "sys/leases/revoke", obj{"lease_id": "database/creds/a/b"}).Want(204)
}

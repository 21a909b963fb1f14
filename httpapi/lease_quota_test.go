package httpapi_test

import (
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

const (
	countPath     = "sys/quotas/lease-count/q"
	countExceeded = "lease count quota exceeded"
)

func newCountServer(t *testing.T) *apitest.Server {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines)
	s.RaiseClusterVersion()
	return s
}

func putCount(s *apitest.Server, fields obj) {
	s.Helper()
	s.Post(rootID, countPath, fields).Want(204)
}

func getCount(s *apitest.Server) *apitest.Response {
	s.Helper()
	return s.Get(rootID, countPath).Want(200)
}

func TestLeaseCountManagement(t *testing.T) {
	s := newCountServer(t)
	s.CreateAppRole(nil)
	s.CreateBob("up")
	s.Get(rootID, countPath).Want(404)
	s.List(rootID, "sys/quotas/lease-count").Want(404)
	for _, c := range []struct {
		fields obj
		want   string
	}{
		{obj{"path": "auth/m"}, "max_leases"},
		{obj{"max_leases": 0}, "max_leases"},
		{obj{"max_leases": -1}, "max_leases"},
		{obj{"max_leases": 1, "max_leases_per_entity": 1 << 40}, "max_leases_per_entity"},
		{obj{"max_leases": 1, "path": "none"}, "invalid mount path"},
		{obj{"max_leases": 1, "path": "app/shop"}, "invalid mount path"},
		{obj{"max_leases": 1, "path": "auth/up", "role": "r"}, "role-based"},
	} {
		s.Post(rootID, countPath, c.fields).Refused(400, c.want)
	}
	putCount(s, obj{"path": "auth/m", "role": "r", "max_leases": 3, "max_leases_per_entity": 2})
	putCount(s, obj{"max_leases": 4})
	getCount(s).Is("data", obj{
		"type": "lease-count", "name": "q", "path": "auth/m/", "role": "r", "inheritable": false, "max_leases": 4, "max_leases_per_entity": 2, "counter": 0,
	})
	s.Post(rootID, countPath+"2", obj{"path": "auth/m", "role": "R", "max_leases": 1}).Refused(400, `"q"`)
	putCount(s, obj{"path": "", "max_leases": 5})
	getCount(s).Is("data.role", "").Is("data.inheritable", true).Is("data.max_leases_per_entity", nil)
	s.List(rootID, "sys/quotas/lease-count").Want(200).Is("data.keys", []string{"q"}).Is("data.key_info.q.max_leases", 5)
	s.Delete(rootID, countPath).Want(204)
	s.Get(rootID, countPath).Want(404)
}

func TestRefusedLoginKeepsItsSecretID(t *testing.T) {
	s := newCountServer(t)
	roleID, secretID := s.CreateAppRole(obj{"secret_id_num_uses": 2})
	login := func() *apitest.Response {
		return s.Post("", "auth/m/login", obj{"role_id": roleID, "secret_id": secretID})
	}
	first := login().Want(200).Text("auth.client_token")
	putCount(s, obj{"path": "auth/m", "role": "R", "max_leases": 1})
	getCount(s).Is("data.counter", 1)
	login().Refused(429, `request path "auth/m/login": `+countExceeded)
	s.Post(rootID, "auth/m/role/r", obj{"token_type": "batch"}).Want(204)
	login().Refused(429, countExceeded)
	s.Post(first, "auth/token/revoke-self", nil).Want(204)
	login().Want(200)
	getCount(s).Is("data.counter", 0)
}

func TestFullGlobalQuota(t *testing.T) {
	s := newCountServer(t)
	child := obj{"policies": []string{"default"}}
	limited := s.TokenWithPolicy(`path "sys/*" { capabilities = ["read", "update", "delete"] }`, obj{"num_uses": 2})
	doomed := s.Token(apitest.Merged(child, obj{"display_name": "doomed"}))
	putCount(s, obj{"max_leases": 2})
	create := func() *apitest.Response {
		return s.Call("POST", rootID, "auth/token/create", child, "Idempotency-Key", "0123456789abcdef")
	}
	create().Refused(429, countExceeded)
	s.Post(rootID, "auth/token/create", apitest.Merged(child, obj{"type": "batch"})).Refused(429, countExceeded)
	s.Call("POST", limited, "sys/wrapping/wrap", obj{"a": "b"}, apitest.WrapHeader, "60").Refused(429, countExceeded)
	s.Call("GET", rootID, "sys/mounts", nil, apitest.WrapHeader, "60").Refused(429, countExceeded)
	s.Post(rootID, "auth/token/create", obj{"policies": []string{"root"}}).Want(200)

	s.Call("POST", rootID, "sys/grove/tokens/revoke", obj{"filter": `display_name == "token-doomed"`}, apitest.WrapHeader, "60").Want(200)
	s.Get(doomed, "auth/token/lookup-self").Want(403)
	putCount(s, obj{"max_leases": 3})
	create().Want(200) // the key has not remembered the refusal
	s.Delete(limited, countPath).Want(204)
}

func TestLeaseQuotaOfATokenRoleIgnoresItsPathSuffix(t *testing.T) {
	s := newCountServer(t)
	s.Post(rootID, "auth/token/roles/ci", obj{"allowed_policies": "default", "path_suffix": "release-1"}).Want(204)
	putCount(s, obj{"path": "auth/token/create/ci", "max_leases": 1})
	s.Post(rootID, "auth/token/create/ci", nil).Want(200)
	s.Post(rootID, "auth/token/create/ci", nil).Refused(429, countExceeded)
	s.Token(obj{"policies": []string{"default"}})
}

func TestRefusedLeaseMakesNoResource(t *testing.T) {
	s, bank := apitest.NewLeaseServer(t)
	s.RaiseClusterVersion()
	putCount(s, obj{"path": "bank", "max_leases": 2})
	id := s.Get(rootID, "bank/creds/a").Want(200).Text("lease_id")
	s.Call("GET", rootID, "bank/creds/b", nil, apitest.WrapHeader, "60").Refused(429, countExceeded) // it needs two places
	s.Get(rootID, "bank/creds/c").Want(200)
	limited := s.TokenWithPolicy(`path "bank/*" { capabilities = ["read"] }`, obj{"num_uses": 3})
	s.Get(limited, "bank/creds/d").Refused(429, countExceeded)
	s.WantUses(limited, 3)
	if len(bank.Made) != 2 {
		t.Errorf("made %q, want a and c", bank.Made)
	}
	s.Put(rootID, "sys/leases/revoke", obj{"lease_id": id, "sync": false})
	getCount(s).Is("data.counter", 1)
}

func TestLeaseQuotaForEachEntity(t *testing.T) {
	s := newCountServer(t)
	s.CreateBob("a")
	s.CreateBob("b")
	putCount(s, obj{"max_leases_per_entity": 1})
	s.Post(rootID, "sys/quotas/lease-count/mount", obj{"path": "auth/a", "max_leases": 9}).Want(204)
	entity := s.Login("a", "pw").Want(200).Text("auth.entity_id")
	s.Login("a", "pw").Refused(429, "for the entity "+entity)
	s.Login("b", "pw").Want(200)
	s.Get(rootID, countPath+"?entity_id="+entity).Want(200).Is("data.counter", 2).Is("data.entity_counter", 1)
	s.Get(rootID, countPath+"?entity_id=bob").Refused(400, "entity_id")
	metrics := string(s.Get(rootID, "sys/metrics?format=prometheus").Want(200).Raw)
	for _, want := range []string{`grove_lease_quota_counter{quota="q"} 2`, `grove_lease_quota_max{quota="mount"} 9`, `grove_lease_quota_refusals_total{quota="q"} 1`} {
		if !strings.Contains(metrics, want) {
			t.Errorf("the metrics lack %s", want)
		}
	}
}

func TestOrphansAndExplanationsKnowTheLimitOfAnEntity(t *testing.T) {
	s := newCountServer(t)
	s.Put(rootID, "sys/policies/acl/maker", obj{"policy": `path "auth/token/*" { capabilities = ["update"] }`}).Want(204)
	s.CreateBob("up", obj{"token_policies": "maker"})
	putCount(s, obj{"max_leases_per_entity": 2})
	bob := s.Login("up", "pw").Want(200).Text("auth.client_token")
	question := obj{"token": bob, "capability": "update", "path": "auth/token/create"}
	s.Post(rootID, "sys/grove/explain", question).Want(200).Is("data.allowed", true)
	s.Post(bob, "auth/token/create-orphan", nil).Want(200)
	s.Post(bob, "auth/token/create-orphan", nil).Refused(429, countExceeded)
	s.Post(rootID, "sys/grove/explain", question).Want(200).Is("data.allowed", false).Is("data.reason", "lease_count_quota").Is("data.refused_by.name", "q")
}

func TestFullQuotaHidesTheGuessesOfALockedOutUser(t *testing.T) {
	s := newCountServer(t)
	s.CreateBob("up")
	s.Login("up", "pw").Want(200)
	putCount(s, obj{"path": "auth/up", "max_leases": 1})
	for range 5 {
		s.Login("up", "wrong").Want(400)
	}
	for _, kind := range []string{"service", "batch"} {
		s.Post(rootID, "sys/auth/up/tune", obj{"token_type": kind}).Want(204)
		s.Login("up", "pw").Refused(403, "permission denied")
	}
}

func TestAuditRecordNamesTheLeaseQuota(t *testing.T) {
	s := apitest.NewAuditedServer(t)
	s.RaiseClusterVersion()
	s.Enable("file", s.File)
	s.Token(obj{"policies": []string{"default"}})
	putCount(s.Server, obj{"max_leases": 1})
	s.Post(rootID, "auth/token/create", obj{"policies": []string{"default"}}).Want(429)
	_, response := s.Last()
	if text, _ := response["error"].(string); !strings.Contains(text, `the quota "q"`) {
		t.Errorf("got the record %v, want an error that names the quota", response)
	}
}

func TestFullQuotaBlocksNoWrappedRevocationOfAHolder(t *testing.T) {
	s := newCountServer(t)
	holder := s.TokenWithPolicy(`path "*" { capabilities = ["read", "update"] }`)
	child := s.ChildOf(holder, nil)
	putCount(s, obj{"max_leases": 1})
	s.Call("POST", holder, "sys/grove/own/tokens/revoke", obj{"token": child}, "X-Vault-Wrap-TTL", "1m").Want(200).Is("wrap_info", nil).Is("data", nil)
	s.Get(child, "auth/token/lookup-self").Want(403)
}

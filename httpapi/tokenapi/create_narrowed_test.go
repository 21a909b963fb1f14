package tokenapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apitest"
)

const shopPolicy = `path "app/*" { capabilities = ["read", "update"] }
	path "auth/token/create*" { capabilities = ["update"] }`

// addShopPolicies writes the policies shop and no-payroll.
func addShopPolicies(s *apitest.Server) *apitest.Server {
	s.Helper()
	putPolicy(s, "shop", shopPolicy)
	putPolicy(s, "no-payroll", `path "app/payroll/*" { capabilities = ["deny"] }`)
	return s
}

func putPolicy(s *apitest.Server, name, text string) {
	s.Helper()
	s.Put(rootID, "sys/policies/acl/"+name, obj{"policy": text}).Want(204)
}

// newDelegationServer returns a new cluster with the policies of addShopPolicies.
func newDelegationServer(t *testing.T) *apitest.Server {
	s := apitest.NewServer(t)
	s.RaiseClusterVersion()
	return addShopPolicies(s)
}

func createBy(s *apitest.Server, creator, route string, body obj) string {
	s.Helper()
	return s.Post(creator, "auth/token/"+route, body).Want(200).Text("auth.client_token")
}

func wantRead(s *apitest.Server, id, path string, status int) {
	s.Helper()
	s.Get(id, "sys/grove/authorize?capability=read&path="+path).Want(status)
}

func TestNarrowedTokenIsUseful(t *testing.T) {
	t.Parallel()
	s := newDelegationServer(t)
	for name, creator := range map[string]string{"root": rootID, "owner": s.Token(obj{"policies": arr{"shop"}})} {
		id := createBy(s, creator, "create", obj{"allow": arr{"read:app/orders/*", "update, read:/app/cart"}, "deny": "app/orders/7", "max_depth": 2})
		wantRead(s, id, "app/orders/1", 200)
		wantRead(s, id, "app/orders/7", 403)
		wantRead(s, id, "app/stock", 403)
		s.Post(id, "auth/token/create", nil).Want(403)
		s.Get(id, "sys/policies/acl/shop").Want(403)
		lookup := s.Get(id, "auth/token/lookup-self").Want(200)
		want := `"limits":{"max_depth":2,"rules":[{"allow":["read,update:app/cart","read:app/orders/*"],"deny":["app/orders/7"]}]}`
		if !strings.Contains(string(lookup.Raw), want) || lookup.At("data.expire_time") == nil {
			t.Errorf("child of %s: got %s, want an expiring token with %s", name, lookup.Raw, want)
		}
		got := s.Post(id, "sys/capabilities-self", obj{"path": "app/orders/1"}).Want(200).Is("data.capabilities", arr{"read"})
		if !strings.Contains(string(got.Raw), "inline rules or its ancestors limit it") {
			t.Errorf("the capabilities do not mention the limits: %s", got.Raw)
		}
		s.Get(id, "sys/internal/ui/resultant-acl").Want(200).Is("data.root", false)
		s.Post(id, "auth/token/renew-self", nil).Want(200)
		s.Post(id, "auth/token/revoke-self", nil).Want(204)
	}
}

func TestManyBoundAddresses(t *testing.T) {
	t.Parallel()
	s := newDelegationServer(t)
	blocks := []string{"192.0.2.0/24"} // the address of the test's client
	for i := range 4095 {
		blocks = append(blocks, fmt.Sprintf("10.%d.%d.0/24", i/256, i%256))
	}
	parent := s.Token(obj{"bound_cidrs": blocks})
	s.Post(parent, "auth/token/create", obj{"bound_cidrs": blocks[1:]}).Want(200)
	s.Post(parent, "auth/token/create", obj{"bound_cidrs": "10.16.0.0/24"}).Refused(400, "want addresses within")
	s.Post(rootID, "auth/token/create", obj{"bound_cidrs": append(blocks, "::1")}).Refused(400, "want 1 to 4096 addresses")
}

func TestNarrowingRefusesBadInput(t *testing.T) {
	t.Parallel()
	s := newDelegationServer(t)
	for want, bodies := range map[string][]obj{
		"want 1 to 128 rules":   {{"allow": arr{}}, {"allow": nil}, {"deny": arr{}}},
		"field allow":           {{"allow": ""}, {"allow": "app/*"}, {"allow": "write:app"}, {"allow": "deny:app"}, {"allow": "read:"}},
		"never matches":         {{"deny": "app/*/x"}, {"deny": "/v1/app"}, {"allow": "read:a//b"}},
		"without capabilities":  {{"deny": "read:app/x"}},
		"does not separate":     {{"deny": "app/a,app/b"}},
		"have no templates":     {{"deny": "app/{{identity.entity.id}}"}},
		"control character":     {{"allow": "read:a\x1b[2J"}},
		"more than 1024 bytes":  {{"deny": strings.Repeat("x", 1025)}},
		"field max_depth: want": {{"max_depth": -1}, {"max_depth": ""}, {"max_depth": nil}, {"max_depth": 1 << 20}},
		"field bound_cidrs":     {{"bound_cidrs": ""}, {"bound_cidrs": "10.0.0.0/33"}},
	} {
		for _, body := range bodies {
			s.Post(rootID, "auth/token/create", body).Refused(400, want)
		}
	}
	apitest.NewServer(t).Post(rootID, "auth/token/create", obj{"max_depth": 0}).Refused(400, "need cluster version 6")
}

func TestDenyNamesAPathOfVersionedKV(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.Apply(&fsm.SetClusterVersion{Version: acl.NameDenyVersion - 1})
	addShopPolicies(s)
	s.Post(rootID, "sys/mounts/team", obj{"type": "kv-v2"}).Want(204)
	for _, name := range []string{"prod/*", "prod/db", "prod*", "database/+", "config/*"} {
		s.Post(rootID, "auth/token/create", obj{"deny": "team/" + name}).Refused(400, "deny team/+/"+name+" instead")
	}
	for _, name := range []string{"*", "data/prod/*", "de*", "metadata", "config"} {
		createBy(s, rootID, "create", obj{"deny": "team/" + name})
	}
	stranger := s.Token(obj{"policies": arr{"shop"}})
	createBy(s, stranger, "create", obj{"deny": "team/prod/*"})

	s.Post(rootID, "team/data/prod/db", obj{"data": obj{"password": "x"}}).Want(200)
	s.RaiseClusterVersion()
	for _, pattern := range []string{"team/+/prod/*", "team/prod/*"} {
		id := createBy(s, rootID, "create", obj{"deny": pattern})
		for _, section := range []string{"data", "metadata", "subkeys"} {
			s.Get(id, "team/"+section+"/prod/db").Want(403)
		}
	}
}

func TestRotationShedsNoCeiling(t *testing.T) {
	t.Parallel()
	s := newDelegationServer(t)
	putPolicy(s, "rotate", `path "sys/grove/keys/rotate" { capabilities = ["update", "sudo"] }`)
	s.Post(rootID, "auth/token/roles/plain", obj{"orphan": true}).Want(204)
	s.Post(rootID, "auth/token/roles/wide", obj{"allowed_policies": arr{"shop"}}).Want(204)
	owner, shop := s.Token(obj{"policies": arr{"shop", "no-payroll", "rotate"}}), obj{"policies": arr{"shop"}}
	belowRole := createBy(s, createBy(s, owner, "create/wide", nil), "create", nil)
	s.Post(rootID, "auth/token/roles/wide", obj{"allowed_policies": arr{"rotate"}}).Want(204)

	for _, id := range []string{createBy(s, rootID, "create/plain", shop), belowRole} {
		wantRead(s, id, "app/payroll/1", 200)
		s.Post(owner, rotateAccessor, obj{"accessor": accessorOf(s, id)}).Refused(403, "do not limit this one")
	}
	for _, id := range []string{createBy(s, owner, "create/plain", shop), createBy(s, createBy(s, owner, "create", shop), "create", nil)} {
		key := s.Post(owner, rotateAccessor, obj{"accessor": accessorOf(s, id)}).Want(200).Text("auth.client_token")
		wantRead(s, key, "app/payroll/1", 403)
	}
}

func TestNoWayOfMakingATokenShedsNarrowing(t *testing.T) {
	t.Parallel()
	s := newDelegationServer(t)
	s.Post(rootID, "auth/token/roles/wide", obj{
		"allowed_policies": arr{"shop"}, "orphan": true, "allowed_entity_aliases": arr{"*"}, "token_bound_cidrs": arr{"192.0.0.0/8"},
	}).Want(204)
	creator := s.Token(obj{"allow": arr{"read:app/a", "update,sudo:auth/token/create*"}, "bound_cidrs": "192.0.2.0/24", "max_depth": 1})
	shop := obj{"policies": arr{"shop"}}
	wrapper := s.Wrapped("POST", creator, "auth/token/create", shop).Text("wrap_info.token")
	for name, id := range map[string]string{
		"root policy":  createBy(s, creator, "create", nil),
		"sudo":         createBy(s, creator, "create", shop),
		"wider rules":  createBy(s, creator, "create", obj{"allow": arr{"read,update:*"}, "max_depth": 9}),
		"no_parent":    createBy(s, creator, "create", obj{"no_parent": true}),
		"orphan":       createBy(s, creator, "create-orphan", shop),
		"role":         createBy(s, creator, "create/wide", nil),
		"alias":        createBy(s, creator, "create/wide", obj{"entity_alias": "amy"}),
		"batch":        createBy(s, creator, "create", obj{"policies": arr{"shop"}, "type": "batch"}),
		"batch orphan": createBy(s, creator, "create-orphan", obj{"policies": arr{"shop"}, "type": "batch"}),
		"wrapped":      s.Unwrap(rootID, wrapper).Text("auth.client_token"),
	} {
		t.Log(name)
		wantRead(s, id, "app/a", 200)
		wantRead(s, id, "app/b", 403)
		s.Get(id, "auth/token/lookup-self").Is("data.limits.max_depth", 0.0).Is("data.bound_cidrs", arr{"192.0.2.0/24"})
		s.Post(id, "auth/token/create-orphan", nil).Want(400)
	}
	s.Post(creator, "auth/token/create", obj{"bound_cidrs": "192.0.0.0/16"}).Refused(400, "within those of the creator")
	s.Post(rootID, "auth/token/roles/far", obj{"token_bound_cidrs": arr{"10.0.0.0/8"}}).Want(204)
	s.Post(creator, "auth/token/create/far", nil).Refused(400, "outside of those to which the creator is bound")

	child := createBy(s, creator, "create", nil)
	s.Post(rootID, "auth/token/revoke-orphan", obj{"token": creator}).Want(204)
	wantRead(s, child, "app/b", 403)
	s.Post(child, "auth/token/create", nil).Refused(400, "max_depth")
	s.Remote = "192.0.3.1:1"
	s.Get(child, "auth/token/lookup-self").Want(403)
}

func TestOtherSystemsSeeNoWholePoliciesOfANarrowedToken(t *testing.T) {
	t.Parallel()
	s := newDelegationServer(t)
	id := s.Token(obj{"allow": arr{"read:*"}})
	s.Get(id, "identity/oidc/token/any").Refused(403, "gets no identity token")
	id = s.Token(obj{"policies": arr{"shop"}, "allow": arr{"read:app/a"}})
	s.Post(id, "sys/grove/authorize", obj{"path": "app/a", "capability": "read"}).Is("data.token.policies", arr{})
	s.Post(rootID, "sys/grove/oauth2/introspect", obj{"token": id}).Want(200).Is("active", true).Is("scope", nil)
	s.Post(rootID, "sys/grove/oauth2/introspect", obj{"token": id, "scope": "shop"}).Is("active", false)
}

func TestLimitsAreBounded(t *testing.T) {
	t.Parallel()
	s := newDelegationServer(t)
	id := s.Token(obj{"policies": arr{"shop"}})
	for i := range token.MaxRuleSets {
		id = createBy(s, id, "create", obj{"deny": fmt.Sprint("app/", i)})
	}
	createBy(s, id, "create", obj{"deny": "app/0"}) // an equal set is stored once
	s.Post(id, "auth/token/create", obj{"deny": "app/x"}).Refused(400, "at most 128 inline rules from at most 16 creations")

	policies := arr{"shop"}
	for i := range token.MaxCeilings + 1 {
		policies = append(policies, fmt.Sprint("p", i))
	}
	id = s.Token(obj{"policies": policies})
	for range token.MaxCeilings {
		policies = policies[:len(policies)-1]
		id = createBy(s, id, "create", obj{"policies": policies})
	}
	s.Post(id, "auth/token/create", obj{"policies": arr{"shop"}}).Refused(400, "at most 32 ancestors")

	s.Post(rootID, "sys/grove/delegation", obj{"enforce": false}).Want(204)
	deep := s.Post(id, "auth/token/create", obj{"policies": arr{"shop"}}).Want(200).Text("auth.accessor")
	s.Post(rootID, "sys/grove/delegation", obj{"enforce": true}).Refused(400, deep+" cannot be limited")
}

func TestQuotasCountANarrowedRootToken(t *testing.T) {
	t.Parallel()
	s := newDelegationServer(t)
	s.Post(rootID, "sys/quotas/lease-count/one", obj{"path": "auth/token/create", "max_leases": 1}).Want(204)
	agent := s.Token(obj{"allow": "update:auth/token/create"})
	s.Post(agent, "auth/token/create", nil).Refused(429, "lease count quota exceeded")
	s.Post(rootID, "auth/token/create", nil).Want(200)
}

func TestEqualChildrenStoreNoLimits(t *testing.T) {
	t.Parallel()
	s := newDelegationServer(t)
	owner := s.Token(obj{"policies": arr{"shop"}})
	for _, id := range []string{owner, createBy(s, owner, "create", nil), createBy(s, owner, "create-orphan", nil)} {
		accessor := token.Accessor(s.Get(id, "auth/token/lookup-self").Text("data.accessor"))
		s.Store.View(func(m *fsm.Machine) {
			if rec, ok := m.LookupAccessor(accessor, 0); !ok || rec.Limits != "" || rec.Login.CountEntities() > 0 || !rec.Orphan() && !rec.Login.IsZero() {
				t.Errorf("got %+v, want a token without limits and entities", rec)
			}
		})
	}
}

func TestExplainNamesTheLimit(t *testing.T) {
	t.Parallel()
	s := newDelegationServer(t)
	accessorOf := func(id string) string { return s.Get(id, "auth/token/lookup-self").Text("data.accessor") }
	owner := s.Token(obj{"policies": arr{"shop", "no-payroll"}})
	job := createBy(s, createBy(s, owner, "create", obj{"policies": arr{"shop"}}), "create", obj{"deny": "app/a", "max_depth": 1})
	for _, kind := range []string{"service", "batch"} {
		agent := createBy(s, job, "create", obj{"type": kind, "allow": arr{"read:app/*", "update:auth/token/create"}})
		explain := func(capability, path string) *apitest.Response {
			return s.Post(rootID, "sys/grove/explain", obj{"token": agent, "capability": capability, "path": path}).Want(200)
		}
		explain("read", "app/b").Is("data.allowed", true).Is("data.refused_by", nil)
		explain("read", "app/a").Is("data.reason", "inline_rule").Is("data.refused_by.name", "app/a").Is("data.refused_by.accessor", accessorOf(job))
		explain("read", "app/A").Is("data.reason", "inline_rule")
		explain("update", "app/b").Is("data.allowed", false).Is("data.reason", "inline_rule")
		explain("update", "auth/token/create").Is("data.reason", "max_depth")
		explain("read", "app/payroll/1").Is("data.reason", "ancestor").Is("data.refused_by.message",
			"the ancestor "+accessorOf(owner)+" may not make this request: see the rule for app/payroll/* in its policy no-payroll, line 1")
	}
	s.Put(rootID, "sys/grove/locks/all", obj{"filter": `"shop" in policies`, "reason": "test"})
	s.Post(rootID, "sys/grove/explain", obj{"token": job, "capability": "read", "path": "app/b"}).Is("data.refused_by.kind", "lock").Is("data.refused_by.name", "all")
}

func TestAuditRecordsLimits(t *testing.T) {
	t.Parallel()
	s := apitest.NewAuditedServer(t)
	s.RaiseClusterVersion()
	s.Enable("f", s.File)
	id := s.Token(obj{"allow": arr{"read:app/*"}, "deny": arr{"app/x"}, "max_depth": 0})
	if _, rs := s.Last(); fmt.Sprint(rs["response.auth.limits.rules"]) != "[read:app/* deny:app/x]" {
		t.Errorf("the record of the creation lacks the rules: %v", rs)
	}
	for _, path := range []string{"sys/mounts", "sys/grove/authorize?capability=read&path=app/x"} {
		s.Get(id, path).Want(403)
		if _, rs := s.Last(); rs["auth.policy_results.refused_by_limits"] != true || rs["auth.limits.max_depth"] != 0.0 {
			t.Errorf("the record of the refusal of %s lacks the limits: %v", path, rs)
		}
	}
}

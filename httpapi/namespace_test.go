package httpapi_test

import (
	"fmt"
	"path"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/httpapi/apitest"
)

// tenant sends requests to one namespace with one token.
type tenant struct {
	s           *apitest.Server
	path, token string
}

// newRootTenant starts a server, and returns its root token in the root namespace.
func newRootTenant(t *testing.T) tenant {
	s := apitest.NewServer(t, apitest.AllEngines)
	s.RaiseClusterVersion()
	return tenant{s: s, token: apitest.RootID}
}

func (n tenant) call(method, route string, body any, headers ...string) *apitest.Response {
	n.s.Helper()
	if method == "PATCH" {
		headers = append(headers, "Content-Type", "application/merge-patch+json")
	}
	return n.s.Call(method, n.token, route, body, append(headers, "X-Vault-Namespace", n.path)...)
}

func (n tenant) get(route string) *apitest.Response { n.s.Helper(); return n.call("GET", route, nil) }

func (n tenant) post(route string, body obj) *apitest.Response {
	n.s.Helper()
	return n.call("POST", route, body)
}

// set makes a write that must succeed.
func (n tenant) set(route string, body obj) *apitest.Response {
	n.s.Helper()
	rs := n.post(route, body)
	if rs.Status >= 300 {
		rs.Want(200)
	}
	return rs
}

func (n tenant) as(token string) tenant { n.token = token; return n }

func (n tenant) at(other tenant) tenant { n.path = other.path; return n }

func (n tenant) child(name string) tenant {
	n.s.Helper()
	n.set("sys/namespaces/"+name, nil)
	n.path = path.Join(n.path, name)
	return n
}

// holder returns a token of the namespace whose policy, besides default, has these rules.
func (n tenant) holder(policy, rules string, more ...obj) tenant {
	n.s.Helper()
	n.set("sys/policies/acl/"+policy, obj{"policy": rules})
	body := apitest.Merged(obj{"policies": []string{policy}, "ttl": "1h"}, more...)
	return n.as(n.set("auth/token/create", body).Text("auth.client_token"))
}

const everything = `path "*" { capabilities = ["create", "read", "update", "patch", "delete", "list", "sudo"] }`

func (n tenant) admin() tenant { n.s.Helper(); return n.holder("admin", everything) }

func (n tenant) withSecret() tenant {
	n.s.Helper()
	n.set("sys/mounts/kv", obj{"type": "kv"})
	n.set("kv/s", obj{"home": n.path})
	return n
}

// settle applies entries until no clean-up is left, and checks the invariants.
func (n tenant) settle() {
	n.s.Helper()
	for i := 0; n.s.Store.Leader.ReclaimPending(); i++ {
		if n.s.Apply(&fsm.Tick{}); i == 1000 {
			n.s.Fatal("the clean-up does not end")
		}
	}
	if err := n.s.Store.Leader.Check(); err != nil {
		n.s.Fatal(err)
	}
}

func TestNamespaceAddresses(t *testing.T) {
	t.Parallel()
	root := newRootTenant(t).withSecret()
	dev := root.child("team").withSecret().child("dev").withSecret()
	for _, c := range [][3]string{
		{"team/dev", "kv/s", "team/dev"}, {"/team/", "dev/kv/s", "team/dev"}, {"", "team/dev/kv/s", "team/dev"},
		{"root", "team/kv/s", "team"}, {"root", "kv/s", ""},
	} {
		tenant{root.s, c[0], root.token}.get(c[1]).Want(200).Is("data.home", c[2])
	}
	for _, header := range []string{"none", "team/none", "team/kv", "team//dev", "Team"} {
		tenant{root.s, header, root.token}.get("kv/s").Refused(404, "namespace not found")
	}
	dev.get("sys/audit").Refused(400, "only in the root namespace")
	dev.get("sys/seal-status").Want(200)
	root.post("sys/mounts/team/kv2", obj{"type": "kv"}).Refused(400, `in use by the namespace "team/"`)
	root.post("sys/remount", obj{"from": "kv", "to": "team"}).Refused(400, "in use by the namespace")
	root.post("sys/namespaces/kv", nil).Refused(400, "already in use")
	for _, name := range []string{"root", "ROOT", "sys", "auth", "a%20b", ".a", "a+", strings.Repeat("a", 65)} {
		root.post("sys/namespaces/"+name, nil).Refused(400, "the name of a namespace")
	}
	root.post("sys/namespaces/team/x", nil).Refused(400, "has a slash")
}

func TestNamespaceOnALaggingNode(t *testing.T) {
	t.Parallel()
	root := newRootTenant(t)
	team := root.child("team").withSecret()
	root.s.Store.Restart()
	team.get("kv/s").Want(200)
	root.s.Store.Restart()
	root.get("team/kv/s").Refused(503, "send the request again")
	root.get("team/kv/s").Want(200)

	root.s.Store.Lagging = true
	key := root.set("sys/namespaces/api-lock/lock/team", nil).Text("data.unlock_key")
	team.post("kv/s", obj{"home": "changed"}).Want(423)
	root.set("sys/namespaces/api-lock/unlock/team", obj{"unlock_key": key})
	team.post("kv/other", obj{"a": "b"}).Want(204)
	team.get("kv/s").Is("data.home", "team")
}

func TestPolicyChangeInANamespaceMakesAWriteStale(t *testing.T) {
	t.Parallel()
	team := newRootTenant(t).child("team").withSecret()
	writer := team.holder("app", everything)
	writer.set("kv/s", obj{"a": "b"})
	team.s.Store.Lagging = true
	team.set("sys/policies/acl/app", obj{"policy": `path "kv/*" { capabilities = ["read"] }`})
	writer.post("kv/s", obj{"a": "c"}).Want(403)
}

func TestNoNameReachesAnotherNamespace(t *testing.T) {
	t.Parallel()
	root := newRootTenant(t).withSecret()
	red, blue := root.child("red").withSecret(), root.child("blue").withSecret()
	red.admin()
	key := namespace.ID(root.get("sys/namespaces/red").Text("data.id")).Key
	for _, n := range []tenant{root, blue} {
		names := []string{"admin", "red/admin", "../red/admin", key("admin")}
		holder := n.as(n.set("auth/token/create", obj{"policies": names}).Text("auth.client_token"))
		holder.get("kv/s").Want(403)
		holder.at(red).get("kv/s").Want(403)
	}
	root.post("identity/group", obj{"name": key("staff")}).Refused(400, "reserved for namespaces")
	blue.post("identity/group", obj{"name": key("staff")}).Refused(400, "control characters")
	red.get("identity/group/name/staff").Want(404)
	red.get("kv/s").Is("data.home", "red")
}

func TestRulesAreRelativeToTheNamespaceOfTheirPolicy(t *testing.T) {
	t.Parallel()
	team := newRootTenant(t).child("team")
	dev := team.child("dev").withSecret()
	lead := team.holder("lead", `
		path "kv/*" { capabilities = ["read"] }
		path "auth/token/create" { capabilities = ["update", "sudo"] }
		path "dev/auth/token/create" { capabilities = ["update"] }
		path "dev/sys/policies/acl/App" { capabilities = ["update"] }`)
	lead.at(dev).get("kv/s").Want(403)
	lead.at(dev).post("auth/token/create", nil).Refused(400, "sudo privileges required")
	lead.at(dev).post("sys/policies/acl/app", obj{"policy": everything}).Want(204)

	admin := team.admin()
	admin.at(dev).set("auth/token/create", nil).Is("auth.policies", []any{"default"})
	narrowed := admin.as(admin.set("auth/token/create", obj{"max_depth": 3}).Text("auth.client_token"))
	narrowed.at(dev).post("auth/token/create", nil).Refused(400, "cannot create tokens in a child namespace")
	if warning := admin.set("sys/namespaces/prod", nil).Raw; !strings.Contains(warning, "grant access in the new namespace") ||
		!strings.Contains(warning, "admin") || strings.Contains(warning, "lead") {
		t.Errorf("got %s, want a warning that names only the policy admin", warning)
	}
}

func TestNamespaceRefusesWhatNeedsTheRootNamespace(t *testing.T) {
	t.Parallel()
	root := newRootTenant(t)
	team := root.child("team")
	const refusal = "only in the root namespace"
	team.post("auth/token/create", obj{"policies": []string{"root"}}).Refused(400, refusal)
	team.post("auth/token/create", obj{"id": "chosen"}).Refused(400, refusal)
	team.post("auth/token/roles/keys", obj{"key_prefix": "shop", "orphan": true}).Refused(400, refusal)
	team.post("sys/mounts/sys/tune", obj{"audit_non_hmac_request_keys": "token"}).Refused(400, refusal)
	team.call("DELETE", "sys/policies/acl/default", nil).Want(400)
	team.call("DELETE", "sys/auth/token", nil).Want(400)
	team.post("sys/policies/acl/root", obj{"policy": everything}).Want(400)
}

func TestLockStopsTokensAtEveryAddress(t *testing.T) {
	t.Parallel()
	root := newRootTenant(t)
	team := root.child("team")
	dev := team.child("dev").withSecret()
	admin, service, batch := team.admin(), dev.admin(), dev.holder("admin", everything, obj{"type": "batch"})
	wrapped := service.call("GET", "kv/s", nil, apitest.WrapHeader, "60").Text("wrap_info.token")
	service.call("POST", "kv/once", obj{"a": "b"}, "Idempotency-Key", "k").Want(204)

	key := admin.set("sys/namespaces/api-lock/lock", nil).Text("data.unlock_key")
	for _, n := range []tenant{admin, service, batch} {
		n.get("auth/token/lookup-self").Want(423)
		n.at(root).get("auth/token/lookup-self").Want(423)
	}
	root.as(wrapped).post("sys/wrapping/unwrap", nil).Want(423)
	service.call("POST", "kv/once", obj{"a": "b"}, "Idempotency-Key", "k").Want(423)
	service.post("sys/namespaces/api-lock/unlock", obj{"unlock_key": key}).Want(423)
	admin.post("sys/namespaces/api-lock/unlock", nil).Refused(400, "missing unlock_key")
	admin.post("sys/namespaces/api-lock/unlock", obj{"unlock_key": "wrong"}).Refused(400, "incorrect unlock key")
	admin.set("sys/namespaces/api-lock/unlock", obj{"unlock_key": key})
	batch.get("kv/s").Want(200)
	root.as(wrapped).post("sys/wrapping/unwrap", nil).Want(200).Is("data.home", "team/dev")
}

func TestAncestorRemovesAccessThroughALock(t *testing.T) {
	t.Parallel()
	root := newRootTenant(t)
	team := root.child("team")
	dev := team.child("dev").withLeases()
	admin, byValue, byAccessor := team.admin(), dev.admin(), dev.admin()
	accessor := byAccessor.get("auth/token/lookup-self").Text("data.accessor")
	lease := dev.set("ssh/creds/r", obj{"ip": "127.0.0.1"}).Text("lease_id")
	admin.post("sys/namespaces/api-lock/lock", obj{"path": "dev"}).Refused(400, "not in the body")
	key := admin.set("sys/namespaces/api-lock/lock", nil).Text("data.unlock_key")

	admin.post("auth/token/revoke", obj{"token": byValue.token}).Want(423)
	admin.post("sys/namespaces/api-lock/lock", nil).Want(423)
	dev.post("auth/token/create", nil).Want(423)
	root.set("auth/token/revoke", obj{"token": byValue.token})
	root.set("auth/token/revoke-accessor", obj{"accessor": accessor})
	root.set("sys/leases/revoke", obj{"lease_id": lease, "sync": false})
	dev.set("sys/leases/revoke-force/ssh", nil)

	ownKey := team.set("sys/namespaces/api-lock/lock", nil).Text("data.unlock_key")
	admin.post("sys/namespaces/api-lock/unlock", obj{"unlock_key": key}).Refused(400, "incorrect unlock key")
	team.set("sys/namespaces/api-lock/unlock", obj{"unlock_key": ownKey})
	byValue.get("auth/token/lookup-self").Want(403)
	byAccessor.get("auth/token/lookup-self").Want(403)
	dev.post("sys/leases/lookup", obj{"lease_id": lease}).Want(400)
}

func TestLockFromAboveFreezesAChild(t *testing.T) {
	t.Parallel()
	root := newRootTenant(t)
	team := root.child("team")
	dev, admin := team.child("dev").withSecret(), team.admin()
	team.set("sys/namespaces/api-lock/lock/dev", nil)
	admin.call("DELETE", "sys/namespaces/dev", nil).Refused(400, "from a namespace above yours")
	admin.at(dev).call("DELETE", "sys/mounts/kv", nil).Want(423)
	team.call("DELETE", "sys/namespaces/dev", nil).Want(200)

	dev = team.child("dev").withSecret()
	admin.set("sys/namespaces/api-lock/lock/dev", nil)
	admin.at(dev).call("DELETE", "sys/mounts/kv", nil).Want(204)
	admin.call("DELETE", "sys/namespaces/dev", nil).Want(200)
}

func TestIdempotencyKeyTellsNamespacesApart(t *testing.T) {
	t.Parallel()
	root := newRootTenant(t)
	red, blue := root.child("red").withSecret(), root.child("blue").withSecret()
	red.call("POST", "kv/a", obj{"a": "b"}, "Idempotency-Key", "k").Want(204)
	red.call("POST", "kv/a", obj{"a": "b"}, "Idempotency-Key", "k").Want(204)
	blue.call("POST", "kv/a", obj{"a": "b"}, "Idempotency-Key", "k").Want(422)
}

func TestLoginInANamespace(t *testing.T) {
	t.Parallel()
	root := newRootTenant(t)
	team := root.child("team").withSecret()
	team.set("sys/auth/userpass", obj{"type": "userpass"})
	team.set("sys/policies/acl/staff", obj{"policy": `path "kv/{{identity.entity.name}}" { capabilities = ["read"] }`})
	for _, kind := range []string{"service", "batch"} {
		team.set("auth/userpass/users/"+kind, obj{"password": "secret", "token_type": kind})
		login := team.as("").set("auth/userpass/login/"+kind, obj{"password": "secret"})
		user, entity := team.as(login.Text("auth.client_token")), login.Text("auth.entity_id")
		user.get("auth/token/lookup-self").Is("data.path", "auth/userpass/login/"+kind).Is("data.namespace_path", "team/")
		team.set("identity/entity/id/"+entity, obj{"name": kind, "policies": []string{"staff"}})
		team.set("kv/"+kind, obj{"a": "b"})
		user.get("kv/" + kind).Want(200)
		user.get("kv/s").Want(403)
		root.get("identity/entity/id/" + entity).Want(404)
		root.post("identity/group", obj{"member_entity_ids": []string{entity}}).Want(400)
		if kind == "service" {
			user.at(root).post("auth/token/renew-self", nil).Want(200)
		}
		team.set("sys/leases/revoke-prefix/auth/userpass", nil)
		user.get("auth/token/lookup-self").Want(403)
	}
}

func TestEnforcementsHoldInTheirNamespace(t *testing.T) {
	t.Parallel()
	root := newRootTenant(t)
	red, blue := root.child("red"), root.child("blue")
	login := func(n tenant) *apitest.Response {
		return n.as("").set("auth/userpass/login/amy", obj{"password": "secret"})
	}
	for _, n := range []tenant{root, red, blue} {
		n.set("sys/auth/userpass", obj{"type": "userpass"})
		n.set("auth/userpass/users/amy", obj{"password": "secret"})
	}
	entity := login(red).Text("auth.entity_id")
	method := red.set("identity/mfa/method/totp", obj{"method_name": "phone", "issuer": "red"}).Text("data.method_id")
	red.set("identity/mfa/method/totp/admin-generate", obj{"method_id": method, "entity_id": entity})
	red.set("identity/mfa/login-enforcement/all", obj{"mfa_method_ids": method, "auth_method_types": "userpass"})
	for n, asks := range map[tenant]bool{root: false, red: true, blue: false} {
		if rs := login(n); (rs.Text("auth.client_token") == "") != asks {
			t.Errorf("login at %q: got %s, want a request for a passcode: %t", n.path, rs.Raw, asks)
		}
	}
	pending := obj{
		"mfa_request_id": login(red).Text("auth.mfa_requirement.mfa_request_id"),
		"mfa_payload":    obj{method: []string{"000000"}},
	}
	blue.as("").post("sys/mfa/validate", pending).Refused(403, "has changed since the login began")
}

func TestDryRunCountsOneNamespace(t *testing.T) {
	t.Parallel()
	root := newRootTenant(t)
	red, blue := root.child("red"), root.child("blue")
	for _, n := range []tenant{root, red, blue} {
		n.admin()
	}
	red.set("sys/leases/revoke-prefix/auth/token/create", obj{"dry_run": true}).Is("data.tokens", 1).
		Is("data.by_path", obj{"auth/token/create": 1.0})
}

func TestLeaseEndsWithItsTokenInAnyNamespace(t *testing.T) {
	t.Parallel()
	team := newRootTenant(t).child("team")
	dev, admin := team.child("dev"), team.admin()
	lease := admin.at(dev).withLeases().set("ssh/creds/r", obj{"ip": "127.0.0.1"}).Text("lease_id")
	dev.post("sys/leases/lookup", obj{"lease_id": lease}).Want(200)
	admin.set("auth/token/revoke-self", nil)
	dev.post("sys/leases/lookup", obj{"lease_id": lease}).Want(400)
}

func (n tenant) withLeases() tenant {
	n.s.Helper()
	n.set("sys/mounts/ssh", obj{"type": "ssh"})
	n.set("ssh/roles/r", obj{"key_type": "otp", "default_user": "ann", "cidr_list": "127.0.0.0/8"})
	return n
}

func TestDeletionLeavesNothing(t *testing.T) {
	t.Parallel()
	root := newRootTenant(t)
	before := root.s.Store.Leader.MemoryByArea()
	team := root.child("team")
	victim := populate(team, "secret")
	for i := range 150 { // more than one step removes
		team.set("identity/entity", nil)
		team.set(fmt.Sprint("auth/token/roles/r", i), nil)
	}
	root.call("DELETE", "sys/namespaces/team", nil).Refused(400, "has child namespaces")
	team.call("DELETE", "sys/namespaces/app", nil).Want(200)
	batch := team.holder("admin", everything, obj{"type": "batch"})
	root.call("DELETE", "sys/namespaces/team", nil).Want(200)

	again := root.child("team")
	for _, n := range []tenant{batch, team.as(victim["token"])} {
		n.get("auth/token/lookup-self").Want(403)
	}
	again.get("kv/s").Want(404)
	root.call("DELETE", "sys/namespaces/team", nil).Want(200)
	root.settle()
	after := root.s.Store.Leader.MemoryByArea()
	for _, area := range []string{"namespaces", "policies", "roles", "entities", "groups", "mfa"} {
		if after[area] != before[area] {
			t.Errorf("%s take %d bytes, want %d as before", area, after[area], before[area])
		}
	}
	if mounts := root.s.Store.Leader.MountTable().All(); len(mounts) != 1 {
		t.Errorf("got the mounts %v, want only the token store", mounts)
	}
}

func TestAuditRecordsNameTheNamespace(t *testing.T) {
	t.Parallel()
	s := apitest.NewAuditedServer(t)
	s.RaiseClusterVersion()
	s.Enable("f", s.File)
	root := tenant{s: s.Server, token: apitest.RootID}
	admin := root.child("team").admin()
	id := root.get("sys/namespaces/team").Text("data.id")
	admin.at(root).get("team/sys/mounts").Want(200)
	request, _ := s.Last()
	for field, want := range map[string]string{
		"request.namespace.id": id, "request.namespace.path": "team/", "request.path": "sys/mounts",
	} {
		if request[field] != want {
			t.Errorf("%s: got %v, want %s", field, request[field], want)
		}
	}
}

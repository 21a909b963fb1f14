package httpapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/httpapi/apitest"
)

const limitsOf = "sys/grove/namespace-limits/"

// usage returns one count of the tenant's namespace.
func (n tenant) usage(field string) (used int64) {
	n.s.Helper()
	text := fmt.Sprint(n.as(apitest.RootID).get("sys/grove/namespace-limits").Want(200).At("data.usage." + field))
	var f float64
	if _, err := fmt.Sscan(text, &f); err != nil {
		n.s.Fatal(err)
	}
	return int64(f)
}

// wantFull expects the refusal by a limit of a namespace.
func wantFull(t *testing.T, rs *apitest.Response, path, limit string) {
	t.Helper()
	rs.Refused(429, fmt.Sprintf("the namespace %q has reached its limit of %s", path, limit))
	if rs.Header.Get("Retry-After") == "" {
		t.Errorf("%s: got no Retry-After", rs.What)
	}
}

func TestOnlyTheParentSetsLimits(t *testing.T) {
	t.Parallel()
	root := newRootTenant(t)
	team := root.child("team").admin()
	dev := team.child("dev")
	team.get("sys/grove/namespace-limits").Want(200).Is("data.limits.mounts", 1024).Is("data.usage.mounts", 2)
	root.set(limitsOf+"team", obj{"memory_bytes": "2MiB", "mounts": 7})
	root.set(limitsOf+"team", obj{"tokens": 9})
	team.post(limitsOf+"dev", obj{"mounts": 8, "tokens": 3}).Want(200) // with a warning
	dev.get("sys/grove/namespace-limits").Want(200).Is("data.limits.mounts", 7).Is("data.limits.tokens", 3).
		Is("data.limits.memory_bytes", 2<<20).Is("data.configured.memory_bytes", 0)
	team.at(root).post(limitsOf+"team", obj{"mounts": 8}).Want(403)
	team.post(limitsOf+"team", obj{"mounts": 8}).Want(404)
	team.post("sys/grove/namespace-limits", obj{"mounts": 8}).Want(405)
	for _, body := range []obj{{}, {"mounts": -1}, {"rate": ""}, {"tokens": 1.5}, {"memory_bytes": 1000}} {
		root.post(limitsOf+"team", body).Want(400)
	}
	root.call("DELETE", limitsOf+"team", nil).Want(204)
	root.get(limitsOf+"team").Want(200).Is("data.limits.tokens", 100_000)
}

// TestUsageCoversWhatATeamStores compares the usage with the growth of the cluster's own count. Check compares it
// with a new count.
func TestUsageCoversWhatATeamStores(t *testing.T) {
	t.Parallel()
	root := newRootTenant(t)
	team := root.child("team")
	dev := team.child("dev").admin()
	dev.withSecret().set("sys/mounts/transit", obj{"type": "transit"})
	large, empty := strings.Repeat("x", 8000), team.usage("memory_bytes")
	for name, store := range map[string]func(){
		"all kinds": func() { populate(dev.child("all"), "mark") },
		"secret":    func() { dev.set("kv/large", obj{"v": large}) },
		"policy":    func() { dev.set("sys/policies/acl/large", obj{"policy": everything + "#" + large}) },
		"role":      func() { dev.set("auth/token/roles/large", obj{"allowed_policies": large}) },
		"token":     func() { dev.set("auth/token/create", obj{"meta": obj{"v": large}}) },
		"cubbyhole": func() { dev.set("cubbyhole/large", obj{"v": large}) },
		"key":       func() { dev.set("transit/keys/k", nil) },
		"entity":    func() { dev.set("identity/entity", obj{"metadata": obj{"v": large[:500]}}) },
		"group":     func() { dev.set("identity/group", obj{"metadata": obj{"v": large[:500]}}) },
		"wrapped":   func() { dev.call("POST", "sys/wrapping/wrap", obj{"v": large}, "X-Vault-Wrap-TTL", "1h").Want(200) },
		"memo": func() {
			dev.call("POST", "auth/token/renew-self", nil, "Idempotency-Key", "0123456789abcdef").Want(200)
		},
	} {
		own, all := team.usage("memory_bytes"), root.s.Store.Leader.MemoryUsed()
		store()
		own, all = team.usage("memory_bytes")-own, root.s.Store.Leader.MemoryUsed()-all
		if own <= 0 || own < all*3/4 {
			t.Errorf("%s: the team's usage grew by %d bytes, and that of the cluster by %d", name, own, all)
		}
		team.settle()
	}
	live := root.s.Store.Leader
	restored, err := live.Freeze().Thaw()
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range live.Namespaces().Rows() {
		_, want := live.View().In(n.ID).LimitsOf(n)
		if _, got := restored.View().In(n.ID).LimitsOf(n); got != want {
			t.Errorf("%s uses %+v after a snapshot, want %+v", n.Path, got, want)
		}
	}
	root.at(dev.child("all")).call("DELETE", "sys/namespaces/app", nil).Want(200)
	dev.call("DELETE", "sys/namespaces/all", nil).Want(200)
	// The transit key counts until it is erased.
	root.call("DELETE", "sys/grove/undo/"+team.remove("sys/namespaces/dev"), nil).Want(204)
	team.settle()
	// One mount stays, because nothing revokes its lease here.
	if got := team.usage("memory_bytes"); got >= empty || team.usage("tokens") != 0 || team.usage("mounts") != 2 {
		t.Errorf("got %v after the deletion of all children", team.get("sys/grove/namespace-limits").At("data.usage"))
	}
}

// withLogins adds the users "boss", an administrator, and "app".
func (n tenant) withLogins() tenant {
	n.set("sys/auth/userpass", obj{"type": "userpass"})
	n.set("auth/userpass/users/boss", obj{"password": "secret", "token_policies": "admin"})
	n.set("auth/userpass/users/app", obj{"password": "secret"})
	return n
}

func (n tenant) logIn(user string) *apitest.Response {
	return n.as("").post("auth/userpass/login/"+user, obj{"password": "secret"})
}

func TestTeamRecoversFromFullMemory(t *testing.T) {
	t.Parallel()
	root := newRootTenant(t)
	team, other := root.child("team").admin().withLogins(), root.child("other").withSecret()
	dev := team.child("dev").withSecret()
	root.set(limitsOf+"team", obj{"memory_bytes": namespace.MinMemory})
	for i := range 3 {
		dev.set(fmt.Sprint("kv/large", i), obj{"v": strings.Repeat("x", 450_000)})
	}
	for _, route := range []string{"kv/new", "auth/token/create", "cubbyhole/new", "sys/namespaces/new", "identity/entity"} {
		wantFull(t, dev.post(route, obj{"name": "new"}), "team/", "1 MiB of memory")
	}
	wantFull(t, team.logIn("app"), "team/", "1 MiB of memory")
	other.set("kv/new", obj{"v": "1"})
	boss := dev.as(team.logIn("boss").Want(200).Text("auth.client_token"))
	boss.call("DELETE", "kv/large0", nil, "Idempotency-Key", "0123456789abcdef").Want(204)
	boss.set("kv/new", obj{"v": "1"})
	team.settle()
}

func TestLimitsOfTokensAndMounts(t *testing.T) {
	t.Parallel()
	root := newRootTenant(t)
	team := root.child("team").admin().withLogins()
	dev := team.child("dev")
	root.set(limitsOf+"team", obj{"tokens": 2, "mounts": 4})
	accessor := dev.set("auth/token/create", obj{"policies": "default"}).Text("auth.accessor")
	wantFull(t, team.post("auth/token/create", nil), "team/", "2 tokens")
	wantFull(t, team.call("GET", "sys/mounts", nil, "X-Vault-Wrap-TTL", "1m"), "team/", "2 tokens")
	wantFull(t, team.call("POST", "auth/token/renew-self", nil, "X-Vault-Wrap-TTL", "1m"), "team/", "2 tokens")
	wantFull(t, team.logIn("app"), "team/", "2 tokens")
	boss := team.as(team.logIn("boss").Want(200).Text("auth.client_token"))
	dev.set("auth/token/revoke-accessor", obj{"accessor": accessor})
	boss.set("auth/token/revoke-self", nil)
	team.logIn("app").Want(200)

	dev.set("sys/mounts/kv", obj{"type": "kv"})
	wantFull(t, team.post("sys/mounts/kv", obj{"type": "kv"}), "team/", "4 mounts")
	wantFull(t, dev.post("sys/namespaces/new", nil), "team/", "4 mounts")
	dev.call("DELETE", "sys/mounts/kv", nil).Want(204)
	dev.child("new").settle()
}

func TestRateOfANamespace(t *testing.T) {
	t.Parallel()
	root := newRootTenant(t)
	team, other := root.child("team").admin(), root.child("other").admin()
	dev := root.at(team).child("dev").admin()
	spare := root.at(team).admin()
	root.at(team).set("sys/auth/approle", obj{"type": "approle"})
	root.set(limitsOf+"team", obj{"rate": 1})
	exhaust := func(send func() *apitest.Response) {
		t.Helper()
		rs := send()
		for i := 0; rs.Status != 429 && i < 1000; i++ {
			rs = send()
		}
		wantFull(t, rs, "team/", "1 requests per second")
	}
	exhaust(func() *apitest.Response { return team.as("").post("auth/approle/login", obj{"role_id": "none"}) })
	team.get("auth/token/lookup-self").Want(200) // strangers have a rate of their own
	exhaust(func() *apitest.Response { return dev.get("auth/token/lookup-self") })
	other.get("auth/token/lookup-self").Want(200)
	root.at(team).get("sys/mounts").Want(200)
	spare.set("auth/token/revoke-self", nil)
	root.set(limitsOf+"team", obj{"rate": 0})
	dev.get("auth/token/lookup-self").Want(200)
}

func TestRateCountsWritesAndLargeRequestsOnce(t *testing.T) {
	t.Parallel()
	root := newRootTenant(t)
	team := root.child("team").admin()
	root.set(limitsOf+"team", obj{"rate": 2})
	team.set("cubbyhole/a", obj{"a": strings.Repeat("a", 300_000)})
	team.get("cubbyhole/a").Want(200)
	team.set("cubbyhole/a", obj{"a": "b"})
	team.post("auth/token/renew-self", nil).Want(200)
	wantFull(t, team.get("cubbyhole/a"), "team/", "2 requests per second")
}

func TestTemplatesOfANamespaceAreBounded(t *testing.T) {
	t.Parallel()
	root := newRootTenant(t)
	team := root.child("team").admin()
	rule := `path "` + strings.Repeat("{{identity.entity.id}}", 30) + `" { capabilities = ["read"] }` + "\n"
	rules := obj{"policy": strings.Repeat(rule, 40)}
	root.set("sys/policies/acl/a", rules)
	root.set("sys/policies/acl/b", rules)
	team.set("sys/policies/acl/a", rules)
	team.set("sys/policies/acl/a", rules)
	team.post("sys/policies/acl/b", rules).Refused(400, "may take 8")
}

func TestTeamStoresTheSameListsAsRoot(t *testing.T) {
	t.Parallel()
	var names, blocks []string
	for i := range 3000 {
		names = append(names, fmt.Sprintf("service-%d.shop.example.com", i))
		blocks = append(blocks, fmt.Sprintf("10.%d.%d.0/24", i/256, i%256))
	}
	root := newRootTenant(t)
	for _, in := range []tenant{root, root.child("team")} {
		in.set("sys/auth/approle", obj{"type": "approle"})
		in.set("sys/auth/jwt", obj{"type": "jwt"})
		in.set("sys/mounts/pki", obj{"type": "pki"})
		in.set("pki/roles/shop", obj{"allowed_domains": names})
		in.set("auth/token/roles/shop", obj{"allowed_policies": names, "token_bound_cidrs": blocks})
		in.set("auth/token/create/shop", obj{"policies": names})
		in.set("auth/approle/role/shop", obj{"secret_id_bound_cidrs": blocks})
		in.set("auth/approle/role/shop/secret-id", obj{"cidr_list": blocks})
		in.set("auth/jwt/role/shop", obj{
			"role_type": "jwt", "user_claim": "sub", "bound_audiences": names, "bound_claims": obj{"repository": names},
		})
	}
}

func TestLockOfAnAncestorTakesOver(t *testing.T) {
	t.Parallel()
	const lock, unlock = "sys/namespaces/api-lock/lock", "sys/namespaces/api-lock/unlock"
	root := newRootTenant(t)
	team := root.child("team").admin()
	dev := team.child("dev")
	own := team.set(lock, nil).Text("data.unlock_key")
	root.set(lock+"/team/dev", nil)
	key := root.set(lock+"/team", nil).Text("data.unlock_key")
	root.post(lock+"/team", nil).Refused(400, "already locked")
	team.post(unlock, obj{"unlock_key": own}).Want(400)
	team.set(unlock, obj{"unlock_key": key})
	team.post(unlock+"/dev", nil).Refused(400, "set from a namespace above")
	team.post(lock+"/dev", nil).Refused(400, "already locked")
	dev.get("sys/mounts").Want(423)
}

func TestMaximumTTLOfRootBoundsNamespaces(t *testing.T) {
	t.Parallel()
	root := newRootTenant(t)
	dev := root.child("team").child("dev").admin().withLogins()
	for _, mount := range []string{"token", "userpass"} {
		dev.set("sys/auth/"+mount+"/tune", obj{"max_lease_ttl": "100h"})
	}
	root.set("sys/auth/token/tune", obj{"max_lease_ttl": "2h"})
	dev.set("auth/token/create", obj{"ttl": "50h"}).Is("auth.lease_duration", 7200)
	dev.set("auth/token/create", obj{"period": "50h"}).Is("auth.lease_duration", 7200)
	dev.logIn("app").Want(200).Is("auth.lease_duration", 7200)
	dev.get("sys/auth/token/tune").Want(200).Is("data.max_lease_ttl", 7200)
}

func TestTeamCannotTakeAllMFAMethods(t *testing.T) {
	t.Parallel()
	root := newRootTenant(t)
	team := root.child("team")
	for i := range 8 {
		child := team.child(fmt.Sprint("child", i))
		for range 8 {
			child.set("identity/mfa/method/totp", obj{"issuer": "team"})
		}
	}
	team.post("identity/mfa/method/totp", obj{"issuer": "team"}).Refused(400, "64 MFA methods together")
	root.child("other").set("identity/mfa/method/totp", obj{"issuer": "other"})
}

func TestRemainsOfADeletedChildCountForItsParent(t *testing.T) {
	t.Parallel()
	team := newRootTenant(t).child("team")
	empty := team.usage("memory_bytes")
	team.child("dev").admin().call("POST", "auth/token/revoke-self", nil, "Idempotency-Key", "0123456789abcdef").Want(204)
	team.call("DELETE", "sys/namespaces/dev", nil).Want(200)
	team.settle()
	if got := team.usage("memory_bytes"); got <= empty {
		t.Errorf("got %d bytes while the answer is remembered, want more than %d", got, empty)
	}
}

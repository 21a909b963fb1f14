package tokenapi_test

import (
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apitest"
)

const invalidToken = "invalid token"

func TestBatchToken(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	a := s.Post(rootID, "auth/token/create", obj{"type": "batch", "policies": arr{"default"}, "ttl": "10m", "meta": obj{"k": "v"}, "renewable": true}).Want(200).
		Warns().Is("auth.accessor", "").Is("auth.token_type", "batch").Is("auth.renewable", false).Is("auth.lease_duration", 600).Is("auth.orphan", false).Is("auth.metadata", obj{"k": "v"})
	id := a.Text("auth.client_token")
	if !strings.HasPrefix(id, "hvb.") || len(s.Store.Log) != 0 {
		t.Errorf("token %q, %d entries, want hvb. and none", id, len(s.Store.Log))
	}
	s.Clock = s.Clock.Add(time.Minute)
	want := obj{
		"accessor": "", "creation_time": 1_800_000_000, "creation_ttl": 600, "display_name": "token", "entity_id": "", "expire_time": "2027-01-15T08:10:00Z",
		"explicit_max_ttl": 0, "id": id, "issue_time": "2027-01-15T08:00:00Z", "meta": obj{"k": "v"}, "num_uses": 0, "orphan": false, "path": "auth/token/create",
		"policies": arr{"default"}, "renewable": false, "ttl": 540, "type": "batch",
	}
	s.Get(id, "auth/token/lookup-self").Want(200).Is("data", want)
	s.Post(rootID, "auth/token/lookup", obj{"token": id}).Want(200).Is("data", want)
	s.Post(id, "sys/capabilities-self", obj{"paths": arr{"auth/token/lookup-self"}}).Want(200).Is("data.capabilities", arr{"read"})
	s.Post(rootID, "sys/capabilities", obj{"token": id, "paths": arr{"sys/health"}}).Want(200).Is("data.capabilities", arr{"deny"})
	s.Post(rootID, "auth/token/create", obj{"type": "batch", "policies": arr{"nobody"}}).Want(200).Warns(`Policy "nobody" does not exist`).Is("auth.lease_duration", 2764800)
	s.Post(rootID, "auth/token/create-orphan", obj{"type": "batch", "policies": arr{"default"}, "ttl": "5m"}).Want(200).Is("auth.orphan", true).Is("auth.lease_duration", 300)
	s.Clock = s.Clock.Add(9 * time.Minute)
	s.Get(id, "auth/token/lookup-self").Refused(403, invalidToken)
	s.Post(rootID, "auth/token/lookup", obj{"token": id}).Refused(403, "bad token")
}

func TestBatchTokenRefused(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.Post(rootID, "auth/token/roles/uses", obj{"token_num_uses": 5}).Want(204)
	for _, c := range []struct {
		body obj
		part string
	}{
		{obj{"num_uses": 3}, `batch tokens cannot have "num_uses" set`},
		{obj{"period": "1h"}, `batch tokens cannot have "period" set`},
		{obj{"explicit_max_ttl": "1h"}, `batch tokens cannot have "explicit_max_ttl" set`},
		{obj{"period": "-1h"}, `batch tokens cannot have "period" set`},
		{obj{"period": "x"}, `"period" value could not be parsed`},
		{obj{"explicit_max_ttl": "x"}, `"explicit_max_ttl" value could not be parsed`},
		{obj{"id": "mine"}, `batch tokens cannot have "id" set`},
		{obj{"policies": arr{"root"}}, "batch tokens cannot be root tokens"},
		{obj{"policies": nil}, "batch tokens cannot be root tokens"}, // inherited
		{obj{"meta": obj{"k": strings.Repeat("x", 50_000)}}, "a batch token holds at most 45056 bytes"},
	} {
		body := apitest.Merged(obj{"type": "batch", "policies": arr{"default"}, "ttl": "10m"}, c.body)
		s.Post(rootID, "auth/token/create", body).Refused(400, c.part)
	}
	s.Post(rootID, "auth/token/create/uses", obj{"type": "batch", "policies": arr{"default"}}).Refused(400, `batch tokens cannot have "num_uses" set`)
	s.Post(rootID, "auth/token/create", obj{"type": "batch", "policies": arr{"default"}, "period": "0", "explicit_max_ttl": 0}).Want(200)
	limited := s.Token(obj{"policies": arr{"root"}, "ttl": "1h", "num_uses": 2})
	s.Post(limited, "auth/token/create", obj{"type": "batch", "policies": arr{"default"}}).Refused(400, "restricted use token cannot generate child tokens")
	s.WantUses(limited, 1)
}

// TestBatchTokenAsCaller: a batch token has the rights of its policies, except for operations that
// need a stored token.
func TestBatchTokenAsCaller(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.Put(rootID, "sys/policies/acl/all", obj{"policy": `path "*" { capabilities = ["create", "read", "update", "delete", "list", "sudo"] }`}).Want(204)
	id := s.Batch(rootID, obj{"policies": arr{"all"}})
	s.Post(id, "auth/token/create", obj{}).Refused(400, "batch tokens cannot create more tokens")
	s.Post(id, "auth/token/renew-self", obj{}).Refused(400, "batch tokens cannot be renewed")
	s.Post(id, "auth/token/revoke-self", obj{}).Refused(400, "batch tokens cannot be revoked")
	s.Post(rootID, "auth/token/renew", obj{"token": id}).Refused(400, "batch tokens cannot be renewed")
	s.Post(rootID, "auth/token/revoke", obj{"token": id}).Refused(400, "batch tokens cannot be revoked")
	s.Post(rootID, "auth/token/revoke-orphan", obj{"token": id}).Refused(400, "batch tokens cannot be revoked")
	s.Post(id, "cubbyhole/x", obj{"a": "b"}).Refused(400, `cubbyhole operations are only supported by "service" type tokens`)
	s.Get(id, "cubbyhole/x").Refused(400, "cubbyhole operations")
	s.List(id, "cubbyhole/").Refused(400, "cubbyhole operations")
	s.Delete(id, "cubbyhole/x").Refused(400, "cubbyhole operations")
	s.Call("POST", id, "sys/policies/acl/q", obj{"policy": `path "y" { capabilities = ["read"] }`}, "Idempotency-Key", "k").Refused(400, "Idempotency-Key")

	s.Put(id, "sys/policies/acl/made", obj{"policy": `path "x" { capabilities = ["read"] }`}).Want(204)
	s.Get(id, "sys/policies/acl/made").Want(200)
	s.Post(id, "auth/token/roles/r", obj{"orphan": true}).Want(204)
	other := s.Token(obj{"policies": arr{"default"}, "ttl": "1h"})
	s.Post(id, "auth/token/renew", obj{"token": other, "increment": "30m"}).Want(200).Is("auth.lease_duration", 1800)
	s.Post(id, "auth/token/revoke", obj{"token": other}).Want(204)
	s.Get(other, "auth/token/lookup-self").Refused(403, invalidToken)
	s.Post(id, "sys/auth/up", obj{"type": "userpass"}).Want(204)
	s.Post(id, "auth/up/users/bob", obj{"password_hash": enginetest.CheapHash("secret"), "token_policies": "x"}).Want(204)
	s.Get(id, "auth/up/users/bob").Want(200)
	s.Post(id, "sys/rotate", nil).Want(204)
	s.Get(id, "sys/key-status").Want(200).Is("data.term", 2)

	// A removed policy applies to the next command, even if this node lags.
	s.Store.Lagging = true
	s.Put(rootID, "sys/policies/acl/all", obj{"policy": `path "x" { capabilities = ["read"] }`}).Want(204)
	s.Put(id, "sys/policies/acl/late", obj{"policy": `path "y" { capabilities = ["read"] }`}).Refused(403, "permission denied")
}

// TestBatchTokenDies: a batch token is valid until its parent ends or its path is revoked.
func TestBatchTokenDies(t *testing.T) {
	t.Parallel()
	for name, kill := range map[string]func(s *apitest.Server, parent string){
		"parent revoked": func(s *apitest.Server, parent string) {
			s.Post(rootID, "auth/token/revoke", obj{"token": parent}).Want(204)
		},
		"parent's parent": func(s *apitest.Server, _ string) {
			s.Post(rootID, "auth/token/revoke", obj{"token": "grandparent"}).Want(204)
		},
		"parent orphaned away": func(s *apitest.Server, parent string) {
			s.Post(rootID, "auth/token/revoke-orphan", obj{"token": parent}).Want(204)
		},
		"prefix": func(s *apitest.Server, _ string) {
			s.Put(rootID, "sys/leases/revoke-prefix/auth/token/create/", nil).Want(204)
		},
		"prefix above": func(s *apitest.Server, _ string) {
			s.Put(rootID, "sys/leases/revoke-force/auth/token/create", nil).Want(204)
		},
		// the parent's TTL
		"time": func(s *apitest.Server, _ string) { s.Clock = s.Clock.Add(30 * time.Minute) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := apitest.NewServer(t)
			s.Token(obj{"id": "grandparent", "ttl": "1h"})
			parent := s.Post("grandparent", "auth/token/create", obj{"ttl": "30m"}).Want(200).Text("auth.client_token")
			id := s.Batch(parent, obj{"policies": arr{"default"}, "ttl": "50m"})
			s.Put(rootID, "sys/leases/revoke-prefix/auth/token/creat", nil).Want(200)
			s.Put(rootID, "sys/leases/revoke-prefix/auth/other", nil).Want(400)
			s.Get(id, "auth/token/lookup-self").Want(200)
			s.Store.Lagging = true // a node that lags finds out
			kill(s, parent)
			s.Get(id, "auth/token/lookup-self").Refused(403, invalidToken)
			s.Put(id, "sys/policies/acl/x", obj{"policy": `path "y" { capabilities = ["read"] }`}).Refused(403, "permission denied")
			s.Get(s.Batch(rootID, obj{"policies": arr{"default"}}), "auth/token/lookup-self").Want(200)
		})
	}
}

// TestRevokeDeadBatchToken: a dead batch token is treated as unknown, even if the node has not seen
// the creation or revocation of its parent.
func TestRevokeDeadBatchToken(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	revoke := func(id string, status int, text string) {
		t.Helper()
		s.Post(rootID, "auth/token/revoke-orphan", obj{"token": id}).Refused(400, text)
		if a := s.Post(rootID, "auth/token/revoke", obj{"token": id}); a.Status != status {
			t.Errorf("%d %s, want %d", a.Status, a.Raw, status)
		}
	}
	const alive, dead = "batch tokens cannot be revoked", "token to revoke not found"
	s.Store.Lagging = true
	parent := s.Token(obj{"ttl": "1h"})
	one, two := s.Batch(parent, obj{"policies": arr{"default"}}), s.Batch(rootID, obj{"policies": arr{"default"}})
	for _, id := range []string{one, two} {
		s.Store.Restart()
		revoke(id, 400, alive)
	}
	s.Post(rootID, "auth/token/revoke", obj{"token": parent}).Want(204)
	revoke(one, 204, dead)
	s.Clock = s.Clock.Add(10 * time.Minute)
	revoke(two, 204, dead)
}

// TestBatchTokenWrite: a command of a batch token whose parent dies before it is applied has no
// effect.
func TestBatchTokenWrite(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.Put(rootID, "sys/policies/acl/w", obj{"policy": `path "sys/policies/acl/*" { capabilities = ["create", "update"] }`}).Want(204)
	parent := s.Token(obj{"ttl": "1h"})
	id := s.Batch(parent, obj{"policies": arr{"w"}})
	s.Put(id, "sys/policies/acl/a", obj{"policy": `path "y" { capabilities = ["read"] }`}).Want(204)
	s.Store.BeforePropose = func() { s.Post(rootID, "auth/token/revoke", obj{"token": parent}).Want(204) }
	s.Put(id, "sys/policies/acl/b", obj{"policy": `path "y" { capabilities = ["read"] }`}).Refused(403, "permission denied")
	s.Get(rootID, "sys/policies/acl/b").Refused(404, "")
}

// TestBatchTokenForged: forged batch tokens are refused.
func TestBatchTokenForged(t *testing.T) {
	t.Parallel()
	s, other := apitest.NewServer(t), apitest.NewServer(t)
	id := s.Batch(rootID, obj{"policies": arr{"default"}})
	for _, forged := range []string{"hvb.", "hvb.x", "hvb.AAAA", id[:len(id)-1], id + "A", id + "=", strings.Replace(id, "hvb.", "hvs.", 1), "hvb." + strings.Repeat("A", 100_000), other.Batch(rootID, obj{"policies": arr{"default"}})} {
		s.Get(forged, "auth/token/lookup-self").Refused(403, invalidToken)
		s.Post(rootID, "auth/token/lookup", obj{"token": forged}).Refused(403, "bad token")
		s.Post(rootID, "auth/token/revoke", obj{"token": forged}).Want(204)
	}
	s.Get(id, "auth/token/lookup-self").Want(200)
}

// TestBatchTokenRotation: tokens sealed with old keys stay valid, and none is issued without a key.
func TestBatchTokenRotation(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	ids := []string{s.Batch(rootID, obj{"policies": arr{"default"}})}
	for i, path := range []string{"sys/rotate", "sys/rotate/keyring", "sys/rotate"} {
		term := i + 2
		s.Post(rootID, path, nil).Want(204)
		s.Get(rootID, "sys/key-status").Want(200).Is("data.term", term).Is("data.encryptions", 0).Is("term", term)
		ids = append(ids, s.Batch(rootID, obj{"policies": arr{"default"}}))
	}
	for _, id := range ids {
		s.Get(id, "auth/token/lookup-self").Want(200)
	}
	s.Store.Lagging = true // a node that does not know the newest term yet
	s.Rotate()
	s.Store.CatchUp()
	id := s.Batch(rootID, obj{"policies": arr{"default"}})
	s.Get(id, "auth/token/lookup-self").Want(200)
}

func TestRotateConfig(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	weak := s.TokenWithPolicy(`path "sys/rotate" { capabilities = ["update"] }`)
	s.Post(weak, "sys/rotate", nil).Refused(403, "permission denied")
	s.Get(rootID, "sys/rotate/config").Want(200).Is("data", obj{"enabled": true, "interval": 0, "max_operations": 3865470566})
	s.Post(rootID, "sys/rotate/config", obj{"interval": "48h", "max_operations": 2_000_000}).Want(204)
	s.Post(rootID, "sys/rotate/config", obj{"enabled": false}).Want(204)
	s.Get(rootID, "sys/rotate/config").Want(200).Is("data", obj{"enabled": false, "interval": "48h0m0s", "max_operations": 2_000_000}).Is("interval", "48h0m0s")
	s.Post(rootID, "sys/rotate/config", obj{"interval": "1h"}).Refused(400, "interval must be greater or equal to 24h0m0s")
	for _, n := range []int{0, 5, 4_000_000_000} {
		s.Post(rootID, "sys/rotate/config", obj{"max_operations": n}).Refused(400, "max_operations must be in the range [1000000,3865470566]")
	}
	s.Post(rootID, "sys/rotate/config", obj{"interval": 0}).Want(204)
	s.Get(rootID, "sys/rotate/config").Want(200).Is("data.interval", 0)
}

// TestBatchTokenIsReplayed: a retry with the same Idempotency-Key returns the same batch token.
func TestBatchTokenIsReplayed(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	body := obj{"type": "batch", "policies": arr{"default", "none"}, "ttl": "10m"}
	first := s.Call("POST", rootID, "auth/token/create", body, "Idempotency-Key", "k").Want(200)
	s.Clock = s.Clock.Add(time.Minute)
	s.ExpectReplay(first, "POST", rootID, "auth/token/create", body, "k")
	s.Get(first.Text("auth.client_token"), "auth/token/lookup-self").Want(200)
	body["ttl"] = "5m"
	s.Call("POST", rootID, "auth/token/create", body, "Idempotency-Key", "k").Refused(422, "Idempotency-Key")
}

// TestBatchLogin: a batch login needs no log entry if the auth method writes nothing.
func TestBatchLogin(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines)
	s.Post(rootID, "sys/auth/up", obj{"type": "userpass"}).Want(204)
	s.Post(rootID, "auth/up/users/bob", obj{"password_hash": enginetest.CheapHash("secret"), "token_policies": "x", "token_type": "batch", "token_ttl": "5m"}).Want(204)
	login := func(password string) *apitest.Response {
		return s.Post("", "auth/up/login/bob", obj{"password": password})
	}
	s.Store.Log = nil
	a := login("secret").Want(200).Is("auth.token_type", "batch").Is("auth.lease_duration", 300).Is("auth.orphan", true).Is("auth.accessor", "").Is("auth.renewable", false)
	if len(s.Store.Log) != 0 {
		t.Errorf("entries %T", s.Store.Log)
	}
	id := a.Text("auth.client_token")
	s.Get(id, "auth/token/lookup-self").Want(200).Is("data.path", "auth/up/login/bob").Is("data.display_name", "up-bob").Is("data.entity_id", a.Text("auth.entity_id"))
	login("wrong").Refused(400, "invalid username or password")
	s.Store.Log = nil
	login("secret").Want(200)
	if len(s.Store.Log) != 1 {
		t.Errorf("%d entries, want one that forgets the failure", len(s.Store.Log))
	} else if _, ok := s.Store.Log[0].(*fsm.BatchLogin); !ok {
		t.Errorf("entry %T", s.Store.Log[0])
	}
	for range 5 {
		login("wrong").Refused(400, "invalid username or password")
	}
	login("secret").Refused(403, "permission denied")
	s.Clock = s.Clock.Add(16 * time.Minute)
	late := login("secret").Want(200).Text("auth.client_token")

	s.Post(rootID, "sys/auth/up/tune", obj{"token_type": "service"}).Want(204)
	login("secret").Want(200).Is("auth.token_type", "service")
	s.Get(late, "auth/token/lookup-self").Want(200)
	s.Delete(rootID, "sys/auth/up").Want(204)
	s.Get(late, "auth/token/lookup-self").Refused(403, invalidToken)

	s.Post(rootID, "sys/auth/ar", obj{"type": "approle"}).Want(204)
	s.Post(rootID, "auth/ar/role/r", obj{"secret_id_num_uses": 1, "token_num_uses": 2}).Want(204)
	s.Post(rootID, "sys/auth/ar/tune", obj{"token_type": "batch"}).Want(204)
	roleID := s.Get(rootID, "auth/ar/role/r/role-id").Want(200).Text("data.role_id")
	secret := s.Post(rootID, "auth/ar/role/r/secret-id", nil).Want(200).Text("data.secret_id")
	body := obj{"role_id": roleID, "secret_id": secret}
	s.Post("", "auth/ar/login", body).Refused(400, `batch tokens cannot have "num_uses" set`)
	s.Post(rootID, "auth/ar/role/r", obj{"token_num_uses": 0}).Want(204)
	s.Post("", "auth/ar/login", body).Want(200).Is("auth.token_type", "batch").Is("auth.metadata", obj{"role_name": "r"})
	// its one use is taken
	s.Post("", "auth/ar/login", body).Refused(400, "invalid role or secret ID")
}

// TestBatchRole: a role decides on the type.
func TestBatchRole(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.Post(rootID, "auth/token/roles/b", obj{"token_type": "batch", "orphan": true, "renewable": false}).Want(204)
	s.Post(rootID, "auth/token/roles/d", obj{"token_type": "default-batch", "period": "20m"}).Want(204)
	s.Post(rootID, "auth/token/create/b", obj{"policies": arr{"default"}}).Want(200).Is("auth.token_type", "batch").Is("auth.orphan", true).Is("auth.lease_duration", 2764800)
	id := s.Post(rootID, "auth/token/create/d", obj{"policies": arr{"default"}}).Want(200).Is("auth.token_type", "batch").Is("auth.lease_duration", 1200).Text("auth.client_token")
	s.Get(id, "auth/token/lookup-self").Want(200).Is("data.role", "d")
	s.Post(rootID, "auth/token/create/d", obj{"policies": arr{"default"}, "type": "service"}).Want(200).Is("auth.token_type", "service")
}

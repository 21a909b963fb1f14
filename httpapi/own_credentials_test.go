package httpapi_test

import (
	"testing"

	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apitest"
)

const ownCredentials = "only the token of a login may change or obtain the credentials of its owner"

// limitedTokens returns tokens of a creator with each kind of limit.
func (w *workshop) limitedTokens(creator string) []string {
	w.Helper()
	var tokens []string
	for _, limit := range []obj{{"deny": arr{"app/*"}}, {"budget_requests": 100}, {"num_uses": 100}, {"bound_cidrs": "192.0.2.0/24"}, {"max_depth": 0}} {
		tokens = append(tokens, w.create(creator, "create", limit))
	}
	return tokens
}

func (w *workshop) grant(rules string) {
	w.Helper()
	w.Put(rootID, "sys/policies/acl/work", obj{"policy": `path "auth/token/create*" { capabilities = ["update"] }` + rules}).Want(204)
}

func TestOnlyALoginUsesTemplatesForCredentials(t *testing.T) {
	w := newWorkshop(t, fsm.ClusterVersion)
	w.CreateAppRole(nil)
	self := w.Get(rootID, "identity/entity/id/"+w.entity)
	alias, _ := self.At("data.aliases").([]any)[0].(obj)["id"].(string)
	w.Post(rootID, "identity/entity/id/"+w.entity, obj{"metadata": obj{"role": "r"}}).Want(204)
	w.grant(`
path "auth/up/users/{{identity.entity.aliases.up.name}}/password"   { capabilities = ["update"] }
path "auth/m/role/{{identity.entity.metadata.role}}/*"              { capabilities = ["read", "update", "list"] }
path "identity/entity/id/{{identity.entity.id}}"                    { capabilities = ["update"] }
path "identity/entity-alias/id/{{identity.entity.aliases.up.id}}"   { capabilities = ["update"] }`)
	derived := append(w.limitedTokens(w.bob), w.create(w.bob, "create"), w.Batch(w.bob, nil))
	for _, r := range []struct {
		method, path string
		body         obj
		status       int
	}{
		{"POST", "auth/up/users/BOB/password", obj{"password_hash": enginetest.CheapHash("new")}, 204},
		{"POST", "auth/m/role/r/secret-id", nil, 200},
		{"POST", "auth/m/role/r/custom-secret-id", obj{"secret_id": "chosen-by-the-agent"}, 200},
		{"GET", "auth/m/role/r/role-id", nil, 200},
		{"POST", "identity/entity/id/" + w.entity, obj{"policies": "work"}, 204},
		{"POST", "identity/entity-alias/id/" + alias, obj{"name": "other"}, 200},
	} {
		for _, id := range derived {
			w.Call(r.method, id, r.path, r.body).Refused(403, ownCredentials)
		}
		w.Call(r.method, w.bob, r.path, r.body).Want(r.status)
	}
	w.List(derived[0], "auth/m/role/r/secret-id").Want(200)
	w.Post(derived[0], "auth/m/role/r/secret-id/destroy", obj{"secret_id": "chosen-by-the-agent"}).Want(204)
}

func TestLimitedTokenManagesOnlyTheCredentialsOfOthers(t *testing.T) {
	w := newWorkshop(t, fsm.ClusterVersion)
	w.grant(`
path "auth/up/*"  { capabilities = ["create", "update"] }
path "auth/m/*"   { capabilities = ["update"] }
path "identity/*" { capabilities = ["update"] }
path "identity/entity/merge" { capabilities = ["update", "sudo"] }`)
	roleID, secretID := w.CreateAppRole(obj{"token_policies": "work"})
	method := w.Post(rootID, "identity/mfa/method/totp", obj{"issuer": "grove"}).Want(200).Text("data.method_id")
	approle := w.Get(rootID, "sys/auth").Text("data.m/.accessor")
	other := w.Post(rootID, "identity/entity", obj{"name": "other"}).Text("data.id")
	password := obj{"password_hash": enginetest.CheapHash("new")}
	narrowed := w.create(w.bob, "create", obj{"deny": "app/a"}) // a limit that sudo does not lift
	w.Post(narrowed, "identity/entity/merge", obj{"to_entity_id": other, "from_entity_ids": w.entity}).Refused(403, ownCredentials)
	detached := w.create(w.limitedTokens(w.bob)[0], "create/customer")
	for _, id := range append(w.limitedTokens(w.bob), w.create(w.bob, "create-orphan"), detached) {
		for path, body := range map[string]obj{
			"auth/up/users/bob/password": password, "auth/up/users/bob": password,
			"identity/entity-alias":                   {"name": roleID, "mount_accessor": approle, "canonical_id": w.entity},
			"identity/mfa/method/totp/admin-generate": {"method_id": method, "entity_id": w.entity},
			"identity/mfa/method/totp/admin-destroy":  {"method_id": method, "entity_id": w.entity},
		} {
			w.Post(id, path, body).Refused(403, ownCredentials)
		}
		w.Post(id, "auth/up/users/amy", password).Want(204)
		w.Post(id, "auth/m/role/r/secret-id", nil).Want(200)
	}
	w.Post(w.limitedTokens(w.bob)[0], "identity/mfa/method/totp/generate", obj{"method_id": method}).Refused(403, ownCredentials)

	machine := w.Post("", "auth/m/login", obj{"role_id": roleID, "secret_id": secretID}).Want(200).Text("auth.client_token")
	for _, id := range w.limitedTokens(machine) {
		w.Post(id, "auth/m/role/r/secret-id", nil).Refused(403, ownCredentials)
	}
	w.Post(machine, "auth/m/role/r/secret-id", nil).Want(200)
	w.Post(w.create(machine, "create"), "auth/m/role/r", obj{"token_ttl": "1h"}).Want(204) // as Terraform does
}

func TestPlainChildOfABoundLoginReadsItsRole(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines)
	s.RaiseClusterVersion()
	s.Put(rootID, "sys/policies/acl/tf", obj{"policy": stanzas("auth/token/create update", "auth/approle/role/* read")}).Want(204)
	s.Post(rootID, "sys/auth/approle", obj{"type": "approle"}).Want(204)
	s.Post(rootID, "auth/approle/role/tf", obj{"token_policies": "tf", "token_bound_cidrs": "0.0.0.0/0", "bind_secret_id": false})
	const roleID = "auth/approle/role/tf/role-id"
	login := s.Post("", "auth/approle/login", obj{"role_id": s.Get(rootID, roleID).Text("data.role_id")}).Want(200)
	s.Get(s.ChildOf(login.Text("auth.client_token"), nil), roleID).Want(200)
}

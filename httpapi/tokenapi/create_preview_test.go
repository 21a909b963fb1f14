package tokenapi_test

import (
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestPreviewShowsTheRightsOfTheToken(t *testing.T) {
	const preview = "sys/grove/token-preview"
	s := apitest.NewServer(t)
	s.RaiseClusterVersion()
	s.Put(rootID, "sys/policies/acl/shop", obj{"policy": `path "app/shop/*" { capabilities = ["read", "update"] }`}).Want(204)
	s.Post(rootID, "auth/token/roles/keys", obj{"allowed_policies": "shop", "token_budget_requests": 9}).Want(204)
	s.Post(rootID, "auth/token/roles/other", obj{"allowed_policies": "shop"}).Want(204)
	developer := s.TokenWithPolicy(`path "auth/token/create/keys" { capabilities = ["update"] }`)
	narrowed := obj{"allow": arr{"read:app/shop/orders/*"}, "ttl": "1h"}
	tokens := s.List(rootID, "auth/token/accessors").At("data.keys")

	shown := s.Post(developer, preview, apitest.Merged(narrowed, obj{"role_name": "keys"})).Want(200).
		Is("data.policies", arr{"default", "shop"}).Is("data.ttl", 3600).Is("data.role_budget.requests", 9).
		Is("data.rights.glob_paths.app/shop/orders/.capabilities", arr{"read"})
	s.Post(rootID, preview, obj{}).Want(200).Is("data.rights.root", true)
	s.Post(developer, preview, obj{"role_name": "keys", "policies": arr{"admin"}}).Refused(400, "must be subset")
	s.Post(developer, preview, obj{"role_name": "keys", "entity_alias": "a"}).Refused(400, "no entity_alias")
	for _, role := range []string{"", "other", "unknown", "keys/"} {
		s.Post(developer, preview, obj{"role_name": role}).Refused(403, "permission denied")
	}
	s.List(rootID, "auth/token/accessors").Is("data.keys", tokens)

	key := s.Post(developer, "auth/token/create/keys", narrowed).Want(200).Text("auth.client_token")
	s.Get(key, "sys/internal/ui/resultant-acl").Want(200).Is("data", shown.At("data.rights"))
}

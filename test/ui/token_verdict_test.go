package ui

import (
	"net/url"
	"testing"
)

func TestTokenPageSaysWhetherItWorks(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	root := s.signIn(s.Root)
	s.api("POST", "auth/token/roles/owned", obj{"allowed_entity_aliases": "amy", "allowed_policies": "default"})
	made := s.api("POST", "auth/token/create/owned", obj{"entity_alias": "amy", "budget_requests": 1, "num_uses": 5})
	page := "/ui/tokens/" + made.Text("auth", "accessor")
	root.get(page).want(200, "This token works.", "<dt>Remaining uses</dt><dd>1</dd>")

	s.withToken(made.Text("auth", "client_token")).api("GET", "auth/token/lookup-self", nil)
	root.get(page).want(200, "This token does not work.", "budget of 1 request is used up", "<dt>Remaining uses</dt><dd>0</dd>").
		wantNo("Active", "Unlimited")
	s.api("POST", "identity/entity/id/"+made.Text("auth", "entity_id"), obj{"disabled": true})
	root.get(page).want(200, "Owner disabled", "is used up")

	narrowed := s.createChild(s.Root, obj{"allow": "read:app/*"})
	root.get("/ui/tokens/"+narrowed.accessor).want(200, "This token works.", "only what its", "(narrowed)")
	root.get("/ui/tokens").want(200, "root(narrowed)")
	s.signIn(narrowed.id).get("/ui/home").want(200, "root(narrowed)")
	root.get("/ui/tokens/self").want(200, "This token works.", "Unlimited").wantNo("only what its")
	root.post("/ui/new-token", url.Values{"allow": {"read:app/*"}, "create": {"1"}}).want(200, "Copy the secret", "root(narrowed)")
}

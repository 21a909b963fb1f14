package oauthapi_test

import (
	"testing"

	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apitest"
)

// logIn returns an issuer, a token of bob that may fetch identity tokens, and the ID of his entity.
func logIn(t *testing.T) (s *apitest.Server, id, entity string) {
	t.Helper()
	s = newIssuer(t)
	s.Configure(apitest.AllEngines)
	s.Put(rootID, "sys/policies/acl/jwt", obj{"policy": `
		path "identity/oidc/token/r" { capabilities = ["read"] }
		path "auth/token/create"     { capabilities = ["update"] }`}).Want(204)
	s.CreateBob("people", obj{"token_policies": "jwt"})
	login := s.Login("people", "pw").Want(200)
	return s, login.Text("auth.client_token"), login.Text("auth.entity_id")
}

func introspect(s *apitest.Server, token string) *apitest.Response {
	s.Helper()
	return s.Post(rootID, "sys/grove/oauth2/introspect", obj{"token": token}).Want(200)
}

func TestSubjectIsTheAccessorUntilConfigured(t *testing.T) {
	t.Parallel()
	s, id, entity := logIn(t)
	accessor, earlier := s.Get(id, "auth/token/lookup-self").Text("data.accessor"), s.IdentityToken(id)
	introspect(s, id).Is("sub", accessor)
	s.Post(rootID, "identity/oidc/config", obj{"subject": "Entity"}).Refused(400, "want accessor or entity")
	s.Post(rootID, "identity/oidc/config", obj{"subject": "entity"}).Want(204)
	s.Get(rootID, "identity/oidc/config").Is("data", obj{"issuer": "https://grove.example", "subject": "entity"})
	later := s.IdentityToken(id)
	introspect(s, id).Is("sub", entity)
	introspect(s, earlier).Is("sub", accessor).Is("grove_accessor", nil)
	introspect(s, rootID).Is("sub", s.Get(rootID, "auth/token/lookup-self").Text("data.accessor"))
	s.Get(rootID, "identity/oidc/token/r").Refused(400, "no entity")
	s.Post(rootID, "identity/oidc/config", obj{"subject": "accessor"}).Want(204)
	introspect(s, later).Is("sub", entity).Is("grove_accessor", accessor)
}

func TestIntrospectionChecksTheEntityAndTheToken(t *testing.T) {
	t.Parallel()
	s, id, entity := logIn(t)
	s.Post(rootID, "auth/people/users/bob", obj{"token_type": "batch"}).Want(204)
	byAccessor := s.IdentityToken(id)
	s.Post(rootID, "identity/oidc/config", obj{"subject": "entity"}).Want(204)
	ofBatchLogin := s.IdentityToken(s.Login("people", "pw").Text("auth.client_token"))
	ofTree := []string{byAccessor, s.IdentityToken(id), s.IdentityToken(s.Batch(id, obj{}))}
	for _, disabled := range []bool{true, false} {
		s.Post(rootID, "identity/entity/id/"+entity, obj{"disabled": disabled}).Want(204)
		for _, jwt := range append(ofTree, ofBatchLogin) {
			introspectJWT(s, jwt).Is("active", !disabled)
		}
	}
	s.Post(id, "auth/token/revoke-self", nil).Want(204)
	for _, jwt := range ofTree {
		introspectJWT(s, jwt).Is("active", false)
	}
	s.Delete(rootID, "identity/entity/id/"+entity).Want(204)
	introspectJWT(s, ofBatchLogin).Is("active", false)
}

func TestSignedTokenEndsWithItsBatchToken(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		ofLogin bool
		prefix  string
		active  bool
	}{
		"the path of the login":     {true, "auth/people", false},
		"another path":              {true, "auth/people/login/amy", true},
		"the path of a batch child": {false, "auth/token/create", false},
	} {
		t.Run(name, func(t *testing.T) {
			s, id, _ := logIn(t)
			s.Post(rootID, "identity/oidc/config", obj{"subject": "entity"}).Want(204)
			s.Post(rootID, "auth/people/users/bob", obj{"token_type": "batch"}).Want(204)
			batch := s.Batch(id, obj{})
			if c.ofLogin {
				batch = s.Login("people", "pw").Text("auth.client_token")
			}
			jwt := s.IdentityToken(batch)
			sealed := introspect(s, jwt).Is("active", true).Text("grove_batch")
			s.Get(token.BatchPrefix+sealed, "auth/token/lookup-self").Want(403)
			s.Post(rootID, "sys/leases/revoke-prefix/"+c.prefix, nil) // 200 with a warning if no service token matches
			introspect(s, batch).Is("active", c.active)
			introspect(s, jwt).Is("active", c.active)
			introspectJWT(s, jwt).Is("active", c.active)
		})
	}
}

func TestRolesKeepTheMeaningOfTheirSelectors(t *testing.T) {
	t.Parallel()
	s, id, entity := logIn(t)
	s.Post(rootID, "sys/grove/switches/login-proof", obj{"enforce": false}).Want(204)
	const role, template = "identity/oidc/role/r", `{"name": {{identity.entity.name}}, "meta": {{identity.entity.metadata}},
		"groups": {{identity.entity.groups.names}}, "user": {{identity.entity.aliases.people.name}}, "none": {{identity.entity.aliases.x.metadata}}}`
	s.Post(rootID, "identity/entity/id/"+entity, obj{"name": "robert", "metadata": obj{"team": "red"}}).Want(204)
	s.Post(rootID, role, obj{"template": template}).Want(204).Advises("login-proof")
	s.Post(rootID, "identity/oidc/config", obj{"subject": "entity"}).Want(204)
	s.Post(rootID, role, obj{"ttl": "1m"}).Want(204)
	introspect(s, s.IdentityToken(id)).Is("name", "people-bob").Is("meta", obj{"username": "bob"}).Is("groups", arr{}).Is("user", "bob").Is("none", obj{})
	s.Post(rootID, role, obj{"template": template}).Want(204).Advises()
	s.Post(rootID, "identity/group", obj{"name": "staff", "member_entity_ids": entity}).Want(200)
	introspect(s, s.IdentityToken(id)).Is("name", "robert").Is("meta", obj{"team": "red"}).Is("groups", arr{"staff"})
	s.Post(rootID, role, obj{"template": `{"grove_accessor": ""}`}).Refused(400, "not allowed")
	s.Post(rootID, role, obj{"template": `{"grove_batch": ""}`}).Refused(400, "not allowed")
	s.Post(rootID, role, obj{"template": `{"grove_origin": ""}`}).Refused(400, "not allowed")
}

package oauthapi_test

import (
	"fmt"
	"strings"
	"testing"
)

func TestManySigningKeys(t *testing.T) {
	t.Parallel()
	s := newIssuer(t)
	before := s.IdentityToken(rootID)
	for i := range 800 {
		s.Post(rootID, fmt.Sprint("identity/oidc/key/k", i), obj{"algorithm": "EdDSA", "allowed_client_ids": "*"}).Want(204)
	}
	s.Post(rootID, "identity/oidc/role/r", obj{"key": "k799"}).Want(204)
	introspectJWT(s, before).Is("active", true)
	introspectJWT(s, s.IdentityToken(rootID)).Is("active", true)
	if got := strings.Count(s.Get("", "identity/oidc/.well-known/keys").Want(200).Raw, `"kid"`); got != 2*801 {
		t.Errorf("got %d public keys, want %d", got, 2*801)
	}
}

func TestManyRolesAndClientIDs(t *testing.T) {
	t.Parallel()
	s := newIssuer(t)
	clients := []string{"shop", strings.Repeat("long", 100)}
	for i := range 1200 {
		name := fmt.Sprint("client-", i)
		s.Post(rootID, "identity/oidc/role/"+name, obj{"key": "k", "client_id": name}).Want(204)
		clients = append(clients, name)
	}
	s.Post(rootID, "identity/oidc/key/k", obj{"allowed_client_ids": clients}).Want(204)
	s.Get(rootID, "identity/oidc/token/client-1199").Want(200).Is("data.client_id", "client-1199")
	s.Delete(rootID, "identity/oidc/key/k").Refused(400, "client-1199")
}

func TestKeyRotatesOftenOrHardlyEver(t *testing.T) {
	t.Parallel()
	s := newIssuer(t)
	first := s.IdentityToken(rootID)
	s.Post(rootID, "identity/oidc/key/k", obj{"rotation_period": "876000h"}).Want(204)
	for range 70 {
		s.Post(rootID, "identity/oidc/key/k/rotate", nil).Want(204)
	}
	introspectJWT(s, first).Is("active", true)
	s.Post(rootID, "identity/oidc/key/k", obj{"rotation_period": "876001h"}).Refused(400, "at most 100 years")
	s.Post(rootID, "identity/oidc/key/k", obj{"verification_ttl": "876001h"}).Refused(400, "100 years")
}

func TestLargeClaims(t *testing.T) {
	t.Parallel()
	s := newIssuer(t)
	id := s.Token(obj{"meta": obj{"a": strings.Repeat("x", 50_000)}})
	repeat := func(n int) {
		template := `{"a": [0` + strings.Repeat(",{{token.meta.a}}", n) + `]}`
		s.Post(rootID, "identity/oidc/role/r", obj{"template": template}).Want(204)
	}
	repeat(16) // the JWT is longer than other texts of a body may be
	jwt := s.IdentityToken(id)
	introspectJWT(s, jwt).Is("active", true)
	repeat(2000)
	s.Get(id, "identity/oidc/token/r").Refused(400, "the template inserts more than 1048576 bytes")
}

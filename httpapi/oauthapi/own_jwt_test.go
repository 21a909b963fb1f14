package oauthapi_test

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/request"
)

// trustOwnKeys enables the method "own", which accepts the user's identity token. It returns that token.
func (s *exchangeServer) trustOwnKeys() string { return s.trustOwnKeysIn("") }

// trustOwnKeysIn is trustOwnKeys for the namespace with a path such as "team/".
func (s *exchangeServer) trustOwnKeysIn(namespace string) string {
	s.Put(rootID, "sys/policies/acl/guard", obj{"policy": `path "identity/oidc/token/r" { capabilities = ["read"] }`}).Want(204)
	s.Post(rootID, "identity/oidc/config", obj{"issuer": "https://grove.example"})
	s.Post(rootID, "identity/oidc/key/k", obj{"allowed_client_ids": "*", "algorithm": "ES256"}).Want(204)
	s.Post(rootID, "identity/oidc/role/r", obj{"key": "k", "client_id": "mail", "ttl": "5m"}).Want(204)
	var set jose.JSONWebKeySet
	if err := json.Unmarshal([]byte(s.Get("", "identity/oidc/.well-known/keys").Raw), &set); err != nil {
		s.Fatal(err)
	}
	var keys []string
	for _, k := range set.Keys {
		der, _ := x509.MarshalPKIXPublicKey(k.Key)
		keys = append(keys, string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})))
	}
	s.Post(rootID, namespace+"sys/auth/own", obj{"type": "jwt"}).Want(204)
	s.Post(rootID, namespace+"auth/own/config", obj{"jwt_validation_pubkeys": keys, "jwt_supported_algs": "ES256", "default_role": "r"})
	s.Post(rootID, namespace+"auth/own/role/r", obj{"role_type": "jwt", "user_claim": "sub", "bound_audiences": "mail"})
	return s.IdentityToken(s.user)
}

func TestInactiveIdentityTokenDoesNotLogIn(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(s *exchangeServer){
		"revoked": func(s *exchangeServer) { s.Post(s.user, "auth/token/revoke-self", nil).Want(204) },
		"disabled": func(s *exchangeServer) {
			entity := s.Get(s.user, "auth/token/lookup-self").Text("data.entity_id")
			s.Post(rootID, "identity/entity/id/"+entity, obj{"disabled": true}).Want(204)
		},
		"key withdrawn": func(s *exchangeServer) {
			s.Post(rootID, "identity/oidc/key/k/rotate", obj{"withdraw_all": true}).Want(204)
		},
		"expired within the leeway": func(s *exchangeServer) { s.Clock = s.Clock.Add(301 * time.Second) },
		"revoked at the leader": func(s *exchangeServer) {
			s.Store.Lagging = true
			s.Post(s.user, "auth/token/revoke-self", nil).Want(204)
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newExchangeServer(t)
			jwt := s.trustOwnKeys()
			s.Post("", "auth/own/login", obj{"jwt": jwt}).Want(200)
			end(s)
			s.Post("", "auth/own/login", obj{"jwt": jwt + "\n"}).Refused(400, "not active")
			s.OAuth("token?mount=own", exchangeOf(jwt)).Want(400)
		})
		t.Run(name+" at the login of a team", func(t *testing.T) {
			s := newExchangeServer(t)
			s.RaiseClusterVersion()
			s.Post(rootID, "sys/namespaces/team", nil).Want(200)
			jwt := s.trustOwnKeysIn("team/")
			s.Post("", "team/auth/own/login", obj{"jwt": jwt}).Want(200)
			end(s)
			s.Post("", "team/auth/own/login", obj{"jwt": jwt}).Refused(400, "not active")
		})
	}
}

func TestIdentityTokenIsCheckedAgainWithThePasscode(t *testing.T) {
	t.Parallel()
	s := newExchangeServer(t)
	jwt := s.trustOwnKeys()
	entity := s.Post("", "auth/own/login", obj{"jwt": jwt}).Text("auth.entity_id")
	method := s.Post(rootID, "identity/mfa/method/totp", obj{"issuer": "grove"}).Want(200).Text("data.method_id")
	s.Post(rootID, "identity/mfa/method/totp/admin-generate", obj{"method_id": method, "entity_id": entity}).Want(200)
	s.Post(rootID, "identity/mfa/login-enforcement/e", obj{"mfa_method_ids": method, "identity_entity_ids": entity})
	pending := s.Post("", "auth/own/login", obj{"jwt": jwt}).Want(200).Text("auth.mfa_requirement.mfa_request_id")
	s.Post(s.user, "auth/token/revoke-self", nil).Want(204)
	s.Post("", "sys/mfa/validate", obj{"mfa_request_id": pending, "mfa_payload": obj{method: arr{"000000"}}}).
		Refused(400, "not active")
}

func TestJWTIsActiveOnlyForItsClient(t *testing.T) {
	t.Parallel()
	s := newExchangeServer(t)
	form := "token=" + s.trustOwnKeys()
	s.OAuth("introspect", form).Is("active", true) // the audience is no client yet
	s.Post(rootID, "auth/approle/role/mail", obj{"role_id": "mail"}).Want(204)
	s.OAuth("introspect", form).Is("active", false)
	s.OAuth("introspect", form+"&audience=mail").Is("active", true)
	s.OAuth("introspect", form, "Authorization", "Bearer "+apitest.RootID).Is("active", true)
}

func TestBearerOfAnotherClientSeesNoActiveToken(t *testing.T) {
	t.Parallel()
	s := newExchangeServer(t)
	jwt, opaque := s.trustOwnKeys(), s.Token(obj{"audience": "mail"})
	s.Post(rootID, "auth/approle/role/mail", obj{"role_id": "mail"}).Want(204)
	shop := "Bearer " + s.OAuth("token", "grant_type=client_credentials").Want(200).Text("access_token")
	for _, id := range []string{jwt, opaque} {
		s.OAuth("introspect", "token="+id, "Authorization", shop).Is("active", false)
		s.OAuth("introspect", "client_id=mail&token="+id, "Authorization", shop).Is("active", false)
		s.OAuth("introspect", "audience=mail&token="+id, "Authorization", shop).Is("active", true)
		s.OAuth("introspect", "client_id=shop&token="+id, "Authorization", "Bearer "+rootID).Is("active", false)
	}
	s.Post(rootID, "identity/oidc/role/r", obj{"client_id": "shop"}).Want(204)
	s.OAuth("introspect", "token="+s.IdentityToken(s.user), "Authorization", shop).Is("active", true)
}

func TestLoginAppliesTheClaimCnf(t *testing.T) {
	t.Parallel()
	s := newExchangeServer(t)
	present := func(name string) *x509.Certificate {
		c := &x509.Certificate{Raw: []byte(name), RawSubjectPublicKeyInfo: []byte(name)}
		s.TLS = &tls.ConnectionState{PeerCertificates: []*x509.Certificate{c}}
		return c
	}
	logIn := func(cnf any) *apitest.Response {
		return s.Post("", "auth/jwt/login", obj{"jwt": s.signJWT(obj{"cnf": cnf})})
	}
	bound := obj{"x5t#S256": request.BindingTo(present("holder")).Thumbprint}
	id := logIn(bound).Want(200).Text("auth.client_token")
	logIn(obj{"jkt": "key"}).Refused(400, "cnf")
	logIn("text").Refused(400, "cnf")
	present("thief")
	logIn(bound).Refused(400, "cnf")
	s.Get(id, "auth/token/lookup-self").Refused(403, "client certificate")
	s.TLS = nil
	logIn(bound).Refused(400, "cnf")
}

package oauthapi_test

import (
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine/jwt"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/request"
)

const (
	exchangeGrant = "grant_type=urn:ietf:params:oauth:grant-type:token-exchange"
	tokenTypes    = "urn:ietf:params:oauth:token-type:"
	withActor     = "&actor_token_type=" + tokenTypes + "access_token&actor_token="
)

// exchangeServer has a JWT role with the policies orders and guard. The user also has the policy
// invoices, through its entity.
type exchangeServer struct {
	*apitest.Server
	user string // the token of a login
}

var issuerKey = ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))

func newExchangeServer(t *testing.T) *exchangeServer {
	t.Helper()
	s := &exchangeServer{Server: apitest.NewServer(t).AddOAuthClient(nil,
		func(c *httpapi.Config) { c.Engines.Methods["jwt"] = jwt.New() })}
	for name, text := range map[string]string{
		"orders":   `path "app/orders/*" { capabilities = ["read"] } path "auth/token/create" { capabilities = ["update", "sudo"] }`,
		"invoices": `path "app/invoices/*" { capabilities = ["read"] }`,
		"guard":    `path "app/orders/secret" { capabilities = ["deny"] }`,
	} {
		s.Put(rootID, "sys/policies/acl/"+name, obj{"policy": text}).Want(204)
	}
	public, err := x509.MarshalPKIXPublicKey(issuerKey.Public())
	if err != nil {
		t.Fatal(err)
	}
	s.Post(rootID, "sys/auth/jwt", obj{"type": "jwt"}).Want(204)
	s.Post(rootID, "auth/jwt/config", obj{
		"jwt_validation_pubkeys": string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: public})),
		"jwt_supported_algs":     "EdDSA", "default_role": "user",
	})
	s.Post(rootID, "auth/jwt/role/user", obj{
		"role_type": "jwt", "user_claim": "sub", "bound_subject": "amy", "token_policies": "orders,guard", "token_ttl": "30m",
	})
	login := s.Post("", "auth/jwt/login", obj{"jwt": s.signJWT(nil)}).Want(200)
	s.Post(rootID, "identity/entity/id/"+login.Text("auth.entity_id"), obj{"policies": "invoices"}).Want(204)
	s.user = login.Text("auth.client_token")
	return s
}

func (s *exchangeServer) signJWT(claims obj) string {
	payload, _ := json.Marshal(apitest.Merged(obj{"sub": "amy", "iat": s.Clock.Unix(), "exp": s.Clock.Unix() + 600}, claims))
	encode := base64.RawURLEncoding.EncodeToString
	signed := encode([]byte(`{"alg":"EdDSA"}`)) + "." + encode(payload)
	return signed + "." + encode(ed25519.Sign(issuerKey, []byte(signed)))
}

func exchangeOf(subject string) string {
	return exchangeGrant + "&subject_token_type=" + tokenTypes + "access_token&subject_token=" + subject
}

// exchange returns the token of an exchange by the client shop.
func (s *exchangeServer) exchange(subject, more string, headers ...string) string {
	s.Helper()
	return s.OAuth("token", exchangeOf(subject)+more, headers...).Want(200).Text("access_token")
}

func (s *exchangeServer) lookUp(id string) *apitest.Response {
	return s.Post(rootID, "auth/token/lookup", obj{"token": id})
}

func (s *exchangeServer) wantReadable(id string, want ...string) {
	s.Helper()
	var got []string
	for _, path := range []string{"invoices/1", "orders/1", "orders/secret"} {
		if s.Get(id, "sys/grove/authorize?capability=read&path=app/"+path).Status < 300 {
			got = append(got, path)
		}
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		s.Errorf("the token reads %v, want %v", got, want)
	}
}

func TestExchangedTokenDiesWithItsSource(t *testing.T) {
	t.Parallel()
	s := newExchangeServer(t)
	s.Store.Lagging = true
	id := s.OAuth("token", exchangeOf(s.user)+"&scope=&audience=b&audience=a&resource=https://c.example/").Want(200).
		Is("issued_token_type", tokenTypes+"access_token").Is("expires_in", 1800).
		Is("scope", "default guard invoices orders").Text("access_token")
	s.lookUp(id).Is("data.audience", arr{"a", "b", "https://c.example/"})
	s.lookUp(s.exchange(s.exchange(id, "&audience=a"), "&audience=&resource=")).Is("data.audience", arr{"a"})
	s.Post(s.user, "auth/token/revoke-self", nil).Want(204)
	s.Get(id, "auth/token/lookup-self").Want(403)
}

func TestScopeNarrowsAndKeepsDenies(t *testing.T) {
	t.Parallel()
	s := newExchangeServer(t)
	for _, subject := range []string{s.user, s.signJWT(nil)} {
		s.wantReadable(s.exchange(subject, ""), "invoices/1", "orders/1")
		s.wantReadable(s.exchange(subject, "&scope=invoices"), "invoices/1")
		orders := s.exchange(subject, "&scope=orders")
		s.wantReadable(orders, "orders/1")
		s.OAuth("introspect", "token="+orders).Is("scope", "orders").Is("username", "jwt-amy")
		s.wantReadable(s.OAuth("token", exchangeOf(orders)).Is("scope", "orders").Text("access_token"), "orders/1")
		s.wantReadable(s.ChildOf(orders, obj{"policies": "invoices"})) // in spite of sudo
		s.OAuth("token", exchangeOf(orders)+"&scope=invoices").Want(400).Is("error", "invalid_scope")
	}
	s.wantReadable(s.exchange(rootID, "&scope=invoices"), "invoices/1")
}

func TestExchangeRecordsOnlyVerifiedActors(t *testing.T) {
	t.Parallel()
	s := newExchangeServer(t)
	actor := s.Token(obj{"policies": "invoices", "num_uses": 5})
	name := s.lookUp(actor).Text("data.accessor")
	id := s.exchange(s.user, "&client_id=shop", "Authorization", "")
	s.lookUp(id).Is("data.actors", nil)
	id = s.exchange(s.exchange(id, ""), withActor+actor)
	s.lookUp(id).Is("data.actors", arr{"client:shop", name})
	s.lookUp(s.exchange(s.signJWT(obj{"act": obj{"sub": "boss"}}), "", "Authorization", "Bearer "+actor)).Is("data.actors", arr{name})
	s.WantUses(actor, 3)
}

func TestNothingFromAScopedTokenExceedsIt(t *testing.T) {
	t.Parallel()
	s := newExchangeServer(t)
	for name, rule := range map[string]string{
		"a": `path "app/*" { capabilities = ["read"] }`,
		"b": `path "app/x/*" { capabilities = ["deny"] }`,
		"c": `path "app/x/y" { capabilities = ["read"] }`,
	} {
		s.Put(rootID, "sys/policies/acl/"+name, obj{"policy": rule + ` path "auth/token/create" { capabilities = ["update"] }`})
	}
	s.Post(rootID, "auth/jwt/role/user", obj{"role_type": "jwt", "token_policies": "a,b,c"})
	reads := func(id, path string) bool {
		return id != "" && s.Get(id, "sys/grove/authorize?capability=read&path="+path).Status < 300
	}
	subsets := []string{"a", "b", "c", "a+b", "a+c", "b+c", "a+b+c"}
	for _, subject := range []string{s.Token(obj{"policies": arr{"a", "b", "c"}}), s.signJWT(nil)} {
		for _, outer := range subsets {
			parent := s.exchange(subject, "&scope="+outer)
			for _, inner := range subsets {
				exchanged, _ := s.OAuth("token", exchangeOf(parent)+"&scope="+inner).At("access_token").(string)
				child, _ := s.Post(parent, "auth/token/create", obj{"policies": strings.Split(inner, "+")}).
					At("auth.client_token").(string)
				if strings.Contains(outer, inner) && (exchanged == "" || child == "") {
					t.Errorf("the scope %s cannot shrink to %s", outer, inner)
				}
				for _, path := range []string{"app/z", "app/x/z", "app/x/y"} {
					if (reads(exchanged, path) || reads(child, path)) && !reads(parent, path) {
						t.Errorf("%s reads %s, and its parent with the scope %s does not", inner, path, outer)
					}
				}
			}
		}
	}
}

func TestReceiverCannotActAsItsSender(t *testing.T) {
	t.Parallel()
	s := newExchangeServer(t)
	forBilling := s.exchange(s.user, "&audience=billing", "Authorization", "")
	for _, received := range []string{
		forBilling, s.ChildOf(forBilling, obj{"no_parent": true}),
		s.exchange(s.user, "&scope=orders", "Authorization", ""),
		s.ChildOf(s.user, obj{"audience": "billing"}), s.ChildOf(s.user, obj{"allow": "read:app/orders/1"}),
	} {
		for status, a := range map[int]*apitest.Response{
			400: s.OAuth("token", exchangeOf(s.user)+withActor+received),
			401: s.OAuth("token", exchangeOf(s.user), "Authorization", "Bearer "+received),
		} {
			if a.Status != status || !strings.Contains(a.Raw, "cannot act") {
				t.Errorf("got %d %s, want %d and a refusal of the actor", a.Status, a.Raw, status)
			}
		}
	}
}

func TestRenewalDoesNotExtendAnExchangedToken(t *testing.T) {
	t.Parallel()
	s := newExchangeServer(t)
	id := s.exchange(rootID, "&scope=default")
	s.Post(id, "auth/token/renew-self", obj{"increment": "700h"}).Want(200)
	s.Clock = s.Clock.Add(time.Hour + time.Second)
	s.Get(id, "auth/token/lookup-self").Want(403)
}

func TestScopeHidesGroupsFromJWTs(t *testing.T) {
	t.Parallel()
	s, id, entity := logIn(t)
	s.Put(rootID, "sys/policies/acl/signer", obj{"policy": `path "identity/oidc/token/r" { capabilities = ["read"] }
		path "auth/token/create" { capabilities = ["update"] }`}).Want(204)
	s.Post(rootID, "identity/group", obj{"name": "staff", "member_entity_ids": entity, "policies": "signer"}).Want(200)
	s.Post(rootID, "identity/oidc/role/r", obj{"template": `{"groups": {{identity.entity.groups.names}}}`}).Want(204)
	for scope, groups := range map[string]arr{"": {"staff"}, "signer": {}} {
		child := s.OAuth("token", exchangeOf(id)+"&scope="+scope, "Authorization", "").Want(200).Text("access_token")
		introspect(s, s.IdentityToken(child)).Is("groups", groups)
	}
}

func TestExchangedJWTEndsWithTheJWT(t *testing.T) {
	t.Parallel()
	s := newExchangeServer(t)
	form := exchangeGrant + "&subject_token_type=" + tokenTypes + "jwt&subject_token=" + s.signJWT(nil)
	id := s.OAuth("token?mount=auth/jwt/&role=user", form).Want(200).Text("access_token")
	s.Post(id, "auth/token/renew-self", obj{"increment": "1h"}).Want(200)
	s.Clock = s.Clock.Add(601 * time.Second)
	s.Get(id, "auth/token/lookup-self").Want(403)
	s.OAuth("token", form).Want(400)
}

func TestExchangeKeepsBindings(t *testing.T) {
	t.Parallel()
	s := newExchangeServer(t)
	certificate := &x509.Certificate{Raw: []byte("certificate"), RawSubjectPublicKeyInfo: []byte("key")}
	holder := &tls.ConnectionState{PeerCertificates: []*x509.Certificate{certificate}}
	s.TLS = holder
	bound := s.ChildOf(s.user, obj{"bind_certificate": true})
	for _, form := range []string{
		exchangeOf(bound), exchangeOf(s.user) + withActor + bound, exchangeOf(s.signJWT(nil)) + withActor + bound,
		exchangeOf(s.signJWT(obj{"cnf": obj{"x5t#S256": request.BindingTo(certificate).Thumbprint}})),
	} {
		s.TLS = holder
		id := s.OAuth("token", form).Want(200).Text("access_token")
		s.Get(id, "auth/token/lookup-self").Want(200)
		s.TLS = nil
		s.Get(id, "auth/token/lookup-self").Refused(403, "client certificate")
		s.OAuth("token", form).Want(400)
	}
}

func TestRepeatedExchange(t *testing.T) {
	t.Parallel()
	s := newExchangeServer(t)
	first := s.exchange(s.user, "", apitest.KeyHeader, "k")
	s.Clock = s.Clock.Add(time.Minute)
	s.OAuth("token", exchangeOf(s.user), apitest.KeyHeader, "k").Is("access_token", first).Is("expires_in", 1740)
	s.OAuth("token", exchangeOf(s.user)+"&scope=orders", apitest.KeyHeader, "k").Want(400)
}

func TestExchangeRefusals(t *testing.T) {
	t.Parallel()
	s := newExchangeServer(t)
	user, forA, batch := exchangeOf(s.user), s.exchange(s.user, "&audience=a"), s.Batch(s.user, obj{})
	onlyForA := s.TokenWithPolicy(`path "auth/token/create" { capabilities = ["update"]
		allowed_parameters = { audience = ["a"], ttl = [] } }`)
	s.exchange(onlyForA, "&audience=a")
	for _, tc := range []struct{ form, code, text string }{
		{exchangeGrant, "invalid_request", "needs subject_token"},
		{exchangeGrant + "&subject_token=a", "invalid_request", "subject_token_type must be"},
		{exchangeGrant + "&subject_token=a&subject_token_type=" + tokenTypes + "jwt", "invalid_request", "no JWT"},
		{user + "&subject_token=b", "invalid_request", "repeated"},
		{user + "&requested_token_type=" + tokenTypes + "refresh_token", "invalid_request", "requested_token_type"},
		{user + "&role=user", "invalid_request", "login of a JWT"},
		{user + "&actor_token=a", "invalid_request", "actor_token_type"},
		{user + withActor, "invalid_request", "needs an actor_token"},
		{user + withActor + "unknown", "invalid_request", "actor_token is unknown"},
		{user + withActor + forA, "invalid_request", "acts for another party"},
		{user + withActor + batch, "invalid_request", "no accessor"},
		{user + "&scope=admin", "invalid_scope", "lacks the policy admin"},
		{user + "&scope=+", "invalid_scope", "blank"},
		{user + "&scope=%25zz", "invalid_scope", "percent-encoded"},
		{exchangeOf(rootID) + "&scope=orders+root", "invalid_scope", "root"},
		{user + "&resource=billing", "invalid_target", "absolute URI"},
		{user + "&audience=,", "invalid_target", ""},
		{user + "&audience=+", "invalid_target", ""},
		{user + "&audience=" + strings.Repeat("a", 513), "invalid_target", "512"},
		{exchangeOf(forA) + "&audience=a&audience=b", "invalid_target", "not meant for b"},
		{exchangeOf(onlyForA) + "&audience=b", "invalid_request", "auth/token/create"},
		{exchangeOf("unknown"), "invalid_request", "subject_token is unknown"},
		{exchangeOf(batch), "invalid_request", "batch"},
		{exchangeOf(s.Token(obj{"policies": "invoices"})), "invalid_request", "auth/token/create"},
		{exchangeOf(s.Token(obj{"policies": "orders", "num_uses": 3})), "invalid_request", "restricted use"},
		{exchangeOf(s.signJWT(obj{"sub": "bob"})), "invalid_request", "error validating token"},
		{exchangeOf(s.signJWT(obj{"cnf": obj{"jkt": "a"}})), "invalid_request", "cnf"},
		{exchangeOf(s.signJWT(nil)) + "&mount=approle", "invalid_request", "auth/approle/"},
		{exchangeOf(s.signJWT(nil)) + "&scope=admin", "invalid_scope", "lacks the policy admin"},
	} {
		before := s.TokenCount()
		a := s.OAuth("token", tc.form)
		if a.Status != 400 || a.At("error") != tc.code || !strings.Contains(a.Text("error_description"), tc.text) || s.TokenCount() != before {
			t.Errorf("%s: got %d %s, want %s with %q and no token", tc.form, a.Status, a.Raw, tc.code, tc.text)
		}
	}
	s.OAuth("token?scope=orders", user).Want(400)
	s.OAuth("token", user, apitest.WrapHeader, "60").Want(400)
	s.OAuth("token", user, "Authorization", apitest.BasicAuth("shop:wrong")).Want(401).Is("error", "invalid_client")
}

func TestExchangeAudit(t *testing.T) {
	t.Parallel()
	r := apitest.NewAuditedServer(t)
	r.AddOAuthClient(nil, func(c *httpapi.Config) { c.Audit = r.Trail })
	subject, actor := r.Token(obj{}), r.Token(obj{})
	r.Enable("f", r.File)
	id := r.OAuth("token", exchangeOf(subject)+withActor+actor+"&client_secret=s3cret&audience=billing").Want(200).Text("access_token")
	if record, _ := r.Last(); record["request.data.audience"] != "billing" {
		t.Errorf("got %v, want the audience in clear", record)
	}
	r.OAuth("token", exchangeOf(subject)+"&resource="+actor).Want(400)
	for _, secret := range []string{id, subject, actor, "s3cret"} {
		if all := fmt.Sprint(r.Lines()); strings.Contains(all, secret) {
			t.Errorf("the records contain %s: %s", secret, all)
		}
	}
}

package httpapi

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine/approle"
	"github.com/tokengrove/grove/fsm"
)

// addOAuthClient enables AppRole with the client "shop", whose secret is "s3cret".
func (s *server) addOAuthClient(role obj, change ...func(*Config)) *server {
	s.Helper()
	s.configure(append(change, func(c *Config) { c.Engines.Methods["approle"] = approle.New() })...)
	s.raiseClusterVersion()
	s.post(rootID, "sys/auth/approle", obj{"type": "approle"}).want(204)
	s.put(rootID, "sys/policies/acl/oauth", obj{"policy": `path "sys/grove/oauth2/*" { capabilities = ["update"] }`}).want(204)
	s.post(rootID, "auth/approle/role/shop", merged(obj{"role_id": "shop", "token_policies": "oauth"}, role)).want(204)
	s.post(rootID, "auth/approle/role/shop/custom-secret-id", obj{"secret_id": "s3cret"}).want(200)
	return s
}

func basicAuth(credentials string) string {
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(credentials))
}

// oauth posts a form as the client "shop", unless headers replace Authorization.
func (s *server) oauth(endpoint, form string, headers ...string) *answer {
	s.Helper()
	defaults := []string{"Content-Type", "application/x-www-form-urlencoded", "Authorization", basicAuth("shop:s3cret")}
	return s.call("POST", "", "sys/grove/oauth2/"+endpoint, form, append(defaults, headers...)...)
}

func TestOAuthIntrospection(t *testing.T) {
	t.Parallel()
	s := newServer(t).addOAuthClient(nil)
	made := s.post(rootID, "auth/token/create", obj{"policies": arr{"no admin", "a:b"}, "ttl": "1h", "num_uses": 2, "meta": obj{"k": "v"}}).want(200)
	id, index := made.text("auth.client_token"), s.store.index
	s.oauth("introspect", "token="+id).want(200).is("active", true).is("sub", made.text("auth.accessor")).
		is("scope", "a:b default no%20admin").is("exp", s.clock.Unix()+3600).is("num_uses", 2).is("meta.k", "v")
	if s.store.index != index {
		t.Errorf("an introspection wrote %d log entries, want none", s.store.index-index)
	}
	batch := s.token(obj{"type": "batch", "policies": arr{"default"}})
	s.oauth("introspect", "token="+batch).is("active", true)
	s.oauth("revoke", "token="+batch).want(400).is("error", "unsupported_token_type")
	s.post(rootID, "auth/token/roles/bound", obj{"token_bound_cidrs": "10.0.0.0/8"}).want(204)
	bound := s.post(rootID, "auth/token/create/bound", obj{"policies": arr{"default"}}).text("auth.client_token")
	s.oauth("introspect", "client_address=10.1.2.3&token="+bound).is("active", true)

	inactive := map[string]string{
		"unknown": "x", "revoked": id, "bound": bound, "bound elsewhere": bound + "&client_address=::1",
		"expired": s.token(obj{"ttl": "1s"}), "locked": s.token(obj{"meta": obj{"lock": "yes"}}),
		"wrapping": s.call("POST", rootID, "sys/wrapping/wrap", obj{"a": "b"}, wrapHeader, "60").text("wrap_info.token"),
	}
	s.post(rootID, "sys/grove/locks/l", obj{"filter": `meta.lock == "yes"`}).want(200)
	s.clock = s.clock.Add(time.Second)
	s.oauth("revoke", "token="+id).want(200)
	s.oauth("revoke", "token="+id).want(200)
	for name, value := range inactive {
		if a := s.oauth("introspect", "token="+value).want(200); a.raw != "{\"active\":false}\n" {
			t.Errorf("%s token: got %s, want only active: false", name, a.raw)
		}
	}
}

func TestOAuthOnALaggingReplica(t *testing.T) {
	t.Parallel()
	s := newServer(t).addOAuthClient(nil)
	s.store.lagging = true
	for _, authorization := range []string{basicAuth("shop:s3cret"), "Bearer " + rootID} {
		form, headers := "token="+s.token(obj{}), []string{"Authorization", authorization, "X-Grove-Consistency", "stale"}
		s.oauth("introspect", form, headers...).is("active", true)
		s.oauth("revoke", form, headers...).want(200)
		s.oauth("introspect", form, headers...).is("active", false)
	}
	s.store.barrier = func() error { return fsm.Errorf(fsm.Unavailable, "no quorum") }
	s.oauth("introspect", "token="+rootID).want(503).is("error", "temporarily_unavailable")
}

func TestOAuthErrors(t *testing.T) {
	t.Parallel()
	s, client := newServer(t).addOAuthClient(nil), basicAuth("shop:s3cret")
	for _, tc := range []struct {
		endpoint, form, authorization string
		status                        int
		code                          string
	}{
		{"introspect", "token=x", "", 401, "invalid_client"},
		{"introspect", "token=x", basicAuth("shop:wrong"), 401, "invalid_client"},
		{"introspect", "token=x", basicAuth("%ff:x"), 401, "invalid_client"},
		{"introspect", "token=x&client_id=shop", "", 401, "invalid_client"},
		{"introspect", "token=x", "Bearer x", 401, "invalid_token"},
		{"introspect", "token=x&client_secret=x", "Bearer root", 400, "invalid_request"},
		{"introspect", "token=x&client_id=other", client, 400, "invalid_request"},
		{"introspect", "token=x&client_address=host", client, 400, "invalid_request"},
		{"introspect?token=x", "", client, 400, "invalid_request"},
		{"introspect", "token=%zz", client, 400, "invalid_request"},
		{"revoke", "token=a&token=b", client, 400, "invalid_request"},
		{"revoke", "token=a&dry_run=true", client, 400, "invalid_request"},
		{"token", "", client, 400, "invalid_request"},
		{"token", "grant_type=password", client, 400, "unsupported_grant_type"},
		{"token", "grant_type=client_credentials&scope=a", client, 400, "invalid_scope"},
	} {
		a := s.oauth(tc.endpoint, tc.form, "Authorization", tc.authorization)
		if a.status != tc.status || a.at("error") != tc.code || (a.header.Get("WWW-Authenticate") != "") != (tc.status == 401) {
			t.Errorf("%+v: got %d %s %v", tc, a.status, a.raw, a.header)
		}
	}
	s.oauth("token", "grant_type=client_credentials", wrapHeader, "60").want(400)
	s.get(rootID, "sys/grove/oauth2/token").want(405)
}

func TestOAuthClientObeysItsAppRole(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		role     obj
		statuses []int
	}{
		"policies":        {obj{"token_policies": "default"}, []int{403}},
		"secret ID uses":  {obj{"secret_id_num_uses": 2}, []int{200, 200, 401}},
		"secret ID CIDRs": {obj{"secret_id_bound_cidrs": "10.0.0.0/8"}, []int{401}},
		"token CIDRs":     {obj{"token_bound_cidrs": "10.0.0.0/8"}, []int{403}},
		"token uses":      {obj{"token_num_uses": 1}, []int{200, 200}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newServer(t).addOAuthClient(tc.role)
			for _, status := range tc.statuses {
				s.oauth("introspect", "token=x").want(status)
			}
		})
	}
}

func TestOAuthLimitsGuesses(t *testing.T) {
	t.Parallel()
	s := newServer(t).addOAuthClient(nil, func(c *Config) { c.Limits.LoginRate = 1 })
	for range 20 { // twice the burst
		s.oauth("introspect", "token=x").want(200)
	}
	for range 9 {
		s.oauth("introspect", "token=x", "Authorization", basicAuth("shop:guess")).want(401)
	}
	s.oauth("introspect", "token=x").want(401) // locked out
	s.oauth("introspect", "token=x").want(429)
}

func TestOAuthWithAnotherMountAndALock(t *testing.T) {
	t.Parallel()
	s := newServer(t).addOAuthClient(nil)
	s.post(rootID, "sys/remount", obj{"from": "auth/approle", "to": "auth/clients"}).want(200)
	s.oauth("introspect", "token=x").want(401)
	s.post(rootID, "sys/grove/oauth2/config", obj{"approle_mount": "token"}).refused(400, "no AppRole")
	s.post(rootID, "sys/grove/oauth2/config", obj{"approle_mount": "clients"}).want(204)
	s.oauth("introspect", "token=x").want(200)
	s.post(rootID, "sys/grove/locks/l", obj{"filter": `meta.role_name == "shop"`}).want(200)
	s.oauth("introspect", "token=x").want(403).is("error", "unauthorized_client")
}

func TestOAuthAudit(t *testing.T) {
	t.Parallel()
	r := newAuditedServer(t)
	r.addOAuthClient(nil, func(c *Config) { c.Audit = r.trail })
	r.enable("f", r.file)
	id := r.oauth("token", "grant_type=client_credentials&client_secret=s3cret").want(200).text("access_token")
	r.oauth("revoke", "token="+id).want(200)
	if record, _ := r.last(); record["auth.metadata.role_name"] != "shop" || record["request.path"] != "sys/grove/oauth2/revoke" {
		t.Errorf("got %v, want a revocation by shop", record)
	}
	if all := fmt.Sprint(r.lines()); strings.Contains(all, id) || strings.Contains(all, "s3cret") {
		t.Errorf("the records contain a secret: %s", all)
	}
}

func TestStrangersCannotLockOutAGeneratedSecret(t *testing.T) {
	t.Parallel()
	s := newServer(t).addOAuthClient(nil, func(c *Config) { c.Limits.LoginRate = 1 })
	newSecret := func(body obj) string {
		return s.post(rootID, "auth/approle/role/shop/secret-id", body).want(200).text("data.secret_id")
	}
	login := func(secret string) *answer {
		return s.post("", "auth/approle/login", obj{"role_id": "shop", "secret_id": secret})
	}
	secret := newSecret(nil)
	for _, status := range []int{400, 400, 400, 400, 400, 403, 403, 403, 403, 403, 429} { // from the client's own address
		login("guess").want(status)
	}
	for range 20 {
		s.oauth("introspect", "token=x", "Authorization", basicAuth("shop:"+secret)).want(200)
	}
	s.oauth("token", "grant_type=client_credentials", "Authorization", basicAuth("shop:"+secret)).want(200)
	s.store.lagging = true
	once := newSecret(obj{"num_uses": 1})
	login(once).want(200)
	s.store.catchUp()
	login(once).want(429)
	for range 8 {
		login(secret).want(200)
	}
	login(secret).want(429) // the client's own limit

	s.clock = s.clock.Add(time.Minute)
	login("s3cret").want(403) // a chosen secret can be guessed, and stays locked out
	login(once).want(403)
}

func TestOAuthIntrospectionChecksScopes(t *testing.T) {
	t.Parallel()
	s := newIssuer(t).addOAuthClient(nil)
	s.post(rootID, "identity/oidc/role/r", obj{"template": `{"scope": {{token.policies}}}`}).want(204)
	id, jwt := s.token(obj{"policies": arr{"read", "no admin"}}), s.identityToken(rootID)
	for _, tc := range []struct {
		token, scope string
		active       bool
	}{
		{id, "", true}, {id, "read", true}, {id, "+read++default", true}, {id, "no%2520admin", true},
		{id, "admin", false}, {id, "read+admin", false}, {id, "rea", false}, {id, "no+admin", false}, {id, "read,default", false},
		{rootID, "admin", false}, {jwt, "root", true}, {jwt, "admin", false}, {"red,green", "", false},
		{"red;green", "", false}, {"caf%E9", "", false}, {id + ";", "", false}, {id + "%FF", "", false}, {id, "read%FF", false},
	} {
		if got := s.oauth("introspect", "token="+tc.token+"&scope="+tc.scope).want(200).at("active"); got != tc.active {
			t.Errorf("%+v: active is %v", tc, got)
		}
	}
	s.oauth("introspect", "token="+id+"&scope=read&scope=admin").want(400).is("error", "invalid_request")
	s.oauth("introspect?scope=read", "token="+id).is("active", true)
	s.oauth("introspect?scope=admin", "token="+id+"&scope=read").is("active", false)
	s.oauth("introspect?scope=read;admin", "token="+id).want(400)
	s.oauth("revoke", "token=red,green").want(200)
	s.oauth("revoke", "token=red;green").want(200)
}

func TestOAuthOmitsAnEmptyScope(t *testing.T) {
	t.Parallel()
	s := newServer(t).addOAuthClient(obj{"token_policies": "", "token_no_default_policy": true})
	id := s.oauth("token", "grant_type=client_credentials").want(200).is("scope", nil).text("access_token")
	s.post(rootID, "sys/grove/oauth2/introspect", obj{"token": id}).is("active", true).is("scope", nil)
}

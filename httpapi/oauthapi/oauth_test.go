package oauthapi_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestIntrospectionChargesOnlyAnActiveToken(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t).AddOAuthClient(nil)
	id := s.Token(obj{"policies": arr{"default"}, "num_uses": 3})
	s.OAuth("introspect", "scope=billing&token="+id).Is("active", false)
	s.OAuth("introspect?charge=false", "token="+id).Is("active", true)
	s.OAuth("introspect?charge=false", "charge=true&token="+id).Want(400)
	s.OAuth("introspect?charge=never", "token="+id).Want(400)
	s.WantUses(id, 3)
	for left := 2; left >= 0; left-- {
		s.OAuth("introspect", "charge=&token="+id).Is("active", true).Is("num_uses", left)
	}
	s.OAuth("introspect", "token="+id).Is("active", false)

	unlimited := s.Token(obj{"policies": arr{"default"}})
	index := s.Store.Index
	s.OAuth("introspect", "token="+unlimited).Is("active", true)
	if s.Store.Index != index {
		t.Errorf("a token without limits: got %d log entries, want none", s.Store.Index-index)
	}

	service, client := s.Token(obj{"num_uses": 5}), s.Token(obj{"num_uses": 5})
	for _, asked := range []string{client, service} {
		s.Post(service, "sys/grove/oauth2/introspect", obj{"token": asked}).Is("active", true)
	}
	s.WantUses(client, 4)
	s.WantUses(service, 3) // it pays once for a question about itself
}

func TestOAuthIntrospection(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t).AddOAuthClient(nil)
	made := s.Post(rootID, "auth/token/create", obj{"policies": arr{"no admin", "a:b"}, "ttl": "1h", "num_uses": 2, "meta": obj{"k": "v"}}).Want(200)
	id, index := made.Text("auth.client_token"), s.Store.Index
	s.OAuth("introspect", "charge=false&token="+id).Want(200).Is("active", true).Is("sub", made.Text("auth.accessor")).
		Is("scope", "a:b default no%20admin").Is("exp", s.Clock.Unix()+3600).Is("num_uses", 2).Is("meta.k", "v")
	if s.Store.Index != index {
		t.Errorf("an introspection wrote %d log entries, want none", s.Store.Index-index)
	}
	batch := s.Token(obj{"type": "batch", "policies": arr{"default"}})
	s.OAuth("introspect", "token="+batch).Is("active", true)
	s.OAuth("revoke", "token="+batch).Want(400).Is("error", "unsupported_token_type")
	s.Post(rootID, "auth/token/roles/bound", obj{"token_bound_cidrs": "10.0.0.0/8"}).Want(204)
	bound := s.Post(rootID, "auth/token/create/bound", obj{"policies": arr{"default"}}).Text("auth.client_token")
	s.OAuth("introspect", "client_address=10.1.2.3&token="+bound).Is("active", true)

	inactive := map[string]string{
		"unknown": "x", "revoked": id, "bound": bound, "bound elsewhere": bound + "&client_address=::1",
		"expired": s.Token(obj{"ttl": "1s"}), "locked": s.Token(obj{"meta": obj{"lock": "yes"}}),
		"wrapping": s.Call("POST", rootID, "sys/wrapping/wrap", obj{"a": "b"}, apitest.WrapHeader, "60").Text("wrap_info.token"),
	}
	s.Post(rootID, "sys/grove/locks/l", obj{"filter": `meta.lock == "yes"`}).Want(200)
	s.Clock = s.Clock.Add(time.Second)
	s.OAuth("revoke", "token="+id).Want(200)
	s.OAuth("revoke", "token="+id).Want(200)
	for name, value := range inactive {
		if a := s.OAuth("introspect", "token="+value).Want(200); a.Raw != "{\"active\":false}\n" {
			t.Errorf("%s token: got %s, want only active: false", name, a.Raw)
		}
	}
}

func TestOAuthOnALaggingReplica(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t).AddOAuthClient(nil)
	s.Store.Lagging = true
	for _, authorization := range []string{apitest.BasicAuth("shop:s3cret"), "Bearer " + rootID} {
		form, headers := "token="+s.Token(obj{}), []string{"Authorization", authorization, "X-Grove-Consistency", "stale"}
		s.OAuth("introspect", form, headers...).Is("active", true)
		s.OAuth("revoke", form, headers...).Want(200)
		s.OAuth("introspect", form, headers...).Is("active", false)
	}
	s.Store.BarrierError = func() error { return fsm.Errorf(fsm.Unavailable, "no quorum") }
	s.OAuth("introspect", "token="+rootID).Want(503).Is("error", "temporarily_unavailable")
}

func TestOAuthErrors(t *testing.T) {
	t.Parallel()
	s, client := apitest.NewServer(t).AddOAuthClient(nil), apitest.BasicAuth("shop:s3cret")
	for _, tc := range []struct {
		endpoint, form, authorization string
		status                        int
		code                          string
	}{
		{"introspect", "token=x", "", 401, "invalid_client"},
		{"introspect", "token=x", apitest.BasicAuth("shop:wrong"), 401, "invalid_client"},
		{"introspect", "token=x", apitest.BasicAuth("%ff:x"), 401, "invalid_client"},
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
		a := s.OAuth(tc.endpoint, tc.form, "Authorization", tc.authorization)
		if a.Status != tc.status || a.At("error") != tc.code || (a.Header.Get("WWW-Authenticate") != "") != (tc.status == 401) {
			t.Errorf("%+v: got %d %s %v", tc, a.Status, a.Raw, a.Header)
		}
	}
	s.OAuth("token", "grant_type=client_credentials", apitest.WrapHeader, "60").Want(400)
	s.Get(rootID, "sys/grove/oauth2/token").Want(405)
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
			s := apitest.NewServer(t).AddOAuthClient(tc.role)
			for _, status := range tc.statuses {
				s.OAuth("introspect", "token=x").Want(status)
			}
		})
	}
}

func TestOAuthLimitsGuesses(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t).AddOAuthClient(nil, func(c *httpapi.Config) { c.Limits.LoginRate = 1 })
	for range 20 { // twice the burst
		s.OAuth("introspect", "token=x").Want(200)
	}
	for range 9 {
		s.OAuth("introspect", "token=x", "Authorization", apitest.BasicAuth("shop:guess")).Want(401)
	}
	s.OAuth("introspect", "token=x").Want(401) // locked out
	s.OAuth("introspect", "token=x").Want(429)
}

func TestOAuthWithAnotherMountAndALock(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t).AddOAuthClient(nil)
	s.Post(rootID, "sys/remount", obj{"from": "auth/approle", "to": "auth/clients"}).Want(200)
	s.OAuth("introspect", "token=x").Want(401)
	s.Post(rootID, "sys/grove/oauth2/config", obj{"approle_mount": "token"}).Refused(400, "no AppRole")
	s.Post(rootID, "sys/grove/oauth2/config", obj{"approle_mount": "clients"}).Want(204)
	s.OAuth("introspect", "token=x").Want(200)
	s.Post(rootID, "sys/grove/locks/l", obj{"filter": `meta.role_name == "shop"`}).Want(200)
	s.OAuth("introspect", "token=x").Want(403).Is("error", "unauthorized_client")
}

func TestOAuthAudit(t *testing.T) {
	t.Parallel()
	r := apitest.NewAuditedServer(t)
	r.AddOAuthClient(nil, func(c *httpapi.Config) { c.Audit = r.Trail })
	r.Enable("f", r.File)
	id := r.OAuth("token", "grant_type=client_credentials&client_secret=s3cret").Want(200).Text("access_token")
	r.OAuth("revoke", "token="+id).Want(200)
	if record, _ := r.Last(); record["auth.metadata.role_name"] != "shop" || record["request.path"] != "sys/grove/oauth2/revoke" {
		t.Errorf("got %v, want a revocation by shop", record)
	}
	if all := fmt.Sprint(r.Lines()); strings.Contains(all, id) || strings.Contains(all, "s3cret") {
		t.Errorf("the records contain a secret: %s", all)
	}
}

func TestStrangersCannotLockOutAGeneratedSecret(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t).AddOAuthClient(nil, func(c *httpapi.Config) { c.Limits.LoginRate = 1 })
	newSecret := func(body obj) string {
		return s.Post(rootID, "auth/approle/role/shop/secret-id", body).Want(200).Text("data.secret_id")
	}
	login := func(secret string) *apitest.Response {
		return s.Post("", "auth/approle/login", obj{"role_id": "shop", "secret_id": secret})
	}
	secret := newSecret(nil)
	for _, status := range []int{400, 400, 400, 400, 400, 403, 403, 403, 403, 403, 429} { // from the client's own address
		login("guess").Want(status)
	}
	for range 20 {
		s.OAuth("introspect", "token=x", "Authorization", apitest.BasicAuth("shop:"+secret)).Want(200)
	}
	s.OAuth("token", "grant_type=client_credentials", "Authorization", apitest.BasicAuth("shop:"+secret)).Want(200)
	s.Store.Lagging = true
	once := newSecret(obj{"num_uses": 1})
	login(once).Want(200)
	s.Store.CatchUp()
	login(once).Want(429)
	for range 8 {
		login(secret).Want(200)
	}
	login(secret).Want(429) // the client's own limit

	s.Clock = s.Clock.Add(time.Minute)
	login("s3cret").Want(403) // a chosen secret can be guessed, and stays locked out
	login(once).Want(403)
}

func TestOAuthIntrospectionChecksScopes(t *testing.T) {
	t.Parallel()
	s := newIssuer(t).AddOAuthClient(nil)
	s.Post(rootID, "identity/oidc/role/r", obj{"template": `{"scope": {{token.policies}}}`}).Want(204)
	id, jwt := s.Token(obj{"policies": arr{"read", "no admin"}}), s.IdentityToken(rootID)
	for _, tc := range []struct {
		token, scope string
		active       bool
	}{
		{id, "", true}, {id, "read", true}, {id, "+read++default", true}, {id, "no%2520admin", true},
		{id, "admin", false}, {id, "read+admin", false}, {id, "rea", false}, {id, "no+admin", false}, {id, "read,default", false},
		{rootID, "admin", false}, {jwt, "root", true}, {jwt, "admin", false}, {"red,green", "", false},
		{"red;green", "", false}, {"caf%E9", "", false}, {id + ";", "", false}, {id + "%FF", "", false}, {id, "read%FF", false},
	} {
		if got := s.OAuth("introspect", "token="+tc.token+"&scope="+tc.scope).Want(200).At("active"); got != tc.active {
			t.Errorf("%+v: active is %v", tc, got)
		}
	}
	s.OAuth("introspect", "token="+id+"&scope=read&scope=admin").Want(400).Is("error", "invalid_request")
	s.OAuth("introspect?scope=read", "token="+id).Is("active", true)
	s.OAuth("introspect?scope=admin", "token="+id+"&scope=read").Is("active", false)
	s.OAuth("introspect?scope=read;admin", "token="+id).Want(400)
	s.OAuth("revoke", "token=red,green").Want(200)
	s.OAuth("revoke", "token=red;green").Want(200)
}

func TestOAuthOmitsAnEmptyScope(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t).AddOAuthClient(obj{"token_policies": "", "token_no_default_policy": true})
	id := s.OAuth("token", "grant_type=client_credentials").Want(200).Is("scope", nil).Text("access_token")
	s.Post(rootID, "sys/grove/oauth2/introspect", obj{"token": id}).Is("active", true).Is("scope", nil)
}

package main

import (
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"time"

	"golang.org/x/crypto/ocsp"

	"github.com/tokengrove/grove/test/testservices"
)

// callMaker prepares n calls to a mount that needs another server. The mounts of this file use only
// the API that Grove and the peer share.
type callMaker func(n int) []clientCall

// forNewUsers makes each call for a user who has not logged in before.
func forNewUsers(makeCall func(user string) clientCall) callMaker {
	return func(n int) (calls []clientCall) {
		for range n {
			calls = append(calls, makeCall(strings.ToLower(rand.Text())))
		}
		return calls
	}
}

const (
	audience  = "store"
	loginRole = "app"
)

// enableLogin mounts a login method, and returns the prefix of its paths.
func enableLogin(f *fixture, mount, method string) string {
	f.post("sys/auth/"+mount, map[string]any{"type": method})
	return "auth/" + mount + "/"
}

func mountKubernetes(f *fixture, mount string, api *testservices.Kubernetes) callMaker {
	prefix := enableLogin(f, mount, "kubernetes")
	f.post(prefix+"config", map[string]any{
		"kubernetes_host": api.URL, "kubernetes_ca_cert": api.CA, "disable_local_ca_jwt": true,
		"token_reviewer_jwt": api.Issue(testservices.Account{Namespace: "system", Name: "reviewer"}, time.Now()),
	})
	f.post(prefix+"role/"+loginRole, map[string]any{
		"bound_service_account_names": "*", "bound_service_account_namespaces": "shop", "audience": audience,
	})
	return forNewUsers(func(user string) clientCall {
		token := api.Issue(testservices.Account{Namespace: "shop", Name: user, UID: user, Audience: audience}, time.Now())
		return clientCall{method: "POST", path: prefix + "login", body: map[string]any{"role": loginRole, "jwt": token}}
	})
}

func mountLDAP(f *fixture, mount string, directory *testservices.LDAP) callMaker {
	const base, password = "o=firm", "password"
	prefix := enableLogin(f, mount, "ldap")
	f.post(prefix+"config", map[string]any{"url": directory.URL, "userdn": base, "userattr": "cn", "groupdn": base})
	return forNewUsers(func(user string) clientCall {
		directory.Put("cn="+user+","+base, password)
		return clientCall{method: "POST", path: prefix + "login/" + user, body: map[string]any{"password": password}}
	})
}

// mountOIDC prepares callbacks. It begins each login with auth_url, as a browser does.
func mountOIDC(f *fixture, mount string) callMaker {
	const redirect = "http://localhost:8250/oidc/callback"
	provider := startProvider(f)
	prefix := enableLogin(f, mount, "oidc")
	f.post(prefix+"config", map[string]any{
		"oidc_discovery_url": provider.url, "oidc_discovery_ca_pem": provider.ca, "jwt_supported_algs": "ES256",
		"oidc_client_id": audience, "oidc_client_secret": "secret",
	})
	f.post(prefix+"role/"+loginRole, map[string]any{"user_claim": "sub", "allowed_redirect_uris": redirect})
	return forNewUsers(func(user string) clientCall {
		r := f.post(prefix+"oidc/auth_url", map[string]any{"role": loginRole, "redirect_uri": redirect})
		authURL, err := url.Parse(r.Text("data", "auth_url"))
		f.check(err)
		asked := authURL.Query()
		query := url.Values{"state": {asked.Get("state")}, "code": {provider.sign(user, asked.Get("nonce"))}}
		return clientCall{method: "GET", path: prefix + "oidc/callback?" + query.Encode()}
	})
}

// mountJWT signs each set of calls with a new key.
func mountJWT(f *fixture, mount string) callMaker {
	provider := startProvider(f)
	prefix := enableLogin(f, mount, "jwt")
	f.post(prefix+"config", map[string]any{
		"jwks_url": provider.url + "/keys", "jwks_ca_pem": provider.ca, "jwt_supported_algs": "ES256",
	})
	f.post(prefix+"role/"+loginRole, map[string]any{"role_type": "jwt", "user_claim": "sub", "bound_audiences": audience})
	makeCalls := forNewUsers(func(user string) clientCall {
		token := provider.sign(user, "")
		return clientCall{method: "POST", path: prefix + "login", body: map[string]any{"role": loginRole, "jwt": token}}
	})
	return func(n int) []clientCall {
		provider.addKey()
		return makeCalls(n)
	}
}

func mountCert(f *fixture, mount string) callMaker {
	ca := testservices.NewAuthority(f, "hosts", time.Now())
	responder := httptest.NewServer(delayed(func(w http.ResponseWriter, r *http.Request) {
		response, err := answerOCSP(ca, r)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		w.Header().Set("Content-Type", "application/ocsp-response")
		w.Write(response)
	}))
	f.Cleanup(responder.Close)
	prefix := enableLogin(f, mount, "cert")
	f.post(prefix+"certs/"+loginRole, map[string]any{"certificate": ca.PEM(), "ocsp_enabled": true})
	return forNewUsers(func(user string) clientCall {
		certificate := ca.Issue(user, func(c *x509.Certificate) { c.OCSPServer = []string{responder.URL} })
		body := map[string]any{"name": loginRole}
		return clientCall{method: "POST", path: prefix + "login", body: body, certificate: certificate}
	})
}

// answerOCSP calls every certificate good. Grove asks with POST, and the peer with GET.
func answerOCSP(ca *testservices.Authority, r *http.Request) ([]byte, error) {
	der, err := io.ReadAll(r.Body)
	if r.Method == http.MethodGet {
		der, err = base64.StdEncoding.DecodeString(strings.TrimPrefix(r.URL.Path, "/"))
	}
	if err != nil {
		return nil, err
	}
	query, err := ocsp.ParseRequest(der)
	if err != nil {
		return nil, err
	}
	return ocsp.CreateResponse(ca.Cert, ca.Cert, ocsp.Response{
		Status: ocsp.Good, SerialNumber: query.SerialNumber, IssuerHash: query.HashAlgorithm,
		ThisUpdate: time.Now(), NextUpdate: time.Now().Add(time.Hour),
	}, ca.Key())
}

func mountPostgreSQL(f *fixture, mount string, db *testservices.Database) callMaker {
	f.post("sys/mounts/"+mount, map[string]any{"type": "database"})
	f.post(mount+"/config/db", map[string]any{
		"plugin_name": "postgresql-database-plugin", "allowed_roles": "*", "verify_connection": false,
		"connection_url": "postgresql://{{username}}:{{password}}@" + db.Addr() + "/postgres?sslmode=disable",
		"username":       db.Username, "password": db.Password,
	})
	f.post(mount+"/roles/app", map[string]any{
		"db_name": "db", "default_ttl": "1h",
		"creation_statements": []string{`CREATE ROLE "{{name}}" LOGIN PASSWORD '{{password}}' VALID UNTIL '{{expiration}}'`},
	})
	f.post("sys/policies/acl/"+mount, map[string]any{"policy": `path "` + mount + `/creds/app" { capabilities = ["read"] }`})
	return forNewUsers(func(string) clientCall {
		token := f.post("auth/token/create", map[string]any{"policies": []string{mount}}).Text("auth", "client_token")
		return clientCall{method: "GET", path: mount + "/creds/app", token: token}
	})
}

func delayed(h http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		<-time.After(serverDelay) // the latency of the server
		h(w, r)
	}
}

package reference

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/tokengrove/grove/test/oidctest"
	"github.com/tokengrove/grove/test/testservices"
)

// constant makes a placeholder stand for one value, in requests and in responses.
func (l *lab) constant(name, value string) { l.standIns[name] = value }

// folderRights are the rights for each secret that the routes of KV folders need.
const folderRights = `
path "secret/data/*"     { capabilities = ["create", "update", "read"] }
path "secret/metadata/*" { capabilities = ["read", "list", "delete"] }`

func prepareKVFolders(l *lab) {
	l.mount("secret/", "kv-v2")
	for _, name := range []string{"db", "db", "mail/smtp"} {
		l.asRoot("POST secret/data/shop/"+name, object{"data": object{"password": "correct-horse"}})
	}
}

func prepareAppRole(l *lab) {
	generate := func() response { return l.asRoot("POST auth/approle/role/deploy/secret-id", nil) }
	l.values["<secret ID>"] = func() string { return generate().at("data", "secret_id") }
	l.values["<secret ID accessor>"] = func() string { return generate().at("data", "secret_id_accessor") }
}

func prepareAWS(l *lab) {
	aws := testservices.NewAWS(l.T)
	own, web := aws.Keys(aws.Create("111122223333", "user/grove")), aws.Keys(aws.Create("111122223333", "role/web"))
	l.standIns["https://sts.us-east-1.amazonaws.com"] = aws.URL
	l.standIns["https://iam.amazonaws.com"] = strings.Replace(aws.URL, "127.0.0.1", "localhost", 1)
	l.constant("<ID of the access key>", own.ID)
	l.constant("<secret of the access key>", own.Secret)
	login := testservices.NewAWSLogin().With("X-Vault-AWS-IAM-Server-ID", "grove.example.com").Sign(web)
	l.constant("<signed headers>", login.Fields("")["iam_request_headers"].(string))
}

func prepareCert(l *lab) {
	authority := testservices.NewAuthority(l.T, "Example CA", time.Now())
	l.constant("<CA certificate>", authority.PEM())
	revoked := authority.Issue("web-2").Leaf
	l.values["<CRL>"] = func() string { return authority.Revoke(revoked) }
	l.standIns["4711"] = revoked.SerialNumber.String()

	withCertificate := *l.node
	withCertificate.transport = l.transport.Clone()
	withCertificate.transport.TLSClientConfig.Certificates = []tls.Certificate{*authority.Issue("web-1")}
	l.Cleanup(withCertificate.transport.CloseIdleConnections)
	l.target["POST auth/cert/login"] = &withCertificate
}

func prepareGitHub(l *lab) {
	github, token := testservices.NewGitHub(l.T, false, "acme"), rand.Text()
	github.Put(token, testservices.User{Login: "amy", Orgs: []string{"acme"}})
	l.standIns["https://github.example.com/api/v3"] = github.URL
	l.constant("<GitHub access token>", token)
}

func prepareKubernetes(l *lab) {
	cluster := testservices.NewKubernetes(l.T)
	l.standIns["https://kubernetes.example.com"] = cluster.URL
	l.constant("<CA of the cluster>", cluster.CA)
	l.constant("<token of the reviewer>", testservices.Reviewer)
	account := testservices.Account{Namespace: "shop", Name: "web", UID: "5b0f1c9e-6d0a-4c57-9a41-0c2f7e8d3b16", Audience: "grove"}
	l.constant("<token of the service account>", cluster.Issue(account, time.Now()))
}

func prepareLDAP(l *lab) {
	directory := testservices.NewSlapd(l.T)
	l.standIns["ldaps://ldap.example.org"] = directory.SecureURL
	l.constant("<CA of the directory>", directory.Certificate)
	l.constant("<password of the search account>", directory.Password)
	l.values["<password>"] = func() string { return "amy-pw" }
}

func prepareDatabase(l *lab) {
	server := testservices.NewPostgreSQL(l.T)
	server.Exec("CREATE ROLE app LOGIN")
	server.Exec("CREATE ROLE grove_admin SUPERUSER LOGIN PASSWORD '" + l.values["<password>"]() + "'")
	l.standIns["db.example.com:5432/postgres?sslmode=verify-full"] = server.Addr() + "/postgres?sslmode=disable"
	l.values["<password of the account>"] = l.values["<password>"]
	l.constant("<name of the account>", "grove_admin")
	l.before["POST database/forget-address/{name}"] = func() {
		server.Exec("CREATE DATABASE moved")
		url := strings.Replace(server.URL("{{username}}", "{{password}}"), "/postgres?", "/moved?", 1)
		l.asRoot("POST database/config/main", object{"connection_url": url})
		l.asRoot("POST database/config/main", object{"connection_url": server.URL("{{username}}", "{{password}}")})
	}
	l.undo("POST sys/leases/revoke-force/database", nil)
}

func prepareJWT(l *lab) {
	signer := testservices.NewKubernetes(l.T) // it signs any claims
	l.constant("<public key>", signer.PublicKey())
	l.constant("<JWT>", signer.Sign(object{
		"iss": "https://gitlab.example.com", "aud": "grove", "iat": time.Now().Unix(), "exp": time.Now().Add(time.Hour).Unix(),
		"project_id": "42", "project_path": "acme/shop", "ref_protected": "true",
	}))

	const callback = "http://localhost:8250/oidc/callback"
	provider := oidctest.New(l.T, "grove", "the-client-secret", callback)
	l.standIns["https://id.example.com"] = provider.URL
	configure := func(mode string) {
		l.asRoot("POST auth/jwt/config", object{
			"oidc_discovery_url": provider.URL, "oidc_discovery_ca_pem": provider.CA, "oidc_response_mode": mode,
			"oidc_client_id": "grove", "oidc_client_secret": "the-client-secret",
		})
	}
	var returned url.Values
	l.values["<state>"] = func() string { return returned.Get("state") }
	l.values["<code>"] = func() string { return returned.Get("code") }
	l.before["POST auth/jwt/oidc/auth_url"] = func() {
		configure("query")
		l.asRoot("POST auth/jwt/role/staff", object{"user_claim": "sub", "allowed_redirect_uris": callback, "token_policies": "web", "token_ttl": "8h"})
	}
	logIn := func() {
		start := l.asRoot("POST auth/jwt/oidc/auth_url", object{"role": "staff", "redirect_uri": callback})
		returned = l.logInAt(provider, start.at("data", "auth_url"), callback)
	}
	l.before["GET auth/jwt/oidc/callback"] = logIn
	l.before["POST auth/jwt/oidc/callback"] = func() {
		logIn()
		configure("form_post")
	}
}

// logInAt submits the login form of a provider. It returns the query with which the provider sends
// the browser to the callback, and does not follow that redirect.
func (l *lab) logInAt(provider *oidctest.Provider, authURL, callback string) url.Values {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(provider.CA))
	browser := &http.Client{
		Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true},
		CheckRedirect: func(next *http.Request, _ []*http.Request) error {
			if strings.HasPrefix(next.URL.String(), callback) {
				return http.ErrUseLastResponse
			}
			return nil
		},
	}
	form, err := browser.Get(authURL)
	if err != nil {
		l.Fatal(err)
	}
	form.Body.Close()
	fields := url.Values{"id": {form.Request.URL.Query().Get("authRequestID")}, "username": {oidctest.Username}, "password": {oidctest.Password}}
	done, err := browser.PostForm(provider.URL+form.Request.URL.Path, fields)
	if err != nil {
		l.Fatal(err)
	}
	done.Body.Close()
	location, err := done.Location()
	if err != nil {
		l.Fatalf("the provider answers the login with status %d: %v", done.StatusCode, err)
	}
	return location.Query()
}

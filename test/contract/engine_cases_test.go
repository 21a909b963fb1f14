package contract

import (
	"context"
	"maps"
	"net/url"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/database"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/test/oidctest"
	"github.com/tokengrove/grove/test/testservices"
)

type obj = apitest.Obj

// engineCases has a history for each engine. It writes every object of the layout, and marks the moment.
var engineCases = map[string]func(*engineMount){
	"approle": appRoleCase, "aws": awsCase, "cert": certCase, "database": databaseCase, "github": gitHubCase, "jwt": jwtCase,
	"kubernetes": kubernetesCase, "ldap": ldapCase, "oidc": jwtCase, "pki": pkiCase, "ssh": sshCase,
	"toy": toyCase, "transit": transitCase, "userpass": userpassCase, "webhook": webhookCase,
}

// editLater writes an object now, and again with the fields of edit after the moment.
func (m *engineMount) editLater(path string, body, edit obj) {
	m.write(path, body)
	edited := maps.Clone(body)
	maps.Copy(edited, edit)
	m.later = append(m.later, func() { m.write(path, edited) })
}

// fillFolder writes two objects. After the moment, one is edited, one is deleted and a third is added.
func (m *engineMount) fillFolder(folder string, body, edit obj) {
	m.editLater(folder+"edited", body, edit)
	m.write(folder+"deleted", body)
	m.later = append(m.later, func() { m.delete(folder + "deleted"); m.write(folder+"added", body) })
}

// staysRefused adds a request without a token to the checks.
func (m *engineMount) staysRefused(path string, body obj) {
	m.holds = append(m.holds, func() { m.Post("", m.path+path, body).Want(400) })
}

// announceMigration makes login methods remember their deletions.
func (m *engineMount) announceMigration() {
	m.Apply(&fsm.ConfigureAdoption{Config: fsm.AdoptionConfig{Address: fsm.NoAdoptionAddress}})
}

func toyCase(m *engineMount) {
	m.fillFolder("roles/", obj{"color": "red"}, obj{"color": "blue"})
	m.markMoment()
}

func userpassCase(m *engineMount) {
	m.announceMigration()
	m.fillFolder("users/", obj{"password": "old"}, obj{"password": "new"})
	m.markMoment()
	m.staysRefused("login/edited", obj{"password": "old"})
}

func appRoleCase(m *engineMount) {
	m.announceMigration()
	m.fillFolder("role/", obj{"secret_id_num_uses": 1}, obj{"role_id": "id"})
	for _, secret := range []string{"used", "destroyed", "stays"} {
		m.write("role/edited/custom-secret-id", obj{"secret_id": secret})
	}
	m.write("role/deleted/secret-id", nil)
	m.write("role/deleted/secret-id/destroy", obj{"secret_id": "of the old server"})
	m.markMoment()
	m.write("role/edited/secret-id", nil)
	m.write("role/edited/secret-id/destroy", obj{"secret_id": "destroyed"})
	m.write("login", obj{"role_id": "id", "secret_id": "used"})
	m.holds = append(m.holds, func() {
		id := m.send("GET", "role/edited/role-id", nil).At("data.role_id") // a snapshot has the earlier one
		for secret, status := range map[string]int{"used": 400, "destroyed": 400, "stays": 200} {
			m.Post("", m.path+"login", obj{"role_id": id, "secret_id": secret}).Want(status)
		}
	})
}

func awsCase(m *engineMount) {
	aws := testservices.NewAWS(m.T)
	web, db := aws.Create("111122223333", "role/web"), aws.Create("111122223333", "role/db")
	m.editLater("config/client", aws.Client("111122223333"), obj{"max_retries": 1})
	m.editLater("config/identity", obj{"iam_alias": "role_id"}, obj{"iam_alias": "unique_id"})
	m.fillFolder("config/sts/", obj{"sts_role": web.ARN}, obj{"sts_role": db.ARN})
	m.fillFolder("role/", obj{"bound_iam_principal_arn": web.ARN}, obj{"bound_iam_principal_arn": db.ARN})
	login := testservices.NewAWSLogin().Sign(aws.Keys(web)).Fields("edited")
	m.write("login", login)
	m.markMoment()
	m.staysRefused("login", login)
}

func certCase(m *engineMount) {
	ca := testservices.NewAuthority(m.T, "ca", m.Clock)
	m.TLS = testservices.State(m.T, ca.Issue("web"))
	m.editLater("config", obj{"disable_binding": true}, obj{"disable_binding": false})
	m.fillFolder("certs/", obj{"certificate": ca.PEM()}, obj{"token_ttl": "1m"})
	m.markMoment()
	m.write("login", obj{"name": "edited"})
	m.write("crls/added", obj{"crl": ca.Revoke(m.TLS.PeerCertificates[0])})
	m.unwritten = []string{"crl-part/"} // needs a CRL of more than 52,428 certificates
	m.staysRefused("login", obj{"name": "edited"})
}

func gitHubCase(m *engineMount) {
	hub := testservices.NewGitHub(m.T, false, "acme")
	m.editLater("config", obj{"organization": "acme", "base_url": hub.URL}, obj{"token_ttl": "1m"})
	m.fillFolder("map/teams/", obj{"value": "a"}, obj{"value": "b"})
	m.fillFolder("map/users/", obj{"value": "a"}, obj{"value": "b"})
	m.markMoment()
}

func jwtCase(m *engineMount) {
	const redirect = "http://localhost:8250/oidc/callback"
	provider := oidctest.New(m.T, "grove", "secret", redirect)
	m.editLater("config", obj{
		"oidc_discovery_url": provider.URL, "oidc_discovery_ca_pem": provider.CA,
		"oidc_client_id": "grove", "oidc_client_secret": "secret",
	}, obj{"default_role": "edited"})
	m.fillFolder("role/", obj{"user_claim": "sub", "allowed_redirect_uris": redirect}, obj{"token_ttl": "1m"})
	m.markMoment()
	start, err := url.Parse(m.write("oidc/auth_url", obj{"redirect_uri": redirect}).Text("data.auth_url"))
	m.check(err)
	callback := m.path + "oidc/callback?error=denied&state=" + url.QueryEscape(start.Query().Get("state"))
	m.Get("", callback).Refused(400, "denied")
	m.holds = append(m.holds, func() { m.Get("", callback).Refused(400, "OAuth state") })
	m.unwritten = []string{"posted/"} // needs a provider with the implicit flow
}

func kubernetesCase(m *engineMount) {
	cluster := testservices.NewKubernetes(m.T)
	m.editLater("config", obj{"kubernetes_host": cluster.URL, "kubernetes_ca_cert": cluster.CA, "disable_local_ca_jwt": true},
		obj{"issuer": "other"})
	m.fillFolder("role/", obj{"bound_service_account_names": "web", "bound_service_account_namespaces": "prod"},
		obj{"token_ttl": "1m"})
	m.markMoment()
}

func ldapCase(m *engineMount) {
	m.editLater("config", obj{"url": testservices.NewLDAP(m.T).URL, "userdn": "dc=x"}, obj{"userdn": "dc=y"})
	m.fillFolder("groups/", obj{"policies": "a"}, obj{"policies": "b"})
	m.fillFolder("users/", obj{"policies": "a"}, obj{"policies": "b"})
	m.markMoment()
}

func databaseCase(m *engineMount) {
	m.fillFolder("config/", obj{"plugin_name": "fake", "username": "grove", "password": "old", "allowed_roles": "*"},
		obj{"password": "new"})
	m.fillFolder("roles/", obj{"db_name": "edited", "creation_statements": "create"}, obj{"default_ttl": "1m"})
	for _, name := range []string{"rotated", "deleted"} {
		m.write("static-roles/"+name, obj{"db_name": "edited", "username": name, "rotation_period": "24h"})
	}
	m.markMoment()
	m.delete("static-roles/deleted")
	m.write("rotate-role/rotated", nil)
	password := m.send("GET", "static-creds/rotated", nil).Text("data.password")
	m.holds = append(m.holds, func() { m.send("GET", "static-creds/rotated", nil).Is("data.password", password) })
	m.send("GET", "creds/edited", nil)
	m.retired = []string{"former/edited/0-", "former/added/0"}
}

func webhookCase(m *engineMount) {
	const receiver = "https://receiver.invalid/hook" // no revoker runs, so it is never called
	m.write("config", obj{"allowed_urls": receiver})
	m.markMoment()
	m.send("DELETE", "config", nil)
	m.write("config", obj{"allowed_urls": receiver, "timeout": "5s"})
	m.write("leases", obj{"url": receiver, "resource": "r", "ttl": "1h"})
	m.retired = []string{"former/0-"}
}

func pkiCase(m *engineMount) {
	generate := func(name string) {
		m.write("root/generate/internal", obj{"common_name": name, "issuer_name": name, "key_name": name, "key_type": "ec"})
	}
	generate("revoked")
	generate("deleted")
	m.fillFolder("roles/", obj{"allow_any_name": true}, obj{"ttl": "1m"})
	m.markMoment()
	generate("added")
	m.write("config/auto-tidy", obj{"enabled": false})
	m.write("issuer/revoked/revoke", nil)
	m.delete("issuer/deleted")
	m.delete("key/deleted")
	m.write("keys/generate/internal", obj{"key_name": "unused", "key_type": "ec"})
	m.hasObjects("issuer/added", "issuer/revoked", "key/unused", "root", "config/issuers")
}

func sshCase(m *engineMount) {
	generate := func(name string) {
		m.write("issuers/import/"+name, obj{"generate_signing_key": true, "key_type": "ed25519"})
	}
	generate("deleted")
	m.fillFolder("roles/", obj{"key_type": "otp", "default_user": "amy", "cidr_list": "10.0.0.0/8"}, obj{"port": 2222})
	m.write("config/zeroaddress", obj{"roles": "edited"})
	password := obj{"otp": m.write("creds/edited", obj{"ip": "10.0.0.1"}).Text("data.key")}
	m.markMoment()
	m.write("verify", password)
	m.staysRefused("verify", password)
	generate("added")
	m.delete("issuer/deleted")
	m.delete("config/zeroaddress")
	m.hasObjects("issuer/added", "config/ca")
	m.write("config/issuers", obj{"default": "added", "disable_replacement": true})
}

func transitCase(m *engineMount) {
	m.write("keys/rotated", nil)
	m.write("keys/rotated/config", obj{"deletion_allowed": true})
	m.write("keys/deleted", nil)
	m.write("keys/deleted/rotate", nil)
	m.write("keys/deleted/config", obj{"deletion_allowed": true})
	m.markMoment()
	m.delete("keys/deleted")
	m.write("keys/rotated/rotate", nil)
	m.write("config/keys", obj{"disable_upsert": true})
	m.write("cache-config", obj{"size": 100})
	ciphertext := m.write("encrypt/rotated", obj{"plaintext": "YQ=="}).Text("data.ciphertext")
	m.holds = append(m.holds, func() { m.write("decrypt/rotated", obj{"ciphertext": ciphertext}) })
	m.unwritten = []string{"wrapping-key"} // an RSA key of 4096 bits takes seconds
}

// fakeDatabase is a plugin whose database accepts everything.
type fakeDatabase struct{}

func (fakeDatabase) Fields() engine.Group                                        { return engine.Group{} }
func (fakeDatabase) UsernameLength() int                                         { return 63 }
func (d fakeDatabase) Open(*database.Connection) (database.Database, error)      { return d, nil }
func (fakeDatabase) Ping(context.Context) error                                  { return nil }
func (fakeDatabase) Close() error                                                { return nil }
func (fakeDatabase) Create(context.Context, database.User, []string) error       { return nil }
func (fakeDatabase) Renew(context.Context, string, time.Time, []string) error    { return nil }
func (fakeDatabase) Drop(context.Context, string, []string) error                { return nil }
func (fakeDatabase) SetPassword(context.Context, string, string, []string) error { return nil }

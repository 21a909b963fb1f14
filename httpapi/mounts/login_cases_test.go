package mounts_test

import (
	"time"

	"github.com/go-ldap/ldap/v3"

	"github.com/tokengrove/grove/httpapi/apitest"
	servers "github.com/tokengrove/grove/test/testservices"
)

// attempt is a login that must fail.
type attempt struct {
	path string
	body obj
}

// loginCase holds the setup of an auth method and failing attempts that must be indistinguishable:
// a wrong secret for a known user, and any secret for an unknown one. The passing attempt proves
// that the setup is correct.
type loginCase struct {
	set     []attempt // with the root token
	passing attempt
	failing []attempt
}

// loginCases has a case for every method.
func loginCases(s *apitest.Server) map[string]loginCase {
	cluster, hub := servers.NewKubernetes(s.T), servers.NewGitHub(s.T, false, "acme", "other")
	account := servers.Account{Namespace: "prod", Name: "web", UID: "u", Audience: "grove"}
	jwt := cluster.Issue(account, s.Clock)
	other := cluster.Issue(servers.Account{Namespace: "dev", Name: "db", UID: "v", Audience: "grove"}, s.Clock)
	hub.Put("amys", servers.User{Login: "amy", Orgs: []string{"acme"}})
	hub.Put("eves", servers.User{Login: "eve", Orgs: []string{"other"}})
	foreign := servers.NewKubernetes(s.T).Issue(account, s.Clock)
	ca := servers.NewAuthority(s.T, "ca", s.Clock)
	s.TLS = servers.State(s.T, ca.Issue("web"))
	directory := servers.NewLDAP(s.T)
	directory.Put("uid=bob,dc=x", "pw")
	directory.Find("(uid=bob)", ldap.NewEntry("uid=bob,dc=x", nil))
	directory.Slow(30 * time.Millisecond)
	aws := servers.NewAWS(s.T)
	machine, database := aws.Create("111122223333", "role/web"), aws.Create("111122223333", "role/db")
	signed := servers.NewAWSLogin().Sign(aws.Keys(machine))
	trusted := loginCase{ // only this cluster is a trusted JWT issuer
		set: []attempt{
			{"config", obj{"jwt_validation_pubkeys": cluster.PublicKey()}}, {"role/web", obj{"role_type": "jwt", "user_claim": "sub", "bound_audiences": "grove"}},
		},
		passing: attempt{"login", obj{"role": "web", "jwt": jwt}},
		failing: []attempt{
			{"login", obj{"role": "web", "jwt": foreign}}, {"login", obj{"role": "none", "jwt": foreign}},
		},
	}
	return map[string]loginCase{
		"userpass": {
			set:     []attempt{{"users/bob", obj{"password": "pw"}}},
			passing: attempt{"login/bob", obj{"password": "pw"}},
			failing: []attempt{{"login/bob", obj{"password": "no"}}, {"login/eve", obj{"password": "pw"}}},
		},
		"approle": {
			set:     []attempt{{"role/r", obj{"role_id": "rid"}}, {"role/r/custom-secret-id", obj{"secret_id": "sid"}}},
			passing: attempt{"login", obj{"role_id": "rid", "secret_id": "sid"}},
			failing: []attempt{{"login", obj{"role_id": "rid", "secret_id": "no"}}, {"login", obj{"role_id": "none", "secret_id": "sid"}}},
		},
		"aws": {
			set: []attempt{
				{"config/client", aws.Client("111122223333")},
				{"role/web", obj{"bound_iam_principal_arn": machine.ARN}}, {"role/db", obj{"bound_iam_principal_arn": database.ARN}},
			},
			passing: attempt{"login", signed.Fields("web")},
			failing: []attempt{{"login", signed.Fields("db")}, {"login", signed.Fields("none")}},
		},
		"cert": {
			set:     []attempt{{"certs/web", obj{"certificate": ca.PEM()}}, {"certs/db", obj{"certificate": ca.PEM(), "allowed_common_names": "db"}}},
			passing: attempt{"login", obj{"name": "web"}},
			failing: []attempt{{"login", obj{"name": "db"}}, {"login", obj{"name": "none"}}},
		},
		"kubernetes": {
			set: []attempt{
				{"config", obj{"kubernetes_host": cluster.URL, "kubernetes_ca_cert": cluster.CA, "token_reviewer_jwt": servers.Reviewer}},
				{"role/web", obj{"bound_service_account_names": "web", "bound_service_account_namespaces": "prod", "audience": "grove"}},
			},
			passing: attempt{"login", obj{"role": "web", "jwt": jwt}},
			failing: []attempt{
				{"login", obj{"role": "web", "jwt": other}}, {"login", obj{"role": "none", "jwt": jwt}}, {"login", obj{"role": "web", "jwt": "x"}},
				{"login", obj{"role": "web", "jwt": cluster.Sign(servers.Claims(account, s.Clock.Add(-time.Minute)))}},
			},
		},
		"jwt":  trusted,
		"oidc": trusted, // which takes JWTs as well
		"ldap": {
			set:     []attempt{{"config", obj{"url": directory.URL, "userdn": "dc=x", "userattr": "uid", "discoverdn": true}}},
			passing: attempt{"login/bob", obj{"password": "pw"}},
			failing: []attempt{{"login/bob", obj{"password": "no"}}, {"login/eve", obj{"password": "pw"}}},
		},
		"github": {
			set:     []attempt{{"config", obj{"organization": "acme", "base_url": hub.URL}}},
			passing: attempt{"login", obj{"token": "amys"}},
			failing: []attempt{{"login", obj{"token": "none"}}, {"login", obj{"token": "eves"}}},
		},
	}
}

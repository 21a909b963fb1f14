package api

import (
	"testing"

	"github.com/go-ldap/ldap/v3"

	"github.com/tokengrove/grove/test/testservices"
)

// TestLDAPOnEveryNode checks that users of a real directory get their own and their groups'
// policies on every node. Leaving a group prevents renewal, and failed logins count across nodes.
func TestLDAPOnEveryNode(t *testing.T) {
	u := root(t)
	loopbackOnly(t)
	s := testservices.NewSlapd(t)
	at := "auth/" + u.mount("ldap")
	u.post(at+"/config", obj{
		"url": s.URL, "starttls": true, "certificate": s.Certificate, "binddn": s.Reader, "bindpass": s.Password, "userdn": "ou=people,dc=example,dc=org", "userattr": "uid",
		"groupdn": "ou=groups,dc=example,dc=org", "token_ttl": "10m",
	}).want(204)
	u.post(at+"/groups/devs", obj{"policies": "dev"}).want(204)
	u.post(at+"/groups/Site Reliability", obj{"policies": "sre"}).want(204)
	u.post(at+"/users/bob", obj{"policies": "bob", "groups": "devs"}).want(204)
	u.list(at+"/groups").want(200).is("data.keys", []any{"devs", "site reliability"})
	u.get(at+"/users/bob").want(200).is("data.groups", "devs").is("data.policies", []any{"bob"})
	var amys string
	for range nodes {
		r := u.as("").post(at+"/login/amy", obj{"password": "amy-pw"}).want(200).is("auth.policies", []any{"default", "dev", "sre"}).is("auth.metadata.username", "amy")
		amys = r.str("auth.client_token")
		u.as(amys).get("auth/token/lookup-self").want(200).is("data.path", at+"/login/amy")
		u.as(amys).post("auth/token/renew-self", nil).want(200)
		u.as("").post(at+"/login/bob", obj{"password": "bob-pw"}).want(200).is("auth.policies", []any{"bob", "default", "dev"})
		u.as("").post(at+"/login/"+"none", obj{"password": "bob-pw"}).refused(400, "failed to bind as user")
	}
	s.Change(t, func(c *ldap.Conn) error {
		m := ldap.NewModifyRequest("cn=devs,ou=groups,dc=example,dc=org", nil)
		m.Delete("member", []string{"uid=amy,ou=people,dc=example,dc=org"})
		return c.Modify(m)
	})
	u.as(amys).post("auth/token/renew-self", nil).refused(400, "policies have changed, not renewing")
	u.as(amys).get("auth/token/lookup-self").want(200) // valid until its TTL ends
	u.as("").post(at+"/login/amy", obj{"password": "amy-pw"}).want(200).is("auth.policies", []any{"default", "sre"})
	for i := range 5 {
		u.as("").post(at+"/login/"+[]string{"bob", "BOB", " bob"}[i%3], obj{"password": "guess"}).refused(400, "failed to bind as user")
	}
	for range nodes {
		u.as("").post(at+"/login/bob", obj{"password": "bob-pw"}).want(403)
	}
	u.as("").post(at+"/login/amy", obj{"password": "amy-pw"}).want(200)
}

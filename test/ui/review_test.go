package ui

import (
	"fmt"
	"html"
	"regexp"
	"strings"
	"testing"
)

// grantThroughAGroup lets dave read a secret with the policy dba, which only his group has.
func (s *server) grantThroughAGroup() {
	s.t.Helper()
	s.api("POST", "secret/data/prod/db's", obj{"data": obj{"password": "hunter2"}})
	s.api("PUT", "sys/policies/acl/dba", obj{"policy": `path "secret/data/prod/*" { capabilities = ["read"] }`})
	s.api("POST", "sys/auth/userpass", obj{"type": "userpass"})
	s.api("POST", "auth/userpass/users/dave", obj{"password": "pw"})
	dave := s.api("POST", "auth/userpass/login/dave", obj{"password": "pw"}).Text("auth", "entity_id")
	s.api("POST", "identity/group", obj{"name": "keepers <img src=x>", "policies": "dba", "member_entity_ids": dave})
}

func TestReviewInTheBrowser(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	s.grantThroughAGroup()
	s.api("POST", "auth/token/roles/reports", obj{"allowed_policies": "dba"})
	s.issueToken(obj{"display_name": "bystander", "policies": []string{"default"}})
	b := s.browse(s.Root)
	b.open("/ui/secrets?path=secret/prod/db's")
	b.audit("secret-with-readers")
	b.follow("#readers")
	for _, text := range []string{
		"userpass:dave", "policy dba of the group keepers <img src=x>", "secret/data/prod/*", "reports", "can grant itself",
		"atch tokens", `grove access used 'secret/data/prod/db'\''s'`,
	} {
		b.waitText(text)
	}
	b.waitGone("bystander")
	b.audit("readers")

	b.open("/ui/policies")
	b.waitText("1 group, 1 entity, 2 roles or users, 1 token")
	b.follow(`#policy-dba a[href^="/ui/policies/holders"]`)
	b.waitText("userpass:dave")
	b.follow(".crumbs a:last-of-type")
	b.follow("#holders")
	b.waitText("keepers <img src=x>")
	b.audit("holders")
}

func TestReviewNeedsItsPermissionAndSaysWhenItContinues(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	s.grantThroughAGroup()
	viewer := s.signIn(s.tokenWithPolicy(`path "*" { capabilities = ["read", "list"] }
		path "sys/grove/tokens" { capabilities = ["read", "sudo"] }`))
	viewer.get("/ui/secrets?path=secret/prod/db's").want(200).wantNo(`id="readers"`)
	viewer.get("/ui/secrets/readers?path=secret/data/prod/db").want(403, "sys/grove/access/holders").wantNo("dave")
	viewer.get("/ui/policies").want(200, "dba").wantNo("/ui/policies/holders")
	viewer.get("/ui/policies/holders?name=dba").want(403, "sys/grove/access/holders").wantNo("dave")

	// The lists show the facts that this user may read.
	s.api("PUT", "sys/policies/acl/brief", obj{"policy": "# nothing", "expiration": "2099-01-02T03:04:05Z"})
	s.api("POST", "secret/data/prod/db's", obj{"data": obj{}})
	s.api("DELETE", "secret/data/prod/db's", nil)
	s.api("POST", "secret/data/prod/a", obj{"data": obj{}})
	root := s.signIn(s.Root)
	root.get("/ui/policies").want(200, "2099-01-02")
	root.get("/ui/secrets?path=secret/prod/").want(200, ">Written<", ">deleted<")
	root.get("/ui/secrets?path=secret/prod/&search=db").want(200, ">Written<", ">deleted<")
	lister := s.signIn(s.tokenWithPolicy(`path "secret/*" { capabilities = ["list"] }
		path "sys/policies/acl/*" { capabilities = ["list"] }`))
	lister.get("/ui/policies").want(200, "brief").wantNo("2099-01-02")
	lister.get("/ui/secrets?path=secret/prod/").want(200, "db's").wantNo(">Written<", ">deleted<")

	// A list costs no request for each row.
	for i := range 30 {
		s.api("POST", fmt.Sprint("secret/data/many/", i), obj{"data": obj{}})
	}
	s.api("POST", "sys/quotas/rate-limit/kv", obj{"path": "secret/", "rate": 20, "interval": "1h"})
	reader := s.signIn(s.tokenWithPolicy(`path "secret/metadata/*" { capabilities = ["read", "list"] }`))
	for range 2 {
		reader.get("/ui/secrets?path=secret/many/").want(200, "list on secret/detailed-metadata/many/")
	}
	s.api("DELETE", "sys/quotas/rate-limit/kv", nil)

	const tokens = 210
	for range tokens {
		s.issueToken(obj{"display_name": "batchjob", "policies": []string{"dba"}})
	}
	first := root.get("/ui/policies/holders?name=dba").want(200, "The review is not complete").Body
	next := regexp.MustCompile(`rel="next" href="([^"]+)"`).FindStringSubmatch(first)
	if next == nil {
		t.Fatal("the first page has no link to the next one")
	}
	last := root.get(html.UnescapeString(next[1])).want(200, "the last part").Body
	if got := strings.Count(first+last, "batchjob"); got != tokens {
		t.Errorf("got %d tokens on both pages, want %d", got, tokens)
	}
}

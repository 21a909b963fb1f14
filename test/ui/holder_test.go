package ui

import (
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"testing"
)

const holderRules = `
path "auth/token/create"                   { capabilities = ["update"] }
path "team/data/shop/*"                    { capabilities = ["read", "update"] }
path "team/data/shop/admin"                { capabilities = ["deny"] }
path "auth/robots/role/deploy/secret-id"   { capabilities = ["update"] }
path "auth/robots/role/deploy/role-id"     { capabilities = ["read"] }
path "database/creds/report-*"             { capabilities = ["read"] }`

func startServerWithHolder(t *testing.T) (s *server, holder string) {
	s = startServer(t)
	s.api("POST", "sys/mounts/team", obj{"type": "kv-v2"})
	s.api("POST", "sys/mounts/database", obj{"type": "database"})
	s.api("POST", "sys/auth/robots", obj{"type": "approle"})
	for _, role := range []string{"deploy", "forbidden"} {
		s.api("POST", "auth/robots/role/"+role, obj{})
	}
	return s, s.tokenWithPolicy(holderRules)
}

var shownSecret = regexp.MustCompile(`data-value="([^"]+)"`)

func TestHomeShowsOnlyWhatTheHolderCanUse(t *testing.T) {
	t.Parallel()
	s, holder := startServerWithHolder(t)
	stranger := s.api("POST", "auth/token/create", obj{"display_name": "stranger"}).Text("auth", "accessor")
	u := s.signIn(holder)
	home := u.get("/ui/").want(200, "team/shop/*", "deploy", "Type a role", `href="/ui/secrets"`, `href="/ui/credentials"`).
		wantNo("stranger", "forbidden", "shop/admin", "Your token needs", "/ui/login-methods", "/ui/lease-engines", "/ui/mfa", "Cluster")
	if home.Path != "/ui/home" {
		t.Errorf("the start page is %s, want /ui/home", home.Path)
	}
	for _, path := range []string{"/ui/tokens/", "/ui/home?below=", "/ui/home/lock?accessor=", "/ui/tokens/revoke?accessor="} {
		u.get(path + stranger).want(404).wantNo("stranger")
	}
	u.post("/ui/home", url.Values{"search": {holder}}).want(200).wantNo("search=" + holder)

	s.signIn(s.tokenWithPolicy("")).get("/ui/").want(200, "This session").wantNo("/ui/new-token", "/ui/secrets", "/ui/credentials")
	s.signIn(s.issueToken(obj{"type": "batch", "policies": []string{"default"}})).get("/ui/").want(200, "Nothing to manage")
}

func TestHomeOmitsNoSecretAndNoMount(t *testing.T) {
	t.Parallel()
	s, _ := startServerWithHolder(t)
	s.api("POST", "sys/mounts/last", obj{"type": "database"})
	rules := `path "last/creds/a" { capabilities = ["read"] }`
	for i := range 120 {
		for _, prefix := range []string{"team/data/s", "database/creds/r"} {
			rules += fmt.Sprintf("\npath \"%s%03d\" { capabilities = [\"read\"] }", prefix, i)
		}
	}
	s.signIn(s.tokenWithPolicy(rules)).get("/ui/home").want(200, "team/s000", "team/s119", "mount=last")
}

func TestHolderCreatesAndLocksAChild(t *testing.T) {
	t.Parallel()
	s, holder := startServerWithHolder(t)
	u := s.signIn(holder)
	form := url.Values{"display_name": {"Report"}, "allow": {"read team/*"}, "budget_requests": {"50"}, "meta": {"job=a\r\n"}, "create": {"true"}}
	u.post("/ui/new-token", form).want(400, "want capabilities, a colon and a path", "read team/*")
	form.Set("allow", "read:team/data/shop/orders\r\n")
	child := shownSecret.FindStringSubmatch(u.post("/ui/new-token", form).want(200, "Copy the secret").Body)[1]
	accessor := s.withToken(child).api("GET", "auth/token/lookup-self", nil).Text("data", "accessor")

	u.post("/ui/home", url.Values{"search": {"report"}}).want(200, "token-Report", "49 of 50 requests left").wantNo("This session", child)
	u.post("/ui/home/lock?accessor="+accessor, url.Values{"ttl": {"soon"}}).want(400, "soon")
	u.post("/ui/home/lock?accessor="+accessor, url.Values{"reason": {"looping"}}).want(200, "Locked token-Report", "Unlock")
	s.signIn(s.Root).get("/ui/tokens/"+accessor).want(200, "Locked by", "Unlock").wantNo("/ui/locks/own")
	u.post("/ui/home/unlock", url.Values{"accessor": {accessor}}).want(200, "Lifted the lock")
	s.withToken(child).api("GET", "auth/token/lookup-self", nil)
}

func TestHolderGetsCredentials(t *testing.T) {
	t.Parallel()
	s, holder := startServerWithHolder(t)
	u := s.signIn(holder)
	shown := shownSecret.FindAllStringSubmatch(u.post("/ui/credentials/new?kind=secret-id&mount=auth/robots/&role=deploy", nil).want(200).Body, -1)
	s.api("POST", "auth/robots/login", obj{"role_id": shown[0][1], "secret_id": shown[1][1]})
	u.post("/ui/credentials/new?kind=secret-id&mount=auth/robots/&role=forbidden", nil).want(403, "Your token needs")
	u.post("/ui/credentials/new?kind=database&mount=database/", url.Values{"role": {"../config/a"}}).want(400, "not a valid name")
	u.get("/ui/credentials/new?kind=database&mount=team/").want(404)
}

func TestPagesOfAHolder(t *testing.T) {
	t.Parallel()
	s, holder := startServerWithHolder(t)
	parent := holder
	for _, name := range []string{"pipeline", "agent", strings.Repeat("W", 200)} {
		for range 2 {
			s.withToken(parent).issueToken(obj{"display_name": "job", "ttl": "2h"})
		}
		parent = s.withToken(parent).issueToken(obj{"display_name": name, "budget_requests": 100000, "budget_tokens": 50, "budget_refill": "day", "track_usage": true})
	}
	b := s.browse(holder)
	b.open("/ui/")
	b.audit("home-with-trees")
	b.follow(".lock")
	b.audit("lock-own-token")
	b.open("/ui/credentials")
	b.audit("credentials")
	b.follow(".offers a")
	b.audit("credential")
	b.follow("#issue")
	b.copySecret()
	b.audit("new-secret-id")
	b.open("/ui/new-token")
	b.audit("create-child")
}

package ui

import (
	"net/url"
	"strings"
	"testing"
)

func TestSearchTakesPlainTextButActionsDoNot(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	f := s.createTeams()
	u := s.signIn(s.Root)
	search := func(path, text string) response { return u.post(path, url.Values{"filter": {text}}) }
	found := search("/ui/tokens", "EU-west").want(200, "1 token matches", "token-api", "Revoke selected").wantNo(`id="revoke"`, "token-deploy")
	if found.Path != "/ui/tokens?search=EU-west" {
		t.Errorf("got the address %s, want one with the text", found.Path)
	}
	u.get("/ui/tokens"+found.linkTo(`<bdi class="short">meta.region`)).want(200, "1 token matches", `id="revoke"`)
	search("/ui/trees", f.deploy.accessor[:8]).want(200, "token-job-2").wantNo("token-api")
	for _, mistyped := range []string{`meta.team = "payments"`, "meta.team payments", "prod in polices"} {
		search("/ui/tokens", mistyped).want(400, "invalid filter").wantNo("selected")
	}
	for _, action := range []string{"/ui/tokens/revoke", "/ui/tokens/lock", "/ui/tokens/renew"} {
		search(action, "payments").want(404, "no plain text")
		u.post(action+"?search=payments", url.Values{"expect": {"7"}, "any_number": {"on"}}).want(200, "Select the tokens")
	}
	s.wantMatches("orphan == false", 8)
}

func TestPastedTokenDoesNotBecomeAText(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	chosen, minted := s.createChild(s.Root, obj{"id": "short-id"}), s.createChild(s.Root, obj{})
	root := s.signIn(s.Root)
	viewer := s.signIn(s.tokenWithPolicy(`path "sys/grove/tokens" { capabilities = ["read", "sudo"] }`))
	for _, tc := range []struct {
		user   *user
		text   string
		secret string
		status int
	}{
		{root, chosen.id, chosen.id, 200}, {root, "Bearer " + minted.id, minted.id, 200}, {root, minted.id[:14], minted.id[:14], 404},
		{root, "sk_test_0123456789abcdefghijKLMN", "0123456789abcdefghij", 404}, {viewer, chosen.id, chosen.id, 403}, {viewer, minted.id, minted.id, 403},
	} {
		r := tc.user.post("/ui/tokens", url.Values{"filter": {tc.text}}).want(tc.status).wantNo(tc.secret)
		if strings.Contains(r.Path, tc.secret) {
			t.Errorf("the address %s has the token", r.Path)
		}
	}
}

func TestRowOfAKeyShowsOnlyItsEnd(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	s.api("POST", "auth/token/roles/customer", obj{"key_prefix": "acme_live_", "allowed_policies": "default"})
	key := s.api("POST", "auth/token/create/customer", obj{}).Text("auth", "client_token")
	u := s.signIn(s.Root)
	for _, text := range []string{key, key[len(key)-4:], `parent == "` + key + `" or role == "customer"`} {
		u.post("/ui/tokens", url.Values{"filter": {text}}).want(200, "1 token matches", "…"+key[len(key)-4:]).wantNo(key[10:20])
	}
}

func TestExportHasAllPages(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	s.createChildren(s.Root, 1001, func(int) obj { return obj{"meta": obj{"customer": "acme", "note": "=1+1"}} })
	u := s.signIn(s.Root)
	r := u.get("/ui/tokens/export?search=acme").want(200, "meta.customer,meta.note\r\n")
	if got := strings.Count(r.Body, ",acme,'=1+1\r\n"); got != 1001 || !strings.HasPrefix(r.Header.Get("Content-Disposition"), "attachment") {
		t.Errorf("got %d rows with the headers %v, want an attachment with 1001", got, r.Header)
	}
	u.get(withFilter("/ui/tokens/export", "team = a")).want(400, "invalid filter")

	all := url.Values{"action": {"renew"}}
	for _, key := range s.api("GET", "sys/grove/tokens?limit=50&search=acme", nil).Body["data"].(obj)["keys"].([]any) {
		all.Add("accessor", key.(string))
	}
	u.post("/ui/tokens/selection", all).want(200, "This is a dry run")
	all.Set("action", "revoke")
	u.post("/ui/tokens/selection", all).want(200, "Revoke 50 tokens")
	u.post("/ui/tokens/selection", url.Values{"action": {"revoke"}}).want(400, "Select 1 to 50")
	s.signIn(s.tokenWithPolicy("")).get("/ui/tokens/export").want(403, "sudo")
}

func TestSelectedRowsAreRevokedAfterADryRun(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	f := s.createTeams()
	b := s.browse(s.Root)
	b.open("/ui/tokens?search=token")
	b.click("#select-all")
	b.waitText("8 selected")
	b.click("#select-all")
	b.click("#row-" + f.deploy.accessor + " input")
	b.click("#row-" + f.search.accessor + " input")
	b.waitText("2 selected")
	b.audit("tokens-selection")
	b.follow("[value=revoke]")
	b.waitText("Revoke 5 tokens")
	s.wantMatches("orphan == false", 8)
	b.follow("#confirm")
	b.waitText("Revoked 5 tokens")
	b.waitText("3 tokens match")
}

func TestManyTreesAreListedBySize(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	for range 22 {
		s.createChild(s.createChild(s.Root, obj{"display_name": "pair", "no_parent": true}).id, obj{})
		s.api("POST", "auth/token/create-orphan", obj{"display_name": "single"})
	}
	top := s.createChild(s.Root, obj{"display_name": "newest", "no_parent": true})
	s.createChildren(s.createChild(top.id, obj{}).id, 40, func(int) obj { return obj{} })
	u := s.signIn(s.Root)
	first := u.get("/ui/trees").want(200, "23 trees and 23 single tokens", "<strong>42</strong>", "Trees 1 to 20 of 23").wantNo("token-single")
	if strings.Index(first.Body, "token-newest") > strings.Index(first.Body, "token-pair") {
		t.Error("the largest tree is not the first")
	}
	u.get(first.linkTo("Smaller")).want(200, "Trees 21 to 23").wantNo("token-newest", "Smaller<")
	u.get(first.linkTo(`<bdi class="short">auth/token/create-orphan`)).want(200, "22 tokens match").wantNo(`id="revoke"`)
	u.get(u.get(first.linkTo("By owner")).linkTo(`<bdi class="short">No owner`)).want(200, "23 tokens match")
	u.get("/ui/trees/"+top.accessor).want(200, ">41</a>")
	b := u.browse()
	b.open("/ui/trees")
	b.audit("trees-many")
}

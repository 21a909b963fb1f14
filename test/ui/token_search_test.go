package ui

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp/kb"

	"github.com/tokengrove/grove/httpapi/acl"
)

func TestTokenTableSortsAndTurnsPages(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	s.createChildren(s.Root, 52, func(i int) obj { return obj{"display_name": fmt.Sprintf("n%02d", i)} })
	u := s.signIn(s.Root)
	newest := u.get(withFilter("/ui/tokens", "orphan == false")).want(200, "52 tokens match")
	first := u.get(newest.linkTo("Token<")).want(200, `aria-sort="ascending"`, "token-n49").wantNo("token-n50", "Previous")
	second := u.get(first.linkTo("Next")).want(200, "token-n50", "Showing 2 of 52").wantNo("token-n49", ">Next")
	u.get(second.linkTo("Previous")).want(200, "token-n00", "token-n49").wantNo("token-n50", "Previous")
	u.get(first.linkTo("Token<")).want(200, "token-n51").wantNo("token-n01")
	u.get(withFilter("/ui/tokens", `role == "none"`)).want(200, "0 tokens match", "Show all tokens").wantNo("Revoke…")
	u.get("/ui/tokens?sort=size").want(400, "want created")
}

func TestFilterCompletesAndMarksErrors(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	s.createTeams()
	b := s.browse(s.Root)
	b.open("/ui/tokens")
	b.audit("tokens")
	const accept = kb.ArrowDown + kb.Tab
	for typed, want := range map[string]string{
		`not (exp`: `not (expires `, `"a and" in pol`: `"a and" in policies `, `locked == f`: `locked == false `,
		`role is empty o`: `role is empty or `, `amy`: `display_name contains "amy" `,
	} {
		b.fill("#filter", typed)
		b.press(accept)
		if got := evaluate[string](b, `filter.value`); got != want {
			t.Errorf("%s is completed to %q, want %q", typed, got, want)
		}
	}
	b.fill("#filter", "tea")
	b.press(accept + kb.ArrowDown)
	b.audit("tokens-completion")
	// press would send the character as an event of its own, which a script cannot cancel.
	devTools(b, input.DispatchKeyEvent, obj{"type": "keyDown", "key": "Enter", "text": "\r"})
	b.press("p" + accept)
	b.follow("#search")
	b.waitText("1 token matches")

	b.open(withFilter("/ui/tokens", `role == "größe" or realm == "amy"`))
	b.waitFor(`filter.value.slice(filter.selectionStart, filter.selectionEnd) === "realm"`)
	b.audit("tokens-error")
}

func TestTokenPage(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	f := s.createTeams()
	u := s.signIn(s.Root)
	u.get("/ui/tokens/"+f.deploy.accessor).want(200, "token-payments", "token-job-2", "hook/leases/", "checkout").
		wantNo(f.deploy.id, "token-api", "Ends with an ancestor")
	u.get("/ui/tokens/"+f.api.accessor).want(200, "Ends with an ancestor", "No leases", "No descendants")
	u.get("/ui/tokens/none").want(404, "No live token")
	u.get("/ui/tokens/..%2Flocks").want(400)

	odd := s.createChild(s.Root, obj{"num_uses": 1234, "meta": obj{`a "b".c`: `odd" or role != "\`}})
	page := u.get("/ui/tokens/"+odd.accessor).want(200, "1,234")
	u.get(page.linkTo("odd")).want(200, "1 token matches", odd.accessor)
}

func TestTokenPagesWithoutSudo(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	f := s.createTeams()
	s.api("PUT", "sys/policies/acl/default", obj{"policy": acl.DefaultPolicyText + `path "sys/grove/own/*" { capabilities = ["deny"] }`})
	u := s.signIn(f.deploy.id)
	u.get("/ui/tokens/self").want(200, "checkout", "Renew…", "Revoke…").
		wantNo("Your token needs", f.deploy.id, f.payments.accessor, "token-job", "hook/leases/", "Lock…")
	u.get("/ui/tokens/revoke?accessor="+f.deploy.accessor).want(200, "Revoke 4 tokens").wantNo("token-job")
	for _, path := range []string{
		"/ui/tokens", "/ui/trees", "/ui/locks", "/ui/locks/any", "/ui/tokens/" + f.api.accessor, "/ui/trees/" + f.deploy.accessor,
		"/ui/tokens/revoke?accessor=" + f.api.accessor, withFilter("/ui/tokens/revoke", paymentsFilter),
		withFilter("/ui/tokens/lock", paymentsFilter), withFilter("/ui/tokens/renew", paymentsFilter),
	} {
		u.get(path).want(403, "Your token needs").wantNo("token-api", "token-payments", "token-job")
	}

	support := s.signIn(s.tokenWithPolicy(`path "auth/token/lookup-accessor" { capabilities = ["update"] }`))
	support.get("/ui/tokens/"+f.api.accessor).want(200, "eu-west").wantNo("Revoke…", "token-payments")
	support.get("/ui/tokens/none").want(404, "No live token")

	batch := s.createChild(f.deploy.id, obj{"type": "batch"})
	s.signIn(batch.id).get("/ui/tokens/self").want(200, "batch, not renewable").wantNo(batch.id, "Revoke…")
}

func TestTokenPagesShowHostileText(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	fields := obj{"display_name": hostileText, "meta": obj{hostileText: hostileText}, "policies": []string{"root"}}
	parent := s.createChild(s.Root, fields)
	fields["policies"] = []string{hostileText}
	s.createChild(parent.id, fields)
	s.api("POST", "sys/grove/locks/"+strings.Repeat("W", 128), obj{
		"filter": fmt.Sprintf("`%s` in meta", hostileText), "reason": hostileText[:500],
	})
	b := s.browse(s.Root)
	for name, path := range map[string]string{
		"tokens": "/ui/tokens", "token": "/ui/tokens/" + parent.accessor, "locks": "/ui/locks",
		"revoke": "/ui/tokens/revoke?accessor=" + parent.accessor, "filter": withFilter("/ui/trees", hostileText),
	} {
		b.open(path)
		b.waitFor(`main.innerText.includes("<img src") && !main.innerText.includes("\u202e") && !main.querySelector("img")`)
		b.audit("hostile-" + name)
	}
}

func TestPastedTokenIsFoundByPost(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	f := s.createTeams()
	u := s.signIn(s.Root)
	u.get("/ui/tokens").want(200, `role="search" method="post"`)
	for _, path := range []string{"/ui/tokens", "/ui/trees", "/ui/tokens/revoke", "/ui/tokens/lock", "/ui/tokens/renew"} {
		for _, text := range []string{f.deploy.id, f.deploy.accessor, `accessor == "` + f.deploy.id + `"`} {
			u.post(path, url.Values{"filter": {text}}).want(200, `accessor == "`+f.deploy.accessor).wantNo(f.deploy.id)
		}
		u.post(path, url.Values{"filter": {f.deploy.id + "x"}}).want(404, "No live token").wantNo(f.deploy.id)
		u.post(path, url.Values{"filter": {`color == "red"`}}).want(400, "unknown field")
	}
}

// TestFilterIsNotParsedForAnEndedSession: an error of the parser would show that it has run.
func TestFilterIsNotParsedForAnEndedSession(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	ended := s.createChild(s.Root, obj{})
	u := s.signIn(ended.id)
	s.api("POST", "auth/token/revoke", obj{"token": ended.id})
	for _, path := range []string{"/ui/tokens", "/ui/trees", "/ui/tokens/revoke", "/ui/tokens/lock", "/ui/tokens/renew"} {
		u.get(withFilter(path, `color == "red"`)).want(200, "Sign in again").wantNo("unknown field")
	}
}

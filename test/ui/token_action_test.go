package ui

import (
	"net/url"
	"strings"
	"testing"
)

func TestActionsNeedTheNumberOfTheDryRun(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	f := s.createTeams()
	u, unprivileged := s.signIn(s.Root), s.signIn(f.search.id)
	for _, path := range []string{
		withFilter("/ui/tokens/revoke", paymentsFilter), "/ui/tokens/revoke?accessor=" + f.payments.accessor,
		withFilter("/ui/tokens/lock", paymentsFilter), withFilter("/ui/tokens/renew", paymentsFilter),
	} {
		form := url.Values{"name": {"audit"}, "increment": {"1h"}}
		u.get(path + "&expect=1&any_number=on").want(200)
		u.post(path, form).want(200, `name="expect"`)
		form.Set("expect", "2")
		u.post(path, form).want(409, "nothing was done", "any_number")
		form.Set("any_number", "on")
		if strings.Contains(path, "accessor=") {
			unprivileged.post(path, form).want(404) // a holder cannot tell foreign tokens from unknown ones
		} else {
			unprivileged.post(path, form).want(403)
		}
	}
	u.post("/ui/tokens/renew", url.Values{"expect": {"8"}}).want(200, "Enter a filter")
	u.post(withFilter("/ui/tokens/renew", `ttl > 1) or (ttl > 1`), url.Values{"expect": {"8"}}).want(400, "unmatched")
	s.wantMatches(paymentsFilter+` and locked == false and ttl > "400h"`, 1)
}

func TestRevokeTokens(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	f := s.createTeams()
	u := s.signIn(s.tokenWithPolicy(`path "sys/grove/tokens*" { capabilities = ["read", "update", "sudo"] }`))
	byFilter := withFilter("/ui/tokens/revoke", paymentsFilter)
	u.post("/ui/tokens/revoke?accessor="+f.deploy.accessor, url.Values{"expect": {"4"}}).want(200, "Revoked 4 tokens and 1 lease.")
	u.post(byFilter, url.Values{"expect": {"7"}, "any_number": {"on"}}).want(200, "Revoked 3 tokens.")
	u.get(byFilter).want(200, "Nothing to revoke")

	own, self := s.signIn(f.search.id), "/ui/tokens/revoke?accessor="+f.search.accessor
	own.get(self).want(200, "your own token")
	own.post(self, url.Values{"expect": {"1"}}).want(200, "was revoked")
	s.wantMatches(`"team" in meta`, 0)
}

func TestDryRunFoldsManyPolicies(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	many := s.createChild(s.Root, obj{"policies": []string{"a", "b", "c", "d", "e", "f", "last"}})
	s.signIn(s.Root).get("/ui/tokens/revoke?accessor="+many.accessor).want(200, "3 more", ">last<")
}

func TestLockKeepsAnExistingLock(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	f := s.createTeams()
	u, path := s.signIn(s.Root), withFilter("/ui/tokens/lock", paymentsFilter)
	form := url.Values{"expect": {"7"}, "name": {"case #1?"}, "reason": {"leaked"}, "ttl": {"soon"}}
	u.post(path, form).want(400, "want a duration", `value="leaked"`)
	form.Set("ttl", "2d")
	u.post(path, form).want(200, "Locked 7 tokens.")
	u.post("/ui/tokens/lock?accessor="+f.search.accessor, form).want(400, "exists already")
	u.get("/ui/locks/"+url.PathEscape("case #1?")).want(200, paymentsFilter, "7 tokens")
}

func TestLockWithoutPermissionToRead(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	s.api("PUT", "sys/grove/locks/audit", obj{"filter": `role == "a"`})
	path, form := withFilter("/ui/tokens/lock", `role == "b"`), url.Values{"expect": {"0"}, "name": {"audit"}}
	lister := s.signIn(s.tokenWithPolicy(`path "sys/grove/locks*" { capabilities = ["list", "update", "sudo"] }`))
	lister.post(path, form).want(400, "exists already")
	writer := s.signIn(s.tokenWithPolicy(`path "sys/grove/locks*" { capabilities = ["update", "sudo"] }`))
	writer.post(path, form).want(400, "may be taken", `name="overwrite"`)
	root := s.signIn(s.Root)
	root.get("/ui/locks/audit").want(200, `role == "a"`)
	form.Set("overwrite", "on")
	writer.post(path, form)
	root.get("/ui/locks/audit").want(200, `role == "b"`)
}

func TestRenewStopsAtTheConfirmedNumber(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	older := s.createChild(s.Root, obj{"ttl": "5h"})
	s.createChildren(s.Root, 501, func(int) obj { return obj{"ttl": "1h"} })
	u := s.signIn(s.Root)
	progress := u.post(withFilter("/ui/tokens/renew", `ttl < "2h"`), url.Values{"expect": {"501"}, "increment": {"3d"}})
	s.api("POST", "auth/token/renew", obj{"token": older.id, "increment": "1h"})
	u.submit(progress, nil).want(200, "501 of 501", "stopped at the confirmed number")
	s.wantMatches(`ttl < "2h"`, 1)
}

func TestRenewOwnToken(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	own := s.createChild(s.Root, obj{"policies": []string{"default"}, "ttl": "1h", "explicit_max_ttl": "30h"})
	u, path := s.signIn(own.id), "/ui/tokens/renew?accessor="+own.accessor
	u.post(path, url.Values{"expect": {"1"}, "increment": {"-1"}}).want(400, "not valid")
	u.post(path, url.Values{"expect": {"1"}, "increment": {"2d"}}).want(200, "Renewed the token.", "capped", "Last renewed")
	s.wantMatches(`ttl > "29h" and ttl < "31h"`, 1)
}

func TestRenewByFilterRunsInBatches(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	b := s.browse(s.Root)
	s.api("POST", "auth/token/roles/deleted", obj{})
	s.api("POST", "auth/token/create/deleted", obj{"ttl": "1h"})
	s.api("DELETE", "auth/token/roles/deleted", nil)
	s.createChildren(s.Root, 503, func(i int) obj { return obj{"ttl": "1h", "renewable": i > 0} })
	b.open(withFilter("/ui/tokens/renew", `ttl < "2h"`))
	b.fill("#increment", "3d")
	b.audit("renew")
	b.follow("#confirm")
	b.waitText("502 of 503")
	b.waitText(`1 renewal failed: original token role "deleted"`)
	b.audit("renew-result")
	s.wantMatches(`ttl < "2h"`, 2)
}

func TestLockUnlockAndRevokeInTheBrowser(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	f := s.createTeams()
	b := s.browse(s.Root)
	b.open("/ui/tokens/lock?accessor=" + f.deploy.accessor)
	b.fill("#name", "incident-42")
	b.fill("#reason", "Found in a build log")
	b.audit("lock")
	b.follow("#confirm")
	b.waitText("Locked by incident-42: Found in a build log")
	b.audit("token")
	b.follow("#token .notice a")
	b.audit("unlock")
	b.follow("#confirm")
	b.waitText("No locks")
	b.audit("locks-empty")

	b.open(withFilter("/ui/tokens/revoke", paymentsFilter))
	for id, want := range map[string]string{"by-path": "auth/token/create\n7", "by-policy": "ci\n5", "by-engine": "hook/\n1"} {
		b.waitFor(`document.getElementById("` + id + `").innerText.includes(` + jsLiteral(want) + `)`)
	}
	b.audit("revoke")
	b.fill("#filter", paymentsFilter+" and")
	b.waitFor(`document.getElementById("confirm").disabled`)
	b.fill("#filter", paymentsFilter)
	b.follow("#confirm")
	b.waitText("Revoked 7 tokens and 1 lease.")
}

func TestLockDescendants(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	f := s.createTeams()
	u := s.signIn(s.Root)
	tree := "/ui/tokens/lock?accessor=" + f.deploy.accessor
	alone := u.get(tree).want(200, "Lock 4 tokens").wantNo("signs you out").linkTo("Leave descendants unlocked")
	u.get(alone).want(200, "Lock 1 token", "keep working", "Lock all descendants")
	u.post(tree, url.Values{"expect": {"4"}, "name": {"tree"}}).want(200, "Locked 4 tokens.")
	u.get("/ui/locks").want(200, "With descendants")
	s.wantMatches("locked == true", 4)
}

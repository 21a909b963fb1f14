package ui

import (
	"net/url"
	"path/filepath"
	"testing"

	"github.com/chromedp/chromedp"
)

func TestUndoInTheBrowser(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	u := s.signIn(s.Root)
	shop := obj{"display_name": "shop", "policies": []string{"default"}, "meta": obj{"team": "<a>"}}
	good, leaked := s.issueToken(shop), s.issueToken(shop)
	revocation := withFilter("/ui/tokens/revoke", `meta.team == "<a>"`)
	u.get("/ui/undo").want(200, "There is no undo")
	u.get(revocation).want(200, "An undo needs an archive")
	s.api("POST", "sys/storage/raft/archive/config", obj{"storage_type": "local", "path_prefix": filepath.Join(t.TempDir(), "archive")})

	b := u.browse()
	b.open(revocation)
	b.waitText("An administrator can undo this")
	b.follow("#confirm")
	s.api("POST", "auth/token/revoke", obj{"token": leaked})
	b.follow("#undo-request")
	b.waitText(`revoke by filter meta.team == "<a>"`)
	b.waitText("Stays away")
	b.audit("undo-plan")
	b.follow("#confirm")
	b.waitText("The request is undone, except for what stays.")
	s.api("POST", "auth/token/lookup", obj{"token": good})

	s.api("DELETE", "sys/policies/acl/old", nil)
	b.open("/ui/undo")
	b.waitText("Undone")
	b.audit("undo-list")
	b.do(chromedp.EmulateViewport(390, 800))
	if right := evaluate[float64](b, `document.querySelector("#requests .button").getBoundingClientRect().right`); right > 390 {
		t.Errorf("the button of an undo ends at %v px, want it within the 390 px of a phone", right)
	}
	u.post("/ui/undo", url.Values{"search": {"POLICY"}}).want(200, "delete policy old").wantNo("meta.team")
	s.signIn(s.tokenWithPolicy(`path "a" { capabilities = ["read"] }`)).get("/ui/undo").want(403, "sudo")
}

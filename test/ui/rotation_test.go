package ui

import (
	"net/url"
	"regexp"
	"testing"
)

func TestRotateKey(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	s.api("POST", "auth/token/roles/key", obj{"key_prefix": "acme_live_", "allowed_policies": "default"})
	created := s.api("POST", "auth/token/create/key", obj{})
	old, accessor := created.Text("auth", "client_token"), created.Text("auth", "accessor")
	u, tokenPage, form := s.signIn(s.Root), "/ui/tokens/"+accessor, "/ui/keys/rotate?accessor="+accessor
	u.get(tokenPage).want(200, "acme_live_…"+old[len(old)-4:], form).wantNo(old)
	u.get("/ui/tokens").want(200, "acme_live_…"+old[len(old)-4:])
	s.signIn(old).get(tokenPage).want(200).wantNo(form)
	s.signIn(old).get(form).want(403, "sys/grove/keys/rotate-self")

	u.get(form).want(200, "Works for another day")
	key := regexp.MustCompile(`acme_live_\w{38}`).FindString(u.post(form, url.Values{"overlap": {"24h"}, "request": {"1"}}).want(200, "Works until").Body)
	u.post(form, url.Values{"overlap": {"24h"}, "request": {"1"}}).want(200, key)
	u.post(form, url.Values{"overlap": {"24h"}, "request": {"2"}}).want(400, "rotated already", "End both keys now").wantNo(key)
	u.get(tokenPage).want(200, "acme_live_…"+key[len(key)-4:], "Previous key ends").wantNo(key)
	s.signIn(key).get(tokenPage).want(200)
	for _, target := range []url.Values{{"accessor": {accessor}}, {"filter": {`accessor == "` + accessor + `"`}}} {
		u.get("/ui/tokens/revoke?"+target.Encode()).want(200, "ends the previous key and the new one")
	}
	u.get("/ui/token-roles").want(200, "auth/token/create/key", "Path that edits it")
}

func TestRotateOwnTokens(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	holder := s.tokenWithPolicy(`
path "auth/token/create" { capabilities = ["update"] }
path "sys/grove/keys/rotate-self" { capabilities = ["update"] }`)
	child, u, now := s.createChild(holder, obj{}), s.signIn(holder), url.Values{"overlap": {"0"}}
	u.post("/ui/keys/rotate?accessor="+child.accessor, now).want(200, "Has ended", "hvs.")
	self := s.api("POST", "auth/token/lookup", obj{"token": holder}).Text("data", "accessor")
	u.post("/ui/keys/rotate?accessor="+self, now).want(200, "Has ended", "hvs.").wantNo(holder)
	u.get("/ui/tokens/self").want(200, "Rotated")
}

package ui

import (
	"net/url"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/tokengrove/grove/test/poll"
)

func TestArchive(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	u := s.signIn(s.Root)
	u.get("/ui/archive").want(200, "No archive")
	s.api("POST", "sys/storage/raft/archive/config", obj{"storage_type": "local", "path_prefix": filepath.Join(t.TempDir(), "archive")})
	u.get("/ui/archive").want(200, "This cluster writes the archive", "None yet")
	u.post("/ui/archive/drill", nil).want(200, "The drill has restored the archive", "Time to restore")

	s.issueToken(obj{"display_name": "shop", "policies": []string{"default"}, "meta": obj{"team": "<a>"}})
	moment := time.Now().UTC().Format(time.RFC3339Nano)
	s.api("POST", "sys/grove/tokens/revoke", obj{"filter": `meta.team == "<a>"`})
	s.api("PUT", "sys/policies/acl/later", obj{"policy": `path "a" { capabilities = ["read"] }`})
	u.get("/ui/archive/restore").want(200, "1: from")
	u.post("/ui/archive/restore", url.Values{"moment": {"2027-03-01 14:30"}}).want(400, "want a time with its zone")
	r := u.post("/ui/archive/restore", url.Values{"moment": {moment}}).want(200, `meta.team == "<a>"`, "Is deleted:", ">later<").wantNo("token-shop")
	name := regexp.MustCompile(`name="undo" value="([^"]+)"`).FindStringSubmatch(r.Body)[1]
	u.post("/ui/archive/restore", url.Values{"moment": {moment}, "previewed": {moment + "@"}, "undo": {name}}).
		want(200, "revocation, undone", "token-shop", "restore -time="+moment+" -undo="+name)

	watcher := s.signIn(s.tokenWithPolicy(`path "sys/storage/raft/archive/status" { capabilities = ["read"] }`))
	watcher.get("/ui/archive").want(200, "Lag").wantNo("Drills", "Restore to a moment")
	watcher.post("/ui/archive/restore", url.Values{"moment": {moment}}).want(403, "sudo")
}

func TestPagesOfAStandby(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	admin := s.tokenWithPolicy(`path "*" { capabilities = ["read", "sudo"] }`)
	s.api("POST", "sys/storage/raft/archive/config", obj{"storage_type": "local", "path_prefix": filepath.Join(t.TempDir(), "archive")})
	s.api("POST", "sys/storage/raft/standby/demote", nil)
	poll.Until(t, "the cluster is a standby", func() bool {
		return s.api("GET", "sys/storage/raft/archive/status", nil).Text("data", "role") == "standby"
	})

	u := s.visit()
	u.get("/ui/home").want(503, "This cluster is a standby").wantNo("catching up")
	u.get("/ui/archive").want(200, "Sign in with its own root token").wantNo("Location")
	for _, token := range []string{admin, "hvs.unknown"} {
		u.post("/ui/sign-in", url.Values{"token": {token}}).want(403, "Only a root token")
	}
	u.post("/ui/sign-in", url.Values{"token": {s.Root}}).want(200, "This cluster follows the archive", "standby promote").
		wantNo("Restore to a moment")
	u.post("/ui/archive/drill", nil).want(200, "The drill has restored the archive")
	r := u.get("/ui/").want(200, "This cluster is a standby", "node1", `href="/ui/"`)
	r.wantNo("catching up", "needs a quorum", "data-live")
	for _, link := range regexp.MustCompile(`<a [^>]*href="(/ui/[^"]*)"`).FindAllStringSubmatch(r.Body, -1) {
		u.get(link[1]).want(200)
	}
	u.post("/ui/new-token", url.Values{"create": {"1"}}).want(503, "This cluster is a standby")
	u.post("/ui/sign-out", nil).want(200, "You are signed out")
}

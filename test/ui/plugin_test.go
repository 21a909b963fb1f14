package ui

import (
	"net/url"
	"testing"

	"github.com/tokengrove/grove/test/grovetest"
	"github.com/tokengrove/grove/test/plugintest"
)

func TestPluginsPageListsTheirMounts(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	plugintest.Install(t, dir)
	s := runServer(t, 1, "--dev", "--dev-listen-address=127.0.0.1:0", "--dev-plugin-dir="+dir)
	u := s.signIn(s.Root)
	u.get("/ui/plugins").want(200, plugintest.Command, "nothing", dir)
	s.api("POST", "sys/mounts/team-a", obj{"type": plugintest.Command})
	u.get("/ui/plugins").want(200, "team-a/").wantNo("cannot run")
	u.get("/ui/lease-engines").want(200, "team-a")
	u.get("/ui/lease-engines?mount=team-a").want(200, "max_lease_ttl")
	s.api("DELETE", "sys/plugins/catalog/secret/"+plugintest.Command, nil)
	u.get("/ui/plugins").want(200, "not registered", "team-a/")
	s.api("DELETE", "sys/mounts/team-a", nil)
	u.get("/ui/plugins").want(200, "No plugin is registered")
	s.signIn(s.tokenWithPolicy(`path "a" { capabilities = ["read"] }`)).get("/ui/plugins").want(403, "sudo")
}

func TestPagesShowTheUnansweredRequestsAndUsesOfPlugins(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	plugintest.Install(t, dir)
	s := runServer(t, 1, "--dev", "--dev-listen-address=127.0.0.1:0", "--dev-plugin-dir="+dir)
	s.api("POST", "sys/mounts/team-a", obj{"type": plugintest.Command})
	s.api("GET", "team-a/echo", nil)
	u := s.signIn(s.Root)
	u.get("/ui/plugins").want(200).wantNo("unanswered")

	caller := s.tokenWithPolicy(`path "team-a/*" { capabilities = ["read"] }`)
	r, err := (&grovetest.Node{URL: s.URL}).Call(t.Context(), "GET", "team-a/fault?fault=crash", caller, nil)
	if r.Status != 503 {
		t.Fatalf("got the status %d and %v, want 503", r.Status, err)
	}
	u.get("/ui/plugins").want(200, "has left 1 request unanswered")
	u.get("/ui/incidents")
	u.post("/ui/incidents", url.Values{"field": {"token"}, "value": {caller}}).want(200, "mounts of plugins: team-a/")
}

func TestProblemOfAPluginLeavesRoomForItsNames(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	plugintest.Install(t, dir)
	s := runServer(t, 1, "--dev", "--dev-listen-address=127.0.0.1:0", "--dev-plugin-dir="+dir)
	s.api("POST", "sys/mounts/recommendations", obj{"type": plugintest.Command})
	s.api("DELETE", "sys/plugins/catalog/secret/"+plugintest.Command, nil)
	b := s.browse(s.Root)
	b.open("/ui/plugins")
	b.waitText("is not in the catalog")
	b.audit("plugins")
	for _, width := range []int64{390, 1280} {
		b.wantUnbroken(width, "tbody bdi")
	}
}

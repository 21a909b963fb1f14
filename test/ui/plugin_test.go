package ui

import (
	"testing"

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

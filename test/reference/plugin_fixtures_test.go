package reference

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"

	"github.com/tokengrove/grove/test/plugintest"
)

func preparePlugins(l *lab) {
	dir := l.TempDir()
	b := plugintest.Install(l.T, dir)
	if err := os.Rename(filepath.Join(dir, b.Command), filepath.Join(dir, "example")); err != nil {
		l.Fatal(err)
	}
	l.use(startNode(l.T, "grove1", fmt.Sprintf("plugin_directory = %q", dir)))
	l.root = l.call(l.T, "", "POST sys/init", object{"secret_shares": 1}).at("root_token")
	l.standIns["/usr/lib/grove/plugins"] = dir
	l.standIns["9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08"] = b.SHA256
	l.before["GET sys/grove/plugins"] = func() { l.asRoot("POST sys/mounts/example", object{"type": "example"}) }
	l.before["DELETE sys/plugins/catalog/{name}"] = func() {
		l.asRoot("DELETE sys/mounts/example", nil)
		l.asRoot("DELETE sys/plugins/pins/secret/example", nil)
	}
}

// preparePluginMounts leaves a mount with an unanswered request.
func preparePluginMounts(l *lab) {
	preparePlugins(l)
	sum := l.standIns["9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08"]
	l.asRoot("POST sys/plugins/catalog/secret/example", object{"command": "example", "sha256": sum})
	l.asRoot("POST sys/mounts/example", object{"type": "example"})
	l.send(l.T, http.MethodGet, "example/fault?fault=crash", http.Header{"X-Vault-Token": {l.root}}, nil)
}

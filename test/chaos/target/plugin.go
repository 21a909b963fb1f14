package target

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/tokengrove/grove/test/plugintest"
)

// Plugin is the test plugin of a cluster, with the outside system that all nodes share.
type Plugin struct {
	// Directory has the binary, and Outside is the folder of the outside system. Both are paths of this machine.
	Directory string
	Outside   plugintest.Outside
	// OutsideAtNodes is the path at which the nodes see Outside.
	OutsideAtNodes string
	SHA256         string
}

// InstallPlugin builds the test plugin below dir, and creates an outside system there that every user may change.
// env holds further variables of the compiler.
func InstallPlugin(dir string, env ...string) (Plugin, error) {
	outside := filepath.Join(dir, "outside")
	p := Plugin{Directory: filepath.Join(dir, "plugins"), Outside: plugintest.Outside(outside), OutsideAtNodes: outside}
	file := filepath.Join(p.Directory, plugintest.Command)
	err := errors.Join(os.MkdirAll(p.Directory, 0o755), plugintest.Build(file, env...), os.Chmod(file, 0o755),
		p.Outside.Init(plugintest.RootPassword), os.Chmod(outside, 0o777), os.Chmod(filepath.Join(outside, "users"), 0o777))
	if err != nil {
		return p, err
	}
	content, err := os.ReadFile(file)
	p.SHA256 = fmt.Sprintf("%x", sha256.Sum256(content))
	return p, err
}

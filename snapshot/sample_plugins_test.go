package snapshot

import (
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/catalog"
	"github.com/tokengrove/grove/fsm/mount"
)

// sampleCatalog has a pinned plugin with a mount, and a reload of each.
func sampleCatalog(t testing.TB) *fsm.Machine {
	b := sampleAt(t, fsm.CatalogVersion)
	aws := catalog.Ref{Type: catalog.Secret, Name: "aws", Version: "v1.2.3"}
	b.applyEach(
		&fsm.RegisterPlugin{Plugin: catalog.Plugin{
			Ref: aws, Command: "aws", Args: []string{"-a"}, SHA256: [32]byte{7}, SealedEnv: []byte("sealed"), Declared: true,
		}},
		&fsm.PinPlugin{Plugin: aws},
		&fsm.EnableMount{Mount: mount.Mount{
			Path: "aws/", Type: mount.PluginType, UUID: "uuid-aws", Accessor: "aws_1",
			Tuning: mount.Tuning{Plugin: mount.Plugin{Name: aws.Name, Version: aws.Version}},
		}},
		&fsm.ReloadPlugins{Plugins: []catalog.Ref{aws}, Mounts: []string{"aws/"}},
	)
	return b.machine
}

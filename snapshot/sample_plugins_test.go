package snapshot

import (
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/catalog"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/token"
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

// sampleHosting has the mount of a plugin with an owner, a stored value and an unanswered request.
func sampleHosting(t testing.TB) *fsm.Machine {
	b := sampleAt(t, fsm.CatalogVersion)
	mt := mount.Mount{Path: "aws/", Type: mount.PluginType, UUID: "uuid-aws", Accessor: "aws_1"}
	b.applyEach(&fsm.EnableMount{Mount: mt}, &fsm.SetPluginOwner{Mount: mt.UUID, Node: "n1"})
	epoch := b.machine.PluginOwner(mt.UUID).Epoch
	call := fsm.PluginCall{ID: "aws/creds/r/1", Operation: "read", Request: "request", Accessor: "a", DisplayName: "token"}
	b.applyEach(
		&fsm.DescribePlugin{Mount: mt.UUID, Epoch: epoch, Paths: fsm.PluginPaths{
			Sudo: []string{"config/*"}, Unauthenticated: []string{"public"},
		}},
		&fsm.WritePluginStorage{Mount: mt.UUID, Epoch: epoch, Write: fsm.Write{
			Kind: fsm.WritePut, Key: "data/config", Value: []byte("sealed"),
		}},
		&fsm.BeginPluginCall{Caller: fsm.Caller{Epoch: b.machine.Epoch()}, Mount: mt.Path, UUID: mt.UUID, Call: call},
		&fsm.EndPluginCall{Mount: mt.UUID, ID: call.ID, Outcome: fsm.CallLost},
	)
	return b.machine
}

// samplePluginUses has a mount from before its callers were recorded, and one caller since.
func samplePluginUses(t testing.TB) *fsm.Machine {
	b := sampleAt(t, fsm.CatalogVersion)
	mt := mount.Mount{Path: "aws/", Type: mount.PluginType, UUID: "uuid-aws", Accessor: "aws_1"}
	b.applyEach(&fsm.EnableMount{Mount: mt}, &fsm.SetClusterVersion{Version: 10})
	origin := token.Trail{{token.NewStep(token.LoginStep, 1, sampleTime, "auth/staff/login/amy")}}.Pack()
	call := fsm.PluginCall{ID: "aws/static/r/1", Origin: origin}
	b.applyEach(
		&fsm.BeginPluginCall{Caller: fsm.Caller{Epoch: b.machine.Epoch()}, Mount: mt.Path, UUID: mt.UUID, Call: call},
		&fsm.EndPluginCall{Mount: mt.UUID, ID: call.ID, Outcome: fsm.CallAnswered},
	)
	return b.machine
}

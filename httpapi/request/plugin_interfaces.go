package request

import (
	"context"

	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/engine/pluginhost"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/catalog"
	"github.com/tokengrove/grove/fsm/mount"
)

// PluginRunner is the part of a *plugin.Runner that handlers use. A node without plugins has a nil
// *plugin.Runner here, whose methods work.
//
// PluginRunner and PluginHost are interfaces to save compile time: the concrete types depend on all
// of gRPC, which the compiler would load again for each family of routes.
type PluginRunner interface {
	Directory() string
	AwaitBlocks(ctx context.Context, want catalog.Ref) error
	CheckRegistrations(ctx context.Context, plugins []catalog.Plugin) []error
	Probe(ctx context.Context, b plugin.Binary) (plugin.Info, error)
}

// PluginHost is the part of a *pluginhost.Host that handlers use.
type PluginHost interface {
	Call(ctx context.Context, c *pluginhost.Call) (*pluginhost.Answer, error)
	EndIntent(ctx context.Context, uuid, id string, outcome fsm.CallOutcome)
	AwaitDrain(ctx context.Context, index uint64, mounts []mount.Mount) (cut []string)
	DrainAll(ctx context.Context) (cut []string, reopen func(), err error)
}

package server

import (
	"crypto/rand"
	"time"

	"github.com/tokengrove/grove/engine/pluginhost"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/request"
)

// startPluginHost lets the open node own the mounts of plugins, and call the other owners.
func (in *instance) startPluginHost(api *httpapi.Config, revocationTimeout time.Duration) error {
	if err := api.Validate(); err != nil { // it fills in the TTLs
		return err
	}
	defaultTTL, maxTTL := api.DefaultTTL, api.MaxTTL
	in.pluginHost = pluginhost.Start(pluginhost.Config{
		Cluster: in.node, Runner: in.plugins, Sealer: in.node.Keys(), Logger: api.Logger.Named("plugin"), Rand: rand.Reader,
		CallTimeout: revocationTimeout,
		LeaseTTLs:   func(mt *mount.Mount) (_, _ time.Duration) { return request.EffectiveTTLs(mt, defaultTTL, maxTTL) },
	})
	in.node.SetPluginHost(in.pluginHost.Serve)
	in.node.SetPluginDrain(in.pluginHost.DrainAll)
	in.node.SetDatabasePluginHost(in.plugins.ServePeer)
	in.plugins.SetPeers(in.node)
	api.Engines.PluginHost = in.pluginHost
	return nil
}

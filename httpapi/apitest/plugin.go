package apitest

import (
	"context"
	"crypto/rand"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/engine/pluginhost"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/request"
)

// HostPlugins returns the change for NewServer that lets the server run the plugins of a directory.
func HostPlugins(t *testing.T, directory string) func(*httpapi.Config) {
	runner := plugin.NewRunner(plugin.Config{Directory: directory})
	t.Cleanup(runner.Close)
	var host *pluginhost.Host // outlasts Server.Configure
	return func(c *httpapi.Config) {
		if host == nil {
			host = pluginhost.Start(pluginhost.Config{
				Cluster: soleNode{c.Store}, Runner: runner, Sealer: c.Engines.Sealer, Logger: hclog.NewNullLogger(),
				Rand: rand.Reader, LeaseTTLs: func(mt *mount.Mount) (_, _ time.Duration) {
					return request.EffectiveTTLs(mt, 768*time.Hour, 768*time.Hour)
				},
			})
			t.Cleanup(host.Close)
		}
		c.Engines.Plugins, c.Engines.PluginHost = runner, host
	}
}

// soleNode is the only member of its cluster.
type soleNode struct{ httpapi.Store }

func (soleNode) ID() string                         { return "n1" }
func (soleNode) PeerIDs() []string                  { return nil }
func (soleNode) IsVoter() bool                      { return true }
func (soleNode) CheckServing(context.Context) error { return nil }

func (soleNode) CallPluginHost(context.Context, string, []byte) ([]byte, error) {
	return nil, fsm.Errorf(fsm.Unavailable, "it is not a member of the cluster")
}

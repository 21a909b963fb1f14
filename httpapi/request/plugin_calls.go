package request

import (
	"github.com/tokengrove/grove/engine/pluginhost"
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
)

// CallPlugin passes a call to the plugin of a mount. The plugin must answer before the deadline of
// the request.
func (o Outbound) CallPlugin(c *pluginhost.Call) (*pluginhost.Answer, error) {
	ctx, cancel := o.Context()
	defer cancel()
	return o.rq.Node.Engines.PluginHost.Call(ctx, c)
}

// PluginMountAt returns the mount at path if a plugin serves it, and the disabled mounts at the same
// path whose plugins are still draining.
func (s ScopeReader) PluginMountAt(path string) (found []mount.Mount) {
	s.View(func(v fsm.ScopeView) {
		if mt, _ := v.MountTable().Get(path); mt.Type == mount.PluginType {
			found = append(found, mt)
		}
		for _, mt := range v.MountTable().Disabled() {
			if mt.Path == s.in.Key(path) && v.PluginOwner(mt.UUID).Drain != 0 {
				found = append(found, mt)
			}
		}
	})
	return found
}

// PluginMountsIn returns the mounts of plugins in a namespace.
func (n *Node) PluginMountsIn(id namespace.ID) (found []mount.Mount) {
	n.cluster().View(func(v fsm.ClusterView) {
		for _, mt := range v.In(id).MountTable().All() {
			if mt.Type == mount.PluginType {
				found = append(found, mt)
			}
		}
	})
	return found
}

// AwaitDrain is called after a command has removed mounts of plugins. It returns when their processes
// have finished the running calls, and tells the client about the calls that were cut off.
func (o Outbound) AwaitDrain(mounts []mount.Mount) {
	rq := o.rq
	host := rq.Node.Engines.PluginHost
	if host == nil || len(mounts) == 0 {
		return
	}
	// The change is committed, so a short max_request_duration must not report the mounts as gone too early.
	ctx := remote.WithCaller(rq.Ctx, outboundCaller{rq: rq})
	if cut := host.AwaitDrain(ctx, rq.Outcome.Index, mounts); len(cut) > 0 {
		rq.Advise("%s", rq.Names().DescribeCutCalls(cut))
	}
}

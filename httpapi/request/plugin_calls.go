package request

import (
	"fmt"
	"strings"

	"github.com/tokengrove/grove/engine/pluginhost"
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
)

// CallPlugin passes a call to the plugin of a mount, which has until the deadline of the request.
func (rq *Context) CallPlugin(c *pluginhost.Call) (*pluginhost.Answer, error) {
	ctx, cancel := rq.Outbound()
	defer cancel()
	return rq.Node.Engines.PluginHost.Call(ctx, c)
}

// PluginMountAt returns the mount at path if a plugin serves it, and the disabled ones of that path that still drain.
func (rq *Context) PluginMountAt(path string) (found []mount.Mount) {
	rq.Scope().View(func(v fsm.ScopeView) {
		if mt, _ := v.MountTable().Get(path); mt.Type == mount.PluginType {
			found = append(found, mt)
		}
		for _, mt := range v.MountTable().Disabled() {
			if mt.Path == rq.Key(path) && v.PluginOwner(mt.UUID).Drain != 0 {
				found = append(found, mt)
			}
		}
	})
	return found
}

// PluginMountsIn returns the mounts of plugins in a namespace.
func (rq *Context) PluginMountsIn(id namespace.ID) (found []mount.Mount) {
	rq.Node.cluster().View(func(v fsm.ClusterView) {
		for _, mt := range v.In(id).MountTable().All() {
			if mt.Type == mount.PluginType {
				found = append(found, mt)
			}
		}
	})
	return found
}

// AwaitDrain follows the command that has removed mounts of plugins. It returns when their processes have finished
// their calls, and advises of those that were cut.
func (rq *Context) AwaitDrain(mounts []mount.Mount) {
	host := rq.Node.Engines.PluginHost
	if host == nil || len(mounts) == 0 {
		return
	}
	// The change is committed, so a short max_request_duration must not report the mounts as gone too early.
	ctx := remote.WithCaller(rq.Ctx, outboundCaller{rq: rq})
	if cut := host.AwaitDrain(ctx, rq.Outcome.Index, mounts); len(cut) > 0 {
		rq.Advise("%s", rq.DescribeCutCalls(cut))
	}
}

// DescribeCutCalls returns the warning for the calls that a drain has cut.
func (rq *Context) DescribeCutCalls(cut []string) string {
	quoted := make([]string, len(cut))
	for i, name := range cut {
		quoted[i] = fmt.Sprintf("%+q", rq.Show(name))
	}
	return "these calls of plugins had not finished, and were cut: " + strings.Join(quoted, ", ") +
		". Look in the other system for the accounts and passwords that they have changed"
}

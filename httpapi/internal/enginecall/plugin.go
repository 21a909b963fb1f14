package enginecall

import (
	"net/http"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/engine/pluginhost"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// AwaitPluginTurn must precede the calls of a mount's plugin.
func AwaitPluginTurn(rq *request.Context, mt *mount.Mount, lane request.PluginLane) (leave func(), err error) {
	e, r := &rq.Node.Engines, rq.Input.HTTP
	if e.PluginHost == nil {
		return nil, engine.Unreachable("the mount %s is unavailable: this server hosts no plugins", mt.Path)
	}
	rq.Outbound().CallsMount(mt.Path)
	return e.PluginQueues.Await(rq.ClientCtx(), mt.UUID, lane, r.RemoteAddr)
}

// PluginError returns the error that Vault's clients expect for a refusal.
func PluginError(r *plugin.Refusal) error {
	switch {
	case r.Status == http.StatusServiceUnavailable: // the plugin does not promise that it has done nothing
		return &engine.Unanswered{Text: r.Text}
	case r.Status == http.StatusBadRequest:
		return apierror.New(r.Status, r.Text)
	}
	return apierror.New(r.Status, apierror.Multi(r.Text))
}

func callPlugin(rq *request.Context, mt *mount.Mount, c pluginhost.Call) (*pluginhost.Answer, error) {
	leave, err := AwaitPluginTurn(rq, mt, request.SlotLane)
	if err != nil {
		return nil, err
	}
	defer leave()
	c.Mount = mt.UUID
	return rq.Outbound().CallPlugin(&c)
}

// AwaitPlugin follows the command that has enabled or tuned a mount. It returns when the plugin runs and all nodes can
// learn its special paths, and warns if it does not start.
func AwaitPlugin(rq *request.Context, mt *mount.Mount) {
	if mt.Type != mount.PluginType || rq.Node.Engines.PluginHost == nil {
		return
	}
	err := rq.Node.WaitIndex(rq.Ctx, rq.Outcome.Index)
	if err == nil {
		_, err = callPlugin(rq, mt, pluginhost.Call{Purpose: pluginhost.AwaitStart})
	}
	if err != nil {
		rq.Advise("the plugin does not run yet: %+.500q", err)
	}
}

// PluginHelp asks the plugin of a mount for the help on a path of the API.
func PluginHelp(rq *request.Context, mt *mount.Mount, path string) (*wire.Response, error) {
	below := strings.TrimSuffix(strings.TrimPrefix(path+"/", mt.Path), "/")
	a, err := callPlugin(rq, mt, pluginhost.Call{
		Purpose: pluginhost.Handle, Request: plugin.Request{ID: rq.ID(), Operation: plugin.Help, Path: below},
	})
	switch {
	case err != nil:
		return nil, err
	case a.Refusal != nil:
		return nil, PluginError(a.Refusal)
	case a.Response == nil || len(a.Response.Data) == 0:
		return nil, apierror.ErrUnsupportedPath
	}
	return &wire.Response{RenderedBody: a.Response.Data}, nil
}

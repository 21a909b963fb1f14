package pluginhost

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
)

// Serve answers the message that another member has passed to Cluster.CallPluginHost.
func (h *Host) Serve(ctx context.Context, message []byte) ([]byte, error) {
	var c Call
	if err := json.Unmarshal(message, &c); err != nil {
		return nil, fmt.Errorf("decoding the call of a plugin: %w", err)
	}
	if c.Purpose == ping {
		return nil, h.answerPing(ctx, c.Index)
	}
	r := h.serve(ctx, &c)
	if r.Failure != "" {
		r.Failure += " (on node " + h.cfg.Cluster.ID() + ")"
	}
	return json.Marshal(r)
}

// serve runs a call on the owner. ctx ends only the wait for the plugin.
func (h *Host) serve(ctx context.Context, c *Call) reply {
	ctx, cancel := context.WithTimeout(ctx, maxOwnerWait)
	defer cancel()
	if err := h.cfg.Cluster.WaitIndex(ctx, c.Index); err != nil {
		return reply{Failure: "its owner lags behind: " + err.Error(), Later: true}
	}
	s := h.supervisorOf(c.Mount)
	p := s.placement()
	in := s.enter(&p)
	if in == nil {
		s.wake()
		return reply{Failure: "its plugin is being started or stopped", Later: true}
	}
	defer in.calls.Done()
	paths, err := in.describe(ctx)
	if lacksBinary(err) {
		s.wake()
	}
	switch rq := withMount(c.Request, &p.mount); {
	case err != nil:
		return reply{Failure: err.Error(), Later: lacksBinary(err)}
	case c.Purpose == AwaitStart:
		return reply{}
	case !admits(paths, c):
		return in.finish(c, &p, nil, &plugin.Refusal{Status: http.StatusForbidden, Text: "permission denied"})
	default:
		return in.dispatch(c, rq, &p)
	}
}

// ownOperations are those that Grove sends by itself, and that no policy grants.
var ownOperations = []plugin.Operation{plugin.Help, plugin.Renew, plugin.Revoke}

// admits reports whether the caller has what the special paths ask for.
func admits(paths plugin.SpecialPaths, c *Call) bool {
	switch rq := &c.Request; {
	case slices.Contains(ownOperations, rq.Operation):
		return true
	case paths.NeedsSudo(rq.Path) && !c.Sudo:
		return false
	default:
		return !rq.Unauthenticated || paths.IsUnauthenticated(rq.Path)
	}
}

func withMount(rq plugin.Request, mt *mount.Mount) *plugin.Request {
	rq.MountPoint, rq.MountType, rq.MountAccessor = namespace.NameOf(mt.Path), mt.ShownType(), mt.Accessor
	return &rq
}

// dispatch passes a request to the plugin. Nothing but its deadline cancels it.
func (in *instance) dispatch(c *Call, rq *plugin.Request, p *placement) (r reply) {
	ctx, cancel := context.WithTimeout(in.ctx, callTimeout)
	defer cancel()
	var rs *plugin.Response
	var err error
	switch {
	case c.Purpose == CheckExistence:
		r.Checked, r.Exists, err = in.backend.Exists(ctx, rq)
	case rq.Secret != nil:
		rs, err = in.handleLease(ctx, rq, p)
	default:
		rs, err = in.backend.Handle(ctx, rq)
	}
	refusal, refused := errors.AsType[*plugin.Refusal](err)
	switch {
	case err != nil && !refused:
		return reply{Failure: err.Error(), Dispatched: !plugin.NotDispatched(err)}
	case c.Purpose == CheckExistence || slices.Contains(ownOperations, rq.Operation):
		r.Response, r.Refusal = rs, refusal
		return r
	}
	return in.finish(c, p, rs, refusal)
}

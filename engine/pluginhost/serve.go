package pluginhost

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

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

// serve answers a call on the node that it is for. The end of ctx does not end the plugin's work.
func (h *Host) serve(ctx context.Context, c *Call) reply {
	waiting, cancel := context.WithTimeout(ctx, maxOwnerWait)
	defer cancel()
	if err := h.cfg.Cluster.WaitIndex(waiting, c.Index); err != nil {
		return reply{Failure: "its owner lags behind: " + err.Error(), Later: true}
	}
	s := h.supervisorOf(c.Mount)
	switch c.Purpose {
	case offer:
		return s.answerOffer(c)
	case drain:
		return s.awaitStop(ctx, c.Epoch)
	}
	p := s.placement()
	if refusal := p.refusalOf(c); refusal != "" {
		return reply{Failure: refusal}
	}
	in, leave := s.enter(&p, &c.Request)
	if in == nil {
		s.wake()
		return reply{Failure: "its plugin is being started or stopped", Later: true}
	}
	paths, err := in.describe(waiting)
	// A revocation waits for a slow start, because the process of a mount that is gone ends when no call waits.
	if c.Request.Operation == plugin.Revoke && !plugin.FailedToStart(err) {
		err = nil
	}
	if err != nil || c.Purpose == AwaitStart {
		leave()
		return in.startReply(err)
	}
	done, call := make(chan reply, 1), *c // the caller may change c after its deadline
	go func() {
		defer leave()
		done <- in.dispatch(&call, &p, paths)
	}()
	select {
	case r := <-done:
		return r
	case <-ctx.Done():
		return timedOut(c)
	}
}

// startReply reports the result of a start. After a failure, the caller waits while another node may take over.
func (in *instance) startReply(err error) reply {
	if err == nil {
		return reply{}
	}
	mayMove := plugin.FailedToStart(err) && !in.unwanted.Load()
	if mayMove {
		in.supervisor.wake()
	}
	return reply{Failure: err.Error(), Later: mayMove}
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

// timeoutOf returns the time that the plugin gets. gRPC drops an answer after its deadline, so a call that may issue
// or replace a secret gets more than its caller has. A revocation outlasts an attempt of the revoker, and the next one
// joins it.
func (h *Host) timeoutOf(c *Call) time.Duration {
	switch timeout := cmp.Or(c.Timeout, h.cfg.CallTimeout); {
	case c.Request.Operation == plugin.Revoke:
		return max(timeout, h.cfg.CallTimeout)
	case c.Intent != "" || c.Request.Secret != nil:
		return timeout + lateAnswerTime
	default:
		return timeout
	}
}

// dispatch passes a request to the plugin, if its special paths admit that. Nothing but its deadline cancels it.
func (in *instance) dispatch(c *Call, p *placement, paths plugin.SpecialPaths) (r reply) {
	if !admits(paths, c) {
		return in.finish(c, p, nil, &plugin.Refusal{Status: http.StatusForbidden, Text: "permission denied"})
	}
	ctx, cancel := context.WithTimeout(in.ctx, in.host.timeoutOf(c))
	defer cancel()
	rq := withMount(c.Request, &p.mount)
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
		failure, known := errors.AsType[*plugin.Error](err)
		crashed := known && failure.Reason == plugin.Crashed
		return reply{Failure: err.Error(), Dispatched: !plugin.NotDispatched(err), Crashed: crashed}
	case c.Purpose == CheckExistence || slices.Contains(ownOperations, rq.Operation):
		r.Response, r.Refusal = rs, refusal
		return r
	}
	return in.finish(c, p, rs, refusal)
}

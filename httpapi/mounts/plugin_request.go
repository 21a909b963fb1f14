package mounts

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/engine/pluginhost"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/enginecall"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// inTurn runs h in a place of the mount's lane, which the request takes instead of a slot of the node.
func inTurn(lane request.PluginLane, h request.Handler) request.Handler {
	return func(rq *request.Context) (*wire.Response, error) {
		rq.IgnoredFields = nil // the plugin warns of the fields that it does not know
		leave, err := enginecall.AwaitPluginTurn(rq, &rq.Mount.Entry, lane)
		if err != nil {
			return nil, err
		}
		defer leave()
		return h(rq)
	}
}

var errPublicWrapping = apierror.BadRequest("the answer at a plugin's path without a token cannot be wrapped")

// askPublicPath serves a path of a secrets engine that needs no token.
func askPublicPath(rq *request.Context) (*wire.Response, error) {
	if rq.Input.WrapTTL > 0 {
		return nil, errPublicWrapping
	}
	rs, err := askPlugin(rq)
	if err == nil && rq.Input.WrapTTL > 0 { // the plugin demands it
		return nil, errPublicWrapping
	}
	return rs, err
}

// askPlugin serves a request that needs no intent. The replica has passed a read barrier, or applied the charge.
func askPlugin(rq *request.Context) (*wire.Response, error) {
	c, err := newPluginCall(rq)
	if err != nil {
		return nil, err
	}
	if err := chooseCreation(rq, c); err != nil {
		return nil, err
	}
	a, err := rq.Outbound().CallPlugin(c)
	if rq.State.BarrierPassed = true; err != nil { // the pipeline must not repeat the call
		return nil, err
	}
	return pluginResponse(rq, a)
}

// chooseCreation makes a write without a token a creation, if the plugin says that its object does not exist. Other
// writes have passed checkExistence.
func chooseCreation(rq *request.Context, c *pluginhost.Call) error {
	if !c.Request.Unauthenticated || c.Request.Operation != plugin.Update {
		return nil
	}
	check := *c
	check.Purpose = pluginhost.CheckExistence
	switch a, err := rq.Outbound().CallPlugin(&check); {
	case err != nil:
		return err
	case a.Refusal != nil:
		return enginecall.PluginError(a.Refusal)
	case a.Checked && !a.Exists:
		c.Request.Operation = plugin.Create
	}
	return nil
}

var pluginOperations = map[acl.Operation]plugin.Operation{
	acl.Create: plugin.Create, acl.Read: plugin.Read, acl.Update: plugin.Update, acl.Patch: plugin.Patch,
	acl.Delete: plugin.Delete, acl.List: plugin.List, request.Head: plugin.Header,
}

// newPluginCall describes a request to its plugin, which learns only a hash of the token.
func newPluginCall(rq *request.Context) (*pluginhost.Call, error) {
	mt := &rq.Mount.Entry
	state, _ := request.ClientTLS(rq.Input.HTTP)
	sent := plugin.Request{
		ID: rq.ID(), Operation: pluginOperations[rq.Op], Path: rq.Path[len(mt.Path):], Headers: passedHeaders(rq),
		WrapTTL: rq.Input.WrapTTL, Unauthenticated: !rq.HasToken(),
		Connection: plugin.NewConnection(rq.Input.HTTP.RemoteAddr, state),
	}
	if c := &rq.Caller; rq.HasToken() {
		sent.TokenHash, sent.TokenAccessor, sent.EntityID = c.Hash.String(), string(c.Accessor), c.Login.Entity
		sent.DisplayName = rq.Tokens().Profile(c, rq.Input.Token).DisplayName
	}
	if len(rq.Input.Data) > 0 {
		var err error
		if sent.Data, err = json.Marshal(rq.Input.Data); err != nil {
			return nil, fmt.Errorf("encoding the request for a plugin: %w", err)
		}
	}
	c := &pluginhost.Call{Purpose: pluginhost.Handle, Mount: mt.UUID, Request: sent, Sudo: rq.Auth.Decision.Sudo}
	rq.Scope().View(func(v fsm.ScopeView) { c.Index = v.Index() })
	return c, nil
}

// passedHeaders returns the headers that the mount's passthrough_request_headers names, without a token of Grove.
func passedHeaders(rq *request.Context) http.Header {
	var passed http.Header
	for _, name := range rq.Mount.Entry.Tuning.PassthroughHeaders {
		name = http.CanonicalHeaderKey(name)
		values := slices.DeleteFunc(slices.Clone(rq.Input.HTTP.Header[name]), func(v string) bool {
			return rq.Input.Token != "" && strings.Contains(v, string(rq.Input.Token))
		})
		if len(values) > 0 && name != "X-Vault-Token" && name != "X-Vault-Mfa" {
			if passed == nil {
				passed = http.Header{}
			}
			passed[name] = values
		}
	}
	return passed
}

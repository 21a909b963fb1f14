// Package recoveryapi brings a policy, a role or a mount back from the archive, as it was at a moment.
// Package kvapi does that for secrets.
//
// Contract: besides sudo on the route, the caller needs the rights to make the object by hand. An
// existing object is replaced only with overwrite, and logins work again only with revive_credentials.
package recoveryapi

import (
	"fmt"
	"net/http"
	"reflect"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/moment"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// Routes returns the routes of this package.
func Routes() []request.Route {
	return []request.Route{
		moment.RecoveryRoute("policy", engine.Fields{"name": engine.Text, "overwrite": engine.Boolean}, recoverPolicy),
		moment.RecoveryRoute("role", engine.Fields{
			"path": engine.Text, "overwrite": engine.Boolean, "revive_credentials": engine.Boolean,
		}, recoverRole),
		moment.RecoveryRoute("mount", engine.Fields{
			"path": engine.Text, "to": engine.Text, "revive_credentials": engine.Boolean,
		}, recoverMount),
	}
}

// recovered is the response for one object.
type recovered struct {
	moment.Recovery
	Path   string `json:"path"`
	Effect effect `json:"effect"`
}

// effect is what a recovery does to its object.
type effect string

const (
	unchanged effect = "unchanged"
	returns   effect = effect(fsm.RestoreReturns)
	reverts   effect = effect(fsm.RestoreReverts)
)

func effectOf(exists, equal bool) effect {
	switch {
	case !exists:
		return returns
	case equal:
		return unchanged
	}
	return reverts
}

// confirm refuses a recovery that lacks a flag. A dry run only warns.
func confirm(rq *request.Context, flag, consequence string) error {
	if !rq.Fields.Boolean(flag) && !rq.Fields.Boolean("dry_run") {
		return apierror.New(http.StatusConflict,
			fmt.Sprintf("%s, and nothing was done: check a dry run, and confirm with %s=true", consequence, flag))
	}
	if rq.Fields.Boolean(flag) {
		rq.Warn("%s", consequence)
	} else {
		rq.Warn("%s, so the recovery needs %s=true", consequence, flag)
	}
	return nil
}

// confirmOverwrite is confirm for an object that has changed since the moment.
func (r *recovered) confirmOverwrite(rq *request.Context) error {
	if r.Effect != reverts {
		return nil
	}
	return confirm(rq, "overwrite", "this replaces the present version of "+r.Path)
}

var capabilityNames = map[acl.Operation]string{acl.Create: "create", acl.Read: "read", acl.Update: "update"}

// require refuses a caller that may not make a request. anyCase is as in request.Node.TokenACL.
func require(rq *request.Context, asked acl.Request, anyCase int, sudo bool) error {
	if d := rq.Node.TokenACL(&rq.Caller, anyCase).Allowed(asked); d.Allowed && (d.Sudo || !sudo) {
		return nil
	}
	need := capabilityNames[asked.Op]
	if sudo {
		need += " and sudo"
	}
	if need += fmt.Sprintf(" on %q", asked.Path); asked.Opaque {
		need += " without constraints on parameters"
	}
	return apierror.New(http.StatusForbidden,
		apierror.Multi("permission denied", "the token needs "+need+", and nothing was done"))
}

func errMissing(what string, r *moment.Recovery) error {
	return apierror.New(http.StatusNotFound, fmt.Sprintf("there was no %s at %s", what, r.Time))
}

// recoveredPolicy has the text at the moment, and the one that it replaces.
type recoveredPolicy struct {
	recovered
	Policy   string `json:"policy"`
	Replaced string `json:"replaced_policy,omitempty"`
}

func recoverPolicy(rq *request.Context) (*wire.Response, error) {
	name := strings.ToLower(strings.TrimSpace(rq.Fields.Text("name")))
	if name == "" {
		return nil, apierror.BadRequest("name is missing: name a policy")
	}
	const nameSegment = 3
	data := &recoveredPolicy{recovered: recovered{Path: "sys/policies/acl/" + name}}
	err := require(rq, acl.Request{Op: acl.Read, Path: data.Path}, nameSegment, false)
	if err != nil {
		return nil, err
	}
	var old, present policy.Policy
	var existed, exists bool
	if data.Recovery, err = moment.Read(rq, fsm.RewindExactly, func(_ *fsm.Rewind, past *fsm.Machine) error {
		old, existed = past.Rules().Policy(name)
		return nil
	}); err != nil {
		return nil, err
	} else if !existed {
		return nil, errMissing("policy "+request.QuoteName(name), &data.Recovery)
	}
	write := acl.Request{Op: acl.Update, Path: data.Path, Opaque: true}
	if err := require(rq, write, nameSegment, false); err != nil {
		return nil, err
	}
	rq.Node.Store.View(func(m *fsm.Machine) { present, exists = m.Rules().Policy(name) })
	equal := old.Text == present.Text && reflect.DeepEqual(old.Templates, present.Templates)
	if data.Policy, data.Effect = old.Text, effectOf(exists, equal); data.Effect == unchanged {
		return moment.Finish(rq, data, nil)
	}
	data.Replaced = present.Text
	if err := data.confirmOverwrite(rq); err != nil {
		return nil, err
	}
	rq.Warn("the rules apply at once to all tokens, entities and groups that name the policy %s",
		request.QuoteName(name))
	return moment.Finish(rq, data, &fsm.RecoverPolicy{Caller: rq.CommandCaller(), Policy: old})
}

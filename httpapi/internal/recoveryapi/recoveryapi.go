// Package recoveryapi brings a policy, a role or a mount back from the archive, as it was at a moment.
// Package kvapi does that for secrets.
//
// Contract: the caller is a root token. An existing object is replaced only with overwrite, and logins
// work again only with revive_credentials.
package recoveryapi

import (
	"fmt"
	"net/http"
	"reflect"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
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
			"path": engine.Text, "to": engine.Text, "revive_credentials": engine.Boolean, "skip_groups": engine.Boolean,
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
	home, _, err := moment.Locate(rq, "") // the name of a policy may have slashes, so it names no namespace
	if err != nil {
		return nil, err
	}
	data := &recoveredPolicy{recovered: recovered{Path: rq.Names().PathOf(home) + "sys/policies/acl/" + name}}
	var old, present policy.Policy
	var existed, exists bool
	if data.Recovery, err = moment.Read(rq, fsm.RewindExactly, func(past fsm.PastView) error {
		old, existed = past.Rules().Policy(home.Key(name))
		return nil
	}); err != nil {
		return nil, err
	} else if !existed {
		return nil, errMissing("policy "+request.QuoteName(name), &data.Recovery)
	} else if old.Expired(rq.State.Now) {
		return nil, apierror.BadRequest("the policy %s of that moment has expired at %s: write it again instead",
			request.QuoteName(name), moment.Format(rq.Clock().Calendar(), old.Expiration))
	}
	rq.Cluster().View(func(v fsm.ClusterView) { present, exists = v.Rules().Policy(home.Key(name)) })
	equal := old.Text == present.Text && reflect.DeepEqual(old.Templates, present.Templates) &&
		old.Expiration == present.Expiration && old.CASRequired == present.CASRequired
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

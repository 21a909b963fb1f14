package mounts

import (
	"errors"
	"net/http"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/engine/pluginhost"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/enginecall"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// pluginLogin is a plugin's verdict on a login.
type pluginLogin struct {
	*pluginhost.Answer
	countedAs string // the lockout key, "" if the plugin does not tell the user in advance
}

// loginAtPlugin serves an unauthenticated path of a login method. The plugin is asked once, however often the token
// must be proposed, because it may have spent a one-time secret.
func loginAtPlugin(rq *request.Context) (*wire.Response, error) {
	rq.IgnoredFields = nil
	call := enginecall.Request(rq)
	v, err := engine.Once(call, "login at "+call.Mount.UUID, func() (pluginLogin, error) { return askForLogin(rq) })
	if err != nil {
		return nil, err
	}
	if v.Refusal != nil || v.Response == nil || v.Response.Auth == nil || !mayLogIn(rq.Op) {
		rs, err := pluginResponse(rq, v.Answer)
		if v.countedAs != "" && isWrongGuess(rq, v.Refusal) {
			err = errors.Join(err, &engine.Denied{Alias: v.countedAs}) // the first error has the status
		}
		return rs, err
	}
	applyPluginResponse(rq, v.Response)
	l, err := pluginhost.Login(v.Response.Auth)
	if err != nil {
		return nil, err
	}
	l.ResponseData = string(v.Response.Data)
	if l.CountedAs, l.Unguessable = v.countedAs, v.countedAs == ""; !l.NotRenewable && !isBatchLogin(rq, l) {
		if l.Data, err = pluginhost.RenewalData(call, v.Response.Auth); err != nil {
			return nil, err
		}
	}
	return finishLogin(rq, l)
}

// mayLogIn reports whether an operation can issue a token.
func mayLogIn(op acl.Operation) bool { return op == acl.Update || op == acl.Read }

// askForLogin passes a request on to the plugin. On a mount with a lockout, it first asks who wants to log in, and
// refuses a user who is locked out. Many plugins answer that question with their whole login.
func askForLogin(rq *request.Context) (v pluginLogin, err error) {
	if !rq.State.BarrierPassed { // for the owner and the lockouts; it also keeps the pipeline from repeating a refusal
		return v, apierror.ErrStale
	}
	leave, err := enginecall.AwaitPluginTurn(rq, &rq.Mount.Entry, request.StrangerLane)
	if err != nil {
		return v, err
	}
	defer leave()
	c, err := newPluginCall(rq)
	if err != nil {
		return v, err
	}
	if rq.Op == acl.Update && !rq.Mount.Entry.Tuning.Lockout.Disabled {
		lookahead := *c
		lookahead.Request.Operation = plugin.AliasLookahead
		a, err := rq.Outbound().CallPlugin(&lookahead)
		if err != nil {
			return v, err
		}
		if rs := a.Response; a.Refusal == nil && rs != nil && rs.Auth != nil && rs.Auth.Alias != nil {
			v.countedAs = strings.ToLower(rs.Auth.Alias.Name) // many directories ignore the case
		}
	}
	if v.countedAs != "" && enginecall.LockedOut(rq, v.countedAs) {
		return v, apierror.ErrPermissionDenied
	}
	if err := chooseCreation(rq, c); err != nil {
		return v, err
	}
	v.Answer, err = rq.Outbound().CallPlugin(c)
	return v, err
}

// isWrongGuess reports whether a refusal, which may be nil, counts towards a lockout. Many plugins do not mark wrong
// credentials, so any refusal of a password counts. That of a generated secret would only let strangers stop its holder.
func isWrongGuess(rq *request.Context, r *plugin.Refusal) bool {
	return r != nil && (r.InvalidCredentials ||
		rq.Input.Data["password"] != nil && r.Status < http.StatusNotFound)
}

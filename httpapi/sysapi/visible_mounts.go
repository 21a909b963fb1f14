package sysapi

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// Clients ask which mount serves a path before they use it, often with a token that has access to
// that path only. These routes therefore need no policy of their own: a token sees every mount in
// which it has some capability.

// FindOptionalCaller authenticates the caller of an unauthenticated route and reports whether a
// token was sent. It consumes no use.
func FindOptionalCaller(rq *request.Context) (bool, error) {
	if err := rq.Barrier(); err != nil {
		return false, err
	}
	if rq.Input.Token == "" {
		return false, nil
	}
	rq.Node.Store.View(rq.ReadClock)
	t, err := rq.InspectToken(rq.Input.Token, "")
	switch {
	case err != nil:
		return false, err
	case t == nil:
		return false, apierror.ErrInvalidToken
	case !engine.AddressAllowed(t.Record.BoundCIDRs, rq.Input.HTTP.RemoteAddr):
		return false, apierror.ErrPermissionDenied
	}
	rq.Caller, rq.Auth.Status = t.Record, t.Status
	return true, rq.Admit(&t.Record, &t.Status)
}

// IsVisible reports whether a mount is listed publicly, or the caller may use it. known is the
// result of FindOptionalCaller.
func IsVisible(rq *request.Context, mt *mount.Mount, known bool) bool {
	return mt.Visibility == "unauth" || known && mayUse(rq, mt)
}

// VisibleMounts returns the mounts for which IsVisible holds.
func VisibleMounts(rq *request.Context, known bool) []mount.Mount {
	var all []mount.Mount
	rq.Node.Store.View(func(m *fsm.Machine) { all = m.MountTable().All() })
	return slices.DeleteFunc(slices.Concat(all, request.BuiltinMounts), func(mt mount.Mount) bool { return !IsVisible(rq, &mt, known) })
}

func listVisibleMounts(rq *request.Context) (*wire.Response, error) {
	known, err := FindOptionalCaller(rq)
	if err != nil {
		return nil, err
	}
	auth, secret := map[string]any{}, map[string]any{}
	for _, mt := range VisibleMounts(rq, known) {
		data := showMount(rq.Node, mt)
		if !known {
			data = map[string]any{"type": data["type"], "description": data["description"], "options": data["options"]}
		}
		if name, ok := strings.CutPrefix(mt.Path, authMounts.prefix); ok {
			auth[name] = data
		} else {
			secret[mt.Path] = data
		}
	}
	return &wire.Response{Data: map[string]any{"auth": auth, "secret": secret}, MountType: "system"}, nil
}

// findVisibleMount shows the mount that serves a path.
func findVisibleMount(rq *request.Context) (*wire.Response, error) {
	if known, err := FindOptionalCaller(rq); err != nil {
		return nil, err
	} else if !known {
		return nil, apierror.ErrMissingToken
	}
	path := strings.Trim(rq.Fields.Text("path"), "/")
	mt := rq.Node.MountOf(path + "/")
	// Both cases get the same error, so that it does not reveal which mounts exist.
	if mt.Path == "" || !mayUse(rq, &mt) {
		return nil, apierror.New(http.StatusForbidden, apierror.Multi("permission denied",
			fmt.Sprintf("preflight capability check returned 403, please ensure client's policies grant access to path %q", path+"/")))
	}
	data := showMount(rq.Node, mt)
	data["path"] = strings.TrimPrefix(mt.Path, authMounts.prefix)
	return &wire.Response{Data: data, MountType: "system"}, nil
}

// mayUse reports whether the policies of the caller grant anything in a mount.
func mayUse(rq *request.Context, mt *mount.Mount) bool {
	return rq.Node.TokenACL(&rq.Caller, 0).GrantsBelow(mt.Path)
}

package sysapi

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/mountview"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// Clients ask which mount serves a path before they use it, often with a token that has access to
// that path only. These routes therefore need no policy of their own: a token sees every mount in
// which it has some capability.

func listVisibleMounts(rq *request.Context) (*wire.Response, error) {
	known := rq.HasToken()
	auth, secret := map[string]any{}, map[string]any{}
	for _, mt := range mountview.Visible(rq, known) {
		data := showMount(rq.Scope(), mt)
		if !known {
			data = map[string]any{"type": data["type"], "description": data["description"], "options": data["options"]}
		}
		if name, ok := strings.CutPrefix(mt.Path, authMounts.prefix); ok {
			auth[name] = data
		} else {
			secret[mt.Path] = data
		}
	}
	return wire.System(map[string]any{"auth": auth, "secret": secret}), nil
}

// findVisibleMount shows the mount that serves a path.
func findVisibleMount(rq *request.Context) (*wire.Response, error) {
	if !rq.HasToken() {
		return nil, apierror.ErrMissingToken
	}
	path := strings.Trim(rq.Fields.Text("path"), "/")
	below := strings.TrimPrefix(rq.Namespace.Path, rq.Input.Namespace.Path) // see request.OfNamedMount
	mt := rq.Scope().MountOf(strings.TrimPrefix(path+"/", below))
	// Both cases get the same error, so that it does not reveal which mounts exist.
	if mt.Path == "" || !mountview.MayUse(rq, &mt) {
		return nil, apierror.New(http.StatusForbidden, apierror.Multi("permission denied",
			fmt.Sprintf("preflight capability check returned 403, "+
				"please ensure client's policies grant access to path %q", path+"/")))
	}
	data := showMount(rq.Scope(), mt)
	data["path"] = below + strings.TrimPrefix(mt.Path, authMounts.prefix)
	return wire.System(data), nil
}

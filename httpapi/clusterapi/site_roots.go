package clusterapi

import (
	"cmp"
	"fmt"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var revokeRootsFields = engine.Fields{"tokens": engine.Text}

// revokeSiteRoots revokes the caller's or all other root tokens that only this site has. The routes of tokens refuse
// at such a site, because a client could take their success for a revocation at the primary.
func revokeSiteRoots(rq *request.Context) (*wire.Response, error) {
	if rq.Node.CheckServing(rq.Ctx) == nil {
		return nil, apierror.BadRequest("this cluster serves clients: use `grove token revoke`")
	} else if !rq.CallerIsRoot() {
		return nil, apierror.ErrPermissionDenied
	}
	targets, err := siteRootsToRevoke(rq)
	if err != nil {
		return nil, err
	}
	accessors := []token.Accessor{}
	for _, t := range targets {
		// The command has no caller, who may be a descendant of an earlier target.
		r, err := rq.ProposeAside(rq.Ctx, &fsm.RevokeToken{Target: fsm.Target{Token: t.Hash}})
		if err := cmp.Or(err, r.Err()); err != nil && isAlive(rq, t.Hash) {
			return nil, err
		}
		rq.Outcome.Decided, rq.Outcome.Index = true, max(rq.Outcome.Index, r.Index)
		accessors = append(accessors, t.Accessor)
	}
	return wire.System(wire.RevokedRoots{Accessors: accessors}), nil
}

func siteRootsToRevoke(rq *request.Context) (targets []token.Record, err error) {
	switch which := rq.Fields.Text("tokens"); {
	case which == "self" && isRevocable(rq, &rq.Caller):
		return []token.Record{rq.Caller}, nil
	case which == "self":
		return nil, apierror.BadRequest("another site may have this token too: revoke it at the cluster that serves, " +
			"which also ends it here")
	case which != "others":
		return nil, apierror.BadRequest(`tokens %q: want "self" or "others"`, which)
	}
	state, err := rq.Cluster().Freeze()
	if err != nil {
		return nil, err
	}
	shared := 0
	for _, t := range state.RootTokens(rq.Node.LocalInstant()) {
		if !isRevocable(rq, &t) {
			shared++
		} else if t.Hash != rq.Caller.Hash {
			targets = append(targets, t)
		}
	}
	if shared > 0 {
		rq.Warn("root tokens that another site may have too are NOT REVOKED (%d): revoke them at the cluster that serves",
			shared)
	}
	return targets, nil
}

func isRevocable(rq *request.Context, t *token.Record) (ok bool) {
	rq.Cluster().View(func(v fsm.ClusterView) { ok = v.RevocableAtSite(t) })
	return ok
}

// siteRootWarnings returns the advice for a token from generate-root, or nil if its cluster serves.
func siteRootWarnings(rq *request.Context, t *token.Record) (warnings []string) {
	if t.Path == fsm.EmergencyRootPath {
		warnings = append(warnings, fmt.Sprintf("this node refuses clients, so this is an emergency root token: use "+
			"it at this node. It lasts for %s, and ends with its children when another site is promoted or a "+
			"state is restored", wire.FormatDuration(t.TTL)))
	}
	if rq.Node.IsSiteRoot(t) {
		warnings = append(warnings, "only this site has the token. While it does not serve, revoke the token here with "+
			"`grove operator standby revoke-roots -self`")
	}
	return warnings
}

// isAlive reports whether a token may still work. A standby refuses to revoke one that has died with its parent.
func isAlive(rq *request.Context, h token.Hash) (alive bool) {
	if rq.Barrier() != nil {
		return true
	}
	rq.Cluster().View(func(v fsm.ClusterView) { _, alive = v.Lookup(h, rq.Node.LocalInstant()) })
	return alive
}

package request

import (
	"cmp"
	"context"
	"fmt"
	"net/http"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
)

// FollowPath is the route that gives a standby the keys of its primary.
const FollowPath = "sys/storage/raft/standby/follow"

// NoteEmergencyRoot lets a new token with the path fsm.EmergencyRootPath operate this node while that refuses clients.
// The path alone would not do: a cluster that has started from an earlier state has tokens that it has revoked since.
func (n *Node) NoteEmergencyRoot(hash token.Hash) { n.emergencyRoot.Store(&hash) }

// CallerIsEmergencyRoot reports whether the caller has the last token of NoteEmergencyRoot.
func (g Gatekeeper) CallerIsEmergencyRoot() bool {
	hash := g.rq.Node.emergencyRoot.Load()
	return hash != nil && *hash == g.rq.Caller.Hash
}

// ConfirmRoot refuses the root token of a caller at a standby, unless the primary cannot have revoked or locked it.
func (g Gatekeeper) ConfirmRoot() error {
	rq := g.rq
	if rq.Node.IsPrimary() || g.CallerIsEmergencyRoot() {
		return nil
	}
	if rq.Caller.Path != fsm.EmergencyRootPath && rq.Node.IsSiteRoot(&rq.Caller) {
		return nil
	}
	if err := rq.CatchUpStandby(rq.Caller.Hash); err != nil {
		return apierror.New(http.StatusForbidden, fmt.Sprintf("permission denied: another site may have revoked "+
			"or locked this root token. Get a new one with `grove operator generate-root`, or mend the cause: %v", err))
	}
	if err := rq.Barrier(); err != nil {
		return err
	}
	return g.Readmit(rq.Auth.route)
}

// CatchUpStandby is Archive.CatchUpStandby, and leaves the request time for its effect.
func (rq *Context) CatchUpStandby(root token.Hash) error {
	return cmp.Or(rq.Input.AllowTime(2*fsm.VerifyTimeout), rq.Node.Archive.CatchUpStandby(rq.Ctx, root))
}

// AdmitUnloggedToken must follow the making of a batch token or a JWT. A successor accepts such a
// token only if the archive has a later entry, so it refuses one that a demotion has overtaken.
func (n *Node) AdmitUnloggedToken(ctx context.Context) error {
	if n.Archive == nil {
		return nil
	}
	if !n.IsPrimary() {
		return n.CheckServing(ctx)
	}
	n.Archive.NoteUnloggedToken()
	return nil
}

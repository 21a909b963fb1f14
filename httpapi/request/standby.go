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

// NoteEmergencyRoot records the hash of a new emergency root token, which may operate this node while
// the node refuses clients. Checking for the path fsm.EmergencyRootPath would not be enough: a
// cluster that has started from an earlier state still has tokens that were revoked later.
func (n *Node) NoteEmergencyRoot(hash token.Hash) { n.emergencyRoot.Store(&hash) }

// CallerIsEmergencyRoot reports whether the caller is the token that was last passed to
// NoteEmergencyRoot.
func (g Gatekeeper) CallerIsEmergencyRoot() bool {
	hash := g.rq.Node.emergencyRoot.Load()
	return hash != nil && *hash == g.rq.Caller.Hash
}

// ConfirmRoot checks at a standby that the primary has not revoked or locked the caller's root token.
// The latest emergency root token passes at once, and so does a site root that is no emergency token.
// For any other token, the standby first reads the archive to its end, and then admits the caller
// again.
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

// CatchUpStandby calls Archive.CatchUpStandby. It first extends the deadlines of the connection, so
// that the request still has time for its own work afterwards.
func (rq *Context) CatchUpStandby(root token.Hash) error {
	return cmp.Or(rq.Input.AllowTime(2*fsm.VerifyTimeout), rq.Node.Archive.CatchUpStandby(rq.Ctx, root))
}

// AdmitUnloggedToken must be called after making a batch token or a JWT, which has no log entry. A
// promoted standby accepts such a token only if the archive has a later entry, so the method asks for
// one. It returns an error if this cluster was demoted meanwhile.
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

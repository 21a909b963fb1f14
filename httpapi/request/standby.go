package request

import (
	"cmp"
	"fmt"
	"net/http"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
)

// FollowPath is the route that gives a standby the keys of its primary.
const FollowPath = "sys/storage/raft/standby/follow"

// emergencyRootLife is how long a generated root token operates a primary that does not serve. Other nodes may still
// serve, and pass the token on to a successor.
const emergencyRootLife = time.Hour

// NoteGeneratedRoot lets a token from generate-root operate this node, if that refuses clients now.
func (rq *Context) NoteGeneratedRoot(hash token.Hash) {
	if rq.Node.CheckServing(rq.Ctx) != nil {
		rq.Node.emergencyRoot.Store(&hash)
	}
}

// CallerIsEmergencyRoot reports whether the caller has the last token of NoteGeneratedRoot, and this node has not
// served since.
func (rq *Context) CallerIsEmergencyRoot() bool {
	hash, created := rq.Node.emergencyRoot.Load(), rq.Caller.Created
	return hash != nil && *hash == rq.Caller.Hash && rq.Node.LocalInstant().Sub(created) < emergencyRootLife &&
		!rq.Node.Archive.RootMayBeRevoked(created)
}

// ConfirmRoot refuses the root token of a caller at a standby, unless the primary cannot have revoked it.
func (rq *Context) ConfirmRoot() error {
	if rq.Node.IsPrimary() || !rq.Node.Archive.RootMayBeRevoked(rq.Caller.Created) {
		return nil
	}
	if err := rq.CatchUpStandby(); err != nil {
		return apierror.New(http.StatusForbidden, fmt.Sprintf("permission denied: another site may have revoked "+
			"this root token. Get a new one with `grove operator generate-root`, or let this cluster read the "+
			"archive: %v", err))
	}
	if err := rq.Barrier(); err != nil {
		return err
	}
	return rq.Gatekeeper().Readmit(rq.Auth.route)
}

// CatchUpStandby waits until a standby has read the archive to its end. It leaves the request time for its effect.
func (rq *Context) CatchUpStandby() error {
	return cmp.Or(rq.AllowTime(2*fsm.VerifyTimeout), rq.Node.Archive.CatchUpStandby(rq.Ctx))
}

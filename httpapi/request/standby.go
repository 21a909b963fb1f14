package request

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"time"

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
func (rq *Context) CallerIsEmergencyRoot() bool {
	hash := rq.Node.emergencyRoot.Load()
	return hash != nil && *hash == rq.Caller.Hash
}

// ConfirmRoot refuses the root token of a caller at a standby, unless the primary cannot have revoked or locked it.
func (rq *Context) ConfirmRoot() error {
	if rq.Node.IsPrimary() || rq.CallerIsEmergencyRoot() {
		return nil
	} else if own, err := rq.callerIsSiteRoot(); own || err != nil {
		return err
	}
	if err := rq.CatchUpStandby(rq.Caller.Hash); err != nil {
		return apierror.New(http.StatusForbidden, fmt.Sprintf("permission denied: another site may have revoked "+
			"or locked this root token. Get a new one with `grove operator generate-root`, or mend the cause: %v", err))
	}
	if err := rq.Barrier(); err != nil {
		return err
	}
	return rq.Gatekeeper().Readmit(rq.Auth.route)
}

// sharingCheckTimeout bounds the wait of a site's own root token for a store that hangs.
const sharingCheckTimeout = 5 * time.Second

// callerIsSiteRoot reports whether only this standby has the caller's token. A snapshot from before the standby
// began to follow may have filled the primary since. The standby learns that from the archive, so it reads first.
func (rq *Context) callerIsSiteRoot() (bool, error) {
	if rq.Caller.Path == fsm.EmergencyRootPath || !rq.Node.IsSiteRoot(&rq.Caller) {
		return false, nil
	}
	var generated bool
	rq.Node.Store.View(func(m *fsm.Machine) { generated = rq.Caller.Created > m.Maintenance().Archive().RoleSince })
	if generated {
		return true, nil
	}
	if err := rq.AllowTime(2 * fsm.VerifyTimeout); err != nil {
		return false, err
	}
	ctx, cancel := context.WithTimeout(rq.Ctx, sharingCheckTimeout)
	defer cancel()
	_ = rq.Node.Archive.CatchUpStandby(ctx, token.Hash{}) // the token must also work without the store
	if err := rq.Barrier(); err != nil {
		return false, err
	}
	return rq.Node.IsSiteRoot(&rq.Caller), nil
}

// CatchUpStandby is Archive.CatchUpStandby, and leaves the request time for its effect.
func (rq *Context) CatchUpStandby(root token.Hash) error {
	return cmp.Or(rq.AllowTime(2*fsm.VerifyTimeout), rq.Node.Archive.CatchUpStandby(rq.Ctx, root))
}

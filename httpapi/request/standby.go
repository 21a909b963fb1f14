package request

import (
	"net/http"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apierror"
)

// FollowPath is the route that gives a standby the keys of its primary.
const FollowPath = "sys/storage/raft/standby/follow"

// ErrRootMayBeRevoked refuses a root token for which CallerMayBeRevoked holds.
var ErrRootMayBeRevoked = apierror.New(http.StatusForbidden, "permission denied: the present primary may have revoked "+
	"this root token, and this cluster cannot read its writes: run `grove operator standby follow -keys-file=-` with "+
	"its unseal keys and without a location, or get a new token with `grove operator generate-root`")

// CallerMayBeRevoked reports whether the caller's token is from this cluster's time as the primary, while the cluster
// lacks the keys for the writes of its successor.
func (rq *Context) CallerMayBeRevoked() bool {
	var c fsm.ArchiveConfig
	rq.Node.Store.View(func(m *fsm.Machine) { c = m.Maintenance().Archive() })
	return c.LockedOut && rq.Caller.Created <= c.RoleSince
}

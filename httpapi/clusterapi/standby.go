package clusterapi

import (
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/moment"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// follow makes a cluster without an archive a standby, or gives a standby other keys or credentials.
func (a *API) follow(rq *request.Context) (*wire.Response, error) {
	if !rq.CallerIsRoot() {
		return nil, errNeedsRoot
	}
	if c := archiveConfig(rq.Node); c.Enabled() && (c.Role == fsm.RolePrimary || c.Role == fsm.RoleDemoting) {
		return nil, apierror.BadRequest("this cluster writes an archive: " +
			"`grove operator standby demote` makes it a standby without losing a write")
	}
	if rq.Node.IsPrimary() && hasLeases(rq) {
		return nil, apierror.BadRequest("this cluster has leases, and a standby would never revoke them: " +
			"revoke them first, and wait until `sys/grove/revocations` is empty")
	}
	c, access, err := readLocation(rq)
	if err != nil {
		return nil, err
	}
	if c.SealKeys, err = a.Archive.UnlockArchive(rq.Ctx, access); err != nil {
		return nil, err
	}
	if c.Role == fsm.RolePrimary {
		c.Role = fsm.RoleStandby
	}
	return putArchive(rq, c)
}

func hasLeases(rq *request.Context) (found bool) {
	rq.Node.Store.View(func(m *fsm.Machine) { found = !m.Leases().Empty() })
	return found
}

// demote stops a primary from serving. It first makes sure that the archive can take the rest of the log.
func (a *API) demote(rq *request.Context) (*wire.Response, error) {
	if !rq.CallerIsRoot() {
		return nil, errDemoteNeedsRoot
	}
	c := archiveConfig(rq.Node)
	if c.Role != fsm.RolePrimary {
		return nil, apierror.BadRequest("this cluster is not the primary: its role is %v", c.Role)
	}
	if err := a.Archive.VerifyArchive(rq.Ctx); err != nil {
		return nil, err
	}
	c.Role = fsm.RoleDemoting
	return putArchive(rq, c)
}

func (a *API) promote(rq *request.Context) (*wire.Response, error) {
	if err := moment.AllowReplay(rq); err != nil {
		return nil, err
	}
	ask := fsm.PromotionRequest{Force: rq.Fields.Boolean("force"), LockOut: rq.Fields.Boolean("lock_out")}
	p, err := a.Archive.PromoteStandby(rq.Ctx, ask)
	if err != nil {
		return nil, err
	}
	// Mark the request as charged: the caller's token may not exist in the promoted state.
	rq.Outcome.Decided, rq.Outcome.Index = true, p.Restore.Applied
	rq.Outcome.Warnings = append(rq.Outcome.Warnings, p.Warnings...)
	if p.Resumed {
		rq.Warn("this cluster keeps its own state, which is newer than all that it could read in the archive. " +
			"If another cluster has served since, its writes are lost: repeat its revocations from its audit trail")
	} else if !p.Complete {
		rq.Warn("writes that the old primary has acknowledged after %s are lost, also revocations and changes of its "+
			"keys: repeat them from its audit trail. If it still runs and cannot reach the archive, it goes on serving "+
			"until its stop_after, if it has one", formatInstant(p.Last.At))
	}
	warnOfKeys(rq, &p.Restore, "CANNOT BE READ")
	return &wire.Response{MountType: "system", Data: wire.Promotion{
		Replaced: p.Primary, Last: describeMoment(p.Last), Complete: p.Complete,
		MissingSeconds: p.Missing.Round(time.Millisecond).Seconds(), VerifiedIndex: p.Verified,
		Tokens: p.Restore.Tokens, Index: p.Restore.Applied,
	}}, nil
}

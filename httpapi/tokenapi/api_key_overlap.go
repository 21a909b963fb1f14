package tokenapi

import (
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// revokePrevious ends an overlap for a caller that does not have the previous key. It refuses after
// a rotation by the token itself, where revoking that key would end the whole token.
func revokePrevious(rq *request.Context) (*wire.Response, error) {
	if !rq.State.BarrierPassed {
		return nil, apierror.ErrStale // an older state may have another previous key
	}
	rec, err := rq.Tokens().FindAccessor()
	if err != nil {
		rq.Undo().NoteMiss(&fsm.RecordMiss{Target: fsm.MissedPreviousKey, Accessor: rq.Fields.Text("accessor")})
		return nil, err
	}
	last := rq.State.Rotations.Of(rec.Hash)
	switch {
	case !last.Overlaps(rq.State.Now):
		return nil, apierror.BadRequest("this token has no previous key that still works")
	case last.BySelf:
		return nil, apierror.BadRequest("this key has rotated itself, so a thief may hold the new one: " +
			"let its holder end the overlap, or rotate it with the overlap 0, which ends both keys")
	}
	return nil, rq.Commit(&fsm.RevokeKey{Caller: rq.CommandCaller(), Key: last.Previous})
}

package jwt

import (
	"context"
	"errors"

	"github.com/tokengrove/grove/engine"
)

// requestKey finds the request of a login in a context.
type requestKey struct{}

// withTurns makes inTurn wait for the turns of rq. A key set cannot run in one turn as a whole, because it
// may wait for a server.
func withTurns(ctx context.Context, rq *engine.Request) context.Context {
	return context.WithValue(ctx, requestKey{}, rq)
}

// inTurn runs a check of signatures; see engine.Request.AwaitTeamCPU.
func inTurn(ctx context.Context, check func()) error {
	if err := ctx.Err(); err != nil {
		return engine.Unreachable("the signature was not checked in time")
	}
	if rq, ok := ctx.Value(requestKey{}).(*engine.Request); ok {
		leave, err := rq.AwaitTeamCPU(ctx)
		if err != nil {
			// Callers take an error without a code for an invalid token.
			return errors.Join(err, engine.Unreachable("the signature was not checked"))
		}
		defer leave()
	}
	check()
	return nil
}

package mounts

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/enginecall"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
	"github.com/tokengrove/grove/internal/phase"
)

// maxLoginAttempts allows about ten seconds of retries with backoff. Logins need more attempts than
// other requests because many may write the same entry, such as the remaining uses of a secret ID.
// Only one of them succeeds per log entry.
const maxLoginAttempts = 100

// Login calls attempt until the result of a login is final. As with any write, a local refusal
// counts only after a read barrier. The credentials are not checked again if the data that the auth
// method read is unchanged after the barrier.
func Login(rq *request.Context, attempt func() (*wire.Response, error)) (*wire.Response, error) {
	// Ignore any token that the client sent with the login.
	rq.Input.Token, rq.Caller, rq.Idempotency = "", token.Record{}, nil
	rq.Auth.Decision.Allowed = true
	for n := range maxLoginAttempts {
		rs, err := attempt()
		unconfirmed := rq.NeedsBarrier(err)
		if !errors.Is(err, apierror.ErrStale) && !unconfirmed {
			return rs, countFailure(rq, err)
		}
		if !unconfirmed {
			waitBackoff(rq.Ctx, n)
		}
		if e := rq.Barrier(); e != nil {
			return nil, e
		}
		if unconfirmed && readsStillValid(rq) {
			if d := new(engine.Denied); errors.As(err, &d) && d.Alias != "" && enginecall.LockedOut(rq, d.Alias) {
				// A locked-out client must not learn whether its guess was wrong.
				return nil, apierror.ErrPermissionDenied
			}
			return nil, countFailure(rq, err)
		}
		rq.Warnings = nil
	}
	return nil, apierror.New(http.StatusServiceUnavailable,
		"the login conflicted with too many concurrent changes: try again")
}

// waitBackoff waits with exponential backoff and jitter, which spreads out conflicting logins.
func waitBackoff(ctx context.Context, attempts int) {
	phase.Sleep(ctx, phase.Queue, rand.N(time.Millisecond<<min(attempts, 8)))
}

// countFailure records a failed login before the client learns of it, so that every guess is
// counted. If the user was locked out in the meantime, it returns that error instead.
func countFailure(rq *request.Context, err error) error {
	var d *engine.Denied
	if !errors.As(err, &d) {
		return err
	}
	if d.Alias != "" && !d.Uncounted {
		mt := &rq.Mount.Entry
		if _, e := proposeLogin(rq, &fsm.RecordLoginFailure{Mount: mt.Path, UUID: mt.UUID, Alias: d.Alias}); e != nil {
			return e
		}
	}
	return err
}

// proposeLogin proposes a login or a login failure. It reports a lockout as a plain denial.
func proposeLogin(rq *request.Context, c fsm.Command) (fsm.Result, error) {
	r, err := rq.Propose(c)
	if e, ok := errors.AsType[*fsm.Error](err); ok && e.Code == fsm.Forbidden {
		err = apierror.ErrPermissionDenied
	}
	return r, err
}

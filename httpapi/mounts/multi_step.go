package mounts

import (
	"cmp"
	"context"
	"errors"
	"net/http"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/enginecall"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// runNextHandler commits a handler's writes, then runs its follow-up handler in a new transaction.
// The last transaction is the request's command: it is charged, and stored under the idempotency
// key.
func runNextHandler(rq *request.Context, ctx context.Context, then engine.Handler) (*wire.Response, error) {
	r, err := rq.ProposeFirstStep(&fsm.Prepare{Step: *enginecall.Transaction(rq)})
	if err != nil {
		return nil, err
	}
	if err := reloadMount(rq, r.Index); err != nil {
		return nil, err
	}
	rs, err := then(ctx, enginecall.Request(rq))
	switch {
	case err != nil:
		return nil, enginecall.FinalError(rq, err)
	case rs != nil && rs.Then != nil:
		return recordExternalResult(rq, ctx, rs.Then)
	}
	_, out, err := commitNextHandler(rq, rs)
	if errors.Is(err, apierror.ErrStale) && rq.Idempotency == nil {
		return nil, errResultNotStored
	}
	return out, err
}

// errResultNotStored reports that an external change was made but its result could not be stored.
var errResultNotStored = apierror.New(http.StatusServiceUnavailable,
	"the engine's data was changed concurrently: check its state and try again")

// reloadMount takes a new snapshot of the mount's storage, at index or later.
func reloadMount(rq *request.Context, index uint64) error {
	if err := rq.Node.WaitIndex(rq.Ctx, index); err != nil {
		return apierror.AsUnavailable(err)
	}
	s := rq.Mount
	rq.Scope().View(func(v fsm.ScopeView) { s.Storage, s.Epoch = v.MountTable().Storage(s.Entry.UUID), v.Epoch() })
	s.Request = nil
	return nil
}

// commitNextHandler commits the writes of a request's last handler and returns the response.
func commitNextHandler(rq *request.Context, rs *engine.Response) (fsm.Result, *wire.Response, error) {
	if rs == nil {
		rs = &engine.Response{}
	}
	out, err := engineResponse(rq, rs)
	if err == nil {
		out, err = rq.Responder().Prerender(out)
	}
	if err != nil {
		return fsm.Result{}, nil, enginecall.FinalError(rq, err)
	}
	r, err := rq.Propose(enginecall.Transaction(rq))
	if err != nil {
		return r, nil, err
	}
	addWarnings(rq, rs)
	return r, out, nil
}

// maxRecordAttempts limits the attempts to store an external result under concurrent writes.
const maxRecordAttempts = 16

// recordExternalResult runs a handler that stores the result of an external call, and repeats it
// while its transaction conflicts with other writes.
func recordExternalResult(
	rq *request.Context, ctx context.Context, then engine.Handler,
) (out *wire.Response, err error) {
	var r fsm.Result
	for range maxRecordAttempts {
		if err := reloadMount(rq, r.Index); err != nil {
			return nil, err
		}
		rs, err := then(ctx, enginecall.Request(rq))
		if err != nil {
			return nil, enginecall.FinalError(rq, err)
		}
		if rs != nil && rs.Refusal != nil {
			r, err = rq.ProposeFirstStep(&fsm.Prepare{Step: *enginecall.Transaction(rq)})
			if errors.Is(err, apierror.ErrStale) {
				continue
			}
			// A failed proposal takes precedence: the refusal implies that the writes are stored.
			return nil, enginecall.FinalError(rq, cmp.Or(apierror.AsUnavailable(err), rs.Refusal))
		}
		if r, out, err = commitNextHandler(rq, rs); !errors.Is(err, apierror.ErrStale) || rq.Idempotency != nil {
			return out, err
		}
	}
	return nil, errResultNotStored
}

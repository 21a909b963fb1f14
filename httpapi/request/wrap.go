package request

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/tokencrypto"
	"github.com/tokengrove/grove/httpapi/wire"
)

// wrappedResponse is an encrypted response that is not stored yet. The request's next command
// stores it, so an effect never happens without a retrievable response.
type wrappedResponse struct {
	command fsm.Wrap
	info    *wire.WrapInfo // CreationTime is set after apply
}

// Reasons why a response cannot be wrapped.
var (
	ErrWrapStream     = apierror.BadRequest("the response is a file or a page, which cannot be wrapped: send no X-Vault-Wrap-TTL")
	errWrapWithKey    = apierror.BadRequest("the response depends on the result of the write: it can be wrapped or replayed with an Idempotency-Key, but not both")
	errCubbyholesFull = apierror.New(http.StatusServiceUnavailable, fmt.Sprintf("wrapped responses and cubbyholes have reached their total limit of %d MiB: nothing was done; try again later", fsm.MaxCubbyholes>>20))
)

// wrappedAccessor returns the accessor of the token or secret ID in rs, which allows revoking it
// without unwrapping.
func wrappedAccessor(rs *wire.Response) string {
	if rs.Auth != nil {
		return string(rs.Auth.Accessor)
	}
	data, _ := rs.Data.(map[string]any)
	accessor, _ := data["secret_id_accessor"].(string)
	if rs.MountType != "approle" {
		return ""
	}
	return accessor
}

// wrapResponse renders and wraps rs, and returns the response to send in its place.
func (rq *Context) wrapResponse(rs *wire.Response) (*wire.Response, error) {
	if rs.Stream != nil || rs.Raw != nil {
		return nil, ErrWrapStream
	}
	plain := *rs
	plain.RepeatAtTopLevel = false
	var c responseRecorder
	rq.WriteResponse(&c, &plain)
	return rq.WrapBody(c.body.Bytes(), &wire.WrapInfo{CreationPath: rq.Input.Path, WrappedAccessor: wrappedAccessor(rs)}, rq.Input.WrapTTL)
}

// WrapBody encrypts body for a new wrapping token, which the next command stores. It fills in the
// token, accessor and TTL of info.
func (rq *Context) WrapBody(body []byte, info *wire.WrapInfo, ttl time.Duration) (*wire.Response, error) {
	m := tokencrypto.Random{Source: rq.Node.Rand}
	info.Token, info.Accessor, info.TTL = m.TokenID(), m.Accessor(), wire.Seconds(ttl)
	if m.Err != nil {
		return nil, m.Err
	}
	plain, err := json.Marshal(map[string]string{fsm.WrappedResponseKey: string(bytes.TrimSpace(body))})
	if err != nil {
		return nil, fmt.Errorf("wrapping a response: %w", err)
	}
	b, err := rq.CubbyholeBox(info.Token)
	if err != nil {
		return nil, err
	}
	sealed, err := b.Seal(plain, fsm.WrappedResponseKey)
	if err != nil {
		return nil, err
	}
	if most := fsm.MaxCubbyholeBytes - len(fsm.WrappedResponseKey); len(sealed) > most {
		return nil, apierror.BadRequest("the wrapped response has %d bytes, at most %d are allowed: send no X-Vault-Wrap-TTL", len(sealed), most)
	}
	rq.Outcome.pendingWrap = &wrappedResponse{
		info:    info,
		command: fsm.Wrap{Hash: rq.Hash(info.Token), Accessor: info.Accessor, Path: info.CreationPath, TTL: ttl, Content: sealed},
	}
	rq.Node.Store.View(func(m *fsm.Machine) {
		if m.ClusterVersion() >= 1 { // earlier builds do not know the field
			rq.Outcome.pendingWrap.command.Creator = rq.Caller.Hash
		}
	})
	if rq.Idempotency != nil {
		rq.Idempotency.Memo.Wrap = info
	}
	return &wire.Response{Wrap: info}, nil
}

// withPendingWrap attaches the pending wrapped response, if any, to c and returns both.
func (rq *Context) withPendingWrap(c fsm.Command) (fsm.Command, *wrappedResponse, error) {
	p := rq.Outcome.pendingWrap
	if rq.Outcome.pendingWrap = nil; p == nil {
		return c, nil, nil
	}
	return &p.command, p, p.command.Around(c)
}

// CheckWrapCapacity refuses wrapping if cubbyhole storage, the memory budget or a lease count quota is
// full. A write that stores its wrapped response atomically can skip this call, because apply checks
// before the effect.
func (rq *Context) CheckWrapCapacity() error {
	return cmp.Or(rq.checkWrapStorage(), rq.CheckLeaseQuotas())
}

func (rq *Context) checkWrapStorage() error {
	if rq.Input.WrapTTL == 0 {
		return nil
	}
	full := false
	rq.Node.Store.View(func(m *fsm.Machine) { full = m.CubbyholeStore().Full() })
	if full {
		return errCubbyholesFull
	}
	return rq.requireRoom()
}

// WrapIfRequested completes the wrapping of a handler's result. The response to a read, or one that
// depends on a command's result, is stored by a separate command. No secret is lost if that command
// fails.
func (rq *Context) WrapIfRequested(rs *wire.Response, err error) (*wire.Response, error) {
	if err != nil {
		rq.Outcome.pendingWrap = nil
		return nil, err
	}
	if rq.Outcome.pendingWrap == nil {
		if rq.Input.WrapTTL == 0 || !rs.HasContent() {
			return rs, nil
		}
		if rs, err = rq.wrapResponse(rs); err != nil {
			return nil, rq.wrapFailure(err)
		}
	}
	p := rq.Outcome.pendingWrap
	rq.Outcome.pendingWrap = nil
	if !rq.Outcome.Decided { // the request pays afterwards, and an empty budget must store nothing
		if err := rq.CheckTokenBudget(1); err != nil {
			return nil, err
		}
	}
	r, err := rq.proposeAsIs(&p.command)
	if err == nil {
		err = r.Err()
	}
	if err != nil {
		return nil, rq.wrapFailure(err)
	}
	rq.Outcome.Index, p.info.CreationTime = r.Index, r.At.Time()
	return rs, nil
}

// wrapFailure returns the error for failed wrapping. If the request has taken effect, the error
// says so and prevents a retry.
func (rq *Context) wrapFailure(err error) error {
	if !rq.Outcome.Decided {
		return err
	}
	return apierror.New(http.StatusInternalServerError, "the request succeeded, but its response could not be wrapped: "+apierror.From(err).Error())
}

// CheckWrapAfterEffect must precede a write whose response depends on the command's result. It
// refuses wrapping if storage is full, or together with an Idempotency-Key: a retry could not tell
// whether the response was already wrapped.
func (rq *Context) CheckWrapAfterEffect() error {
	return cmp.Or(rq.CheckWrapAfterRevocation(), rq.CheckLeaseQuotas())
}

// CheckWrapAfterRevocation is CheckWrapAfterEffect without quotas, which never block a revocation.
func (rq *Context) CheckWrapAfterRevocation() error {
	if rq.Input.WrapTTL > 0 && rq.Idempotency != nil {
		return errWrapWithKey
	}
	return rq.checkWrapStorage()
}

// CubbyholeBox returns the cipher for the cubbyhole of a token.
func (rq *Context) CubbyholeBox(id token.ID) (*tokencrypto.Box, error) {
	return tokencrypto.NewBox(id, rq.State.Identity.Salt, "cubbyhole", rq.Node.Rand)
}

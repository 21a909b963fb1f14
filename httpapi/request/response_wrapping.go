package request

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/tokencrypto"
	"github.com/tokengrove/grove/httpapi/wire"
)

// Wrapper replaces the response of a request by a wrapping token, and has that token stored.
type Wrapper struct {
	rq *Context
	*wrapState
}

// Wrapper returns the Wrapper of the request.
func (rq *Context) Wrapper() Wrapper { return Wrapper{rq, &rq.wrapping} }

// wrapState is the part of Context that belongs to the Wrapper.
type wrapState struct {
	pending  *wrappedResponse // waits to be stored by the next command
	withheld bool             // see decideWithholding
	paid     bool             // see pay
}

// wrappedResponse is an encrypted response that is not stored yet. The request's next command
// stores it, so an effect never happens without a retrievable response.
type wrappedResponse struct {
	command fsm.Wrap
	info    *wire.WrapInfo // CreationTime is set after apply
}

// Reasons why a response cannot be wrapped.
var (
	ErrWrapStream = apierror.BadRequest("the response is a file or a page, which cannot be wrapped: " +
		"send no X-Vault-Wrap-TTL")
	errWrapWithKey = apierror.BadRequest("the response depends on the result of the write: " +
		"it can be wrapped or replayed with an Idempotency-Key, but not both")
	errCubbyholesFull = apierror.New(http.StatusServiceUnavailable,
		fmt.Sprintf("wrapped responses and cubbyholes have reached their total limit of %d MiB: "+
			"nothing was done; try again later", fsm.MaxCubbyholes>>20))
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
func (w Wrapper) wrapResponse(rs *wire.Response) (*wire.Response, error) {
	rq := w.rq
	if rs.Stream != nil || rs.Raw != nil {
		return nil, ErrWrapStream
	}
	plain := *rs
	plain.RepeatAtTopLevel = false
	var rendered responseRecorder
	rq.Responder().Write(&rendered, &plain)
	info := &wire.WrapInfo{CreationPath: rq.Input.Path, WrappedAccessor: wrappedAccessor(rs)}
	wrapped, err := w.WrapBody(rendered.body.Bytes(), info, rq.Input.WrapTTL)
	isLogin := rq.Caller.Hash.IsZero() && rs.Auth != nil
	if err == nil && isLogin {
		w.countFor(rs.Auth.EntityID)
	}
	return wrapped, err
}

// WrapBody encrypts body for a new wrapping token, which the next command stores. It fills in the
// token, accessor and TTL of info.
func (w Wrapper) WrapBody(body []byte, info *wire.WrapInfo, ttl time.Duration) (*wire.Response, error) {
	rq := w.rq
	// A wrapping token must not extend its life by wrapping its response again.
	if caller := &rq.Caller; caller.Deadline != 0 && caller.HasPolicy(policy.Wrapping) {
		ttl = min(ttl, caller.Deadline.Sub(rq.State.Now))
	}
	random := tokencrypto.Random{Source: rq.Node.Rand}
	info.Token = random.TokenID()
	info.Accessor = random.Accessor()
	info.TTL = wire.Seconds(ttl)
	if random.Err != nil {
		return nil, random.Err
	}
	plain, err := json.Marshal(map[string]string{fsm.WrappedResponseKey: string(bytes.TrimSpace(body))})
	if err != nil {
		return nil, fmt.Errorf("wrapping a response: %w", err)
	}
	box, err := rq.Tokens().CubbyholeBox(info.Token)
	if err != nil {
		return nil, err
	}
	sealed, err := box.Seal(plain, fsm.WrappedResponseKey)
	if err != nil {
		return nil, err
	}
	if most := fsm.MaxCubbyholeBytes - len(fsm.WrappedResponseKey); len(sealed) > most {
		return nil, apierror.BadRequest("the wrapped response has %d bytes, at most %d are allowed: "+
			"send no X-Vault-Wrap-TTL", len(sealed), most)
	}
	w.pending = &wrappedResponse{
		info: info,
		command: fsm.Wrap{
			Hash: rq.KeyResolver().TokenHash(info.Token), Accessor: info.Accessor, Path: info.CreationPath,
			TTL: ttl, Content: sealed, CountsFor: w.countsFor(),
		},
	}
	rq.Scope().View(func(v fsm.ScopeView) {
		if v.ClusterVersion() >= wrapCreatorVersion {
			w.pending.command.Creator = rq.Caller.Hash
		}
	})
	if rq.Idempotency != nil {
		rq.Idempotency.Memo.Wrap = info
	}
	return &wire.Response{Wrap: info}, nil
}

// attachTo attaches the pending wrapped response, if any, to c and returns both.
func (w Wrapper) attachTo(c fsm.Command) (fsm.Command, *wrappedResponse, error) {
	p := w.pending
	w.pending = nil
	if p == nil {
		return c, nil, nil
	}
	return &p.command, p, p.command.Around(c)
}

// CheckCapacity refuses wrapping if cubbyhole storage, the memory budget or a lease count quota is
// full. A write that stores its wrapped response atomically can skip this call, because apply checks
// before the effect.
func (w Wrapper) CheckCapacity() error {
	return cmp.Or(w.checkStorage(), w.rq.Meter().CheckLeaseQuotas(), w.checkNamespaceRoom())
}

func (w Wrapper) checkStorage() error {
	rq := w.rq
	if rq.Input.WrapTTL == 0 {
		return nil
	}
	full := false
	rq.Scope().View(func(v fsm.ScopeView) { full = v.CubbyholeStore().Full() })
	if full {
		return errCubbyholesFull
	}
	return w.requireRoom()
}

// WrapIfRequested completes the wrapping of a handler's result. The response to a read, or one that
// depends on a command's result, is stored by a separate command. No secret is lost if that command
// fails.
func (w Wrapper) WrapIfRequested(rs *wire.Response, err error) (*wire.Response, error) {
	rq := w.rq
	if err != nil {
		w.pending = nil
		return nil, err
	}
	if w.pending == nil {
		if rq.Input.WrapTTL == 0 || !rs.HasContent() {
			return rs, nil
		}
		if !w.WrapsResponse() {
			return withheldResponse(), nil
		}
		if rs, err = w.wrapResponse(rs); err != nil {
			return nil, w.failure(err)
		}
	}
	p := w.pending
	w.pending = nil
	// Wrapping is never free. If the request has no command of its own, it is charged afterwards.
	rq.Outcome.Free = false
	store := proposal{rq: rq, command: &p.command}
	r, err := store.replicate()
	if err == nil {
		err = cmp.Or(rq.Meter().namespaceLimitError(&r), r.Err())
	}
	if r.Code != 0 && rq.Outcome.Decided && rq.EndsCredentials(rq.Auth.route) {
		// The request has ended credentials, and only the wrapping token was refused, as by a full
		// quota. The client must learn of the success.
		return withheldResponse(), nil
	}
	if err != nil {
		return nil, w.failure(err)
	}
	rq.Outcome.Index = r.Index
	p.info.CreationTime = rq.Clock().Time(r.At)
	return rs, nil
}

// failure returns the error for failed wrapping. If the request has taken effect, the error
// says so and prevents a retry.
func (w Wrapper) failure(err error) error {
	if !w.rq.Outcome.Decided {
		return err
	}
	return apierror.New(http.StatusInternalServerError,
		"the request succeeded, but its response could not be wrapped: "+apierror.From(err).Error())
}

// CheckAfterEffect must precede a write whose response depends on the command's result. It
// refuses wrapping if storage is full, or together with an Idempotency-Key: a retry could not tell
// whether the response was already wrapped.
func (w Wrapper) CheckAfterEffect() error {
	return cmp.Or(w.CheckAfterRevocation(), w.rq.Meter().CheckLeaseQuotas(), w.checkNamespaceRoom())
}

// CheckAfterRevocation is CheckAfterEffect without quotas, which never block a revocation.
func (w Wrapper) CheckAfterRevocation() error {
	if w.rq.Input.WrapTTL > 0 && w.rq.Idempotency != nil {
		return errWrapWithKey
	}
	return w.checkStorage()
}

// wrapCreatorVersion is the cluster version from which the command of a wrapped response names its creator.
const wrapCreatorVersion = 1

// requireRoom returns an error if the memory budget is full and does not get room soon. The request is
// thus refused before it takes effect, and not when it stores its wrapped response.
func (w Wrapper) requireRoom() error {
	rq := w.rq
	if rq.Node.Memory().Level() != fsm.MemoryFull {
		return nil
	}
	if err := rq.Barrier(); err != nil {
		return err
	}
	if rq.Node.waitForRoom(rq.Ctx, 0) {
		return nil
	}
	rq.Node.memoryRefusals.Add(1)
	return fsm.Errorf(fsm.Unavailable, "%s", rq.Node.Memory().Refusal())
}

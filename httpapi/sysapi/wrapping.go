package sysapi

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/idempotency"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var (
	errNotWrapping = apierror.New(http.StatusBadRequest, fsm.NotWrapping)
	errWrapNeeded  = apierror.New(http.StatusBadRequest, "endpoint requires response wrapping to be used")
)

// invalidWrappingToken refuses a request that names no wrapping token.
func invalidWrappingToken(text string) error {
	return apierror.New(http.StatusForbidden, "error validating wrapping token: "+text)
}

// unwrappedResponse is a wrapping token with its decrypted response.
type unwrappedResponse struct {
	rec  token.Record
	body string
}

// wrappingID returns the wrapping token from the body, or else the caller's token.
func wrappingID(rq *request.Context) (token.ID, error) {
	v := rq.Input.Data["token"]
	text, ok := v.(string)
	switch {
	case v == nil && rq.Input.Token == "":
		return "", invalidWrappingToken("token is empty")
	case v == nil:
		return rq.Input.Token, nil
	case !ok:
		return "", invalidWrappingToken("could not decode token in request body")
	case text == "":
		return "", invalidWrappingToken("empty token in request body")
	}
	return token.ID(text), nil
}

// findWrapped finds the wrapping token on the local replica, and admits it.
func findWrapped(rq *request.Context) (id token.ID, rec token.Record, sealed []byte, err error) {
	if id, err = wrappingID(rq); err != nil {
		return id, rec, nil, err
	}
	found := false
	t := new(request.InspectedToken)
	rq.Scope().View(func(v fsm.ScopeView) {
		rq.ReadClock(v)
		v = fsm.AcrossNamespaces(v)
		rec, sealed, found = v.CubbyholeStore().Wrapped(rq.KeyResolver().TokenHash(id), rq.State.Now)
		t.Record, t.Status = rec, v.Tokens().Status(rec.Hash, rq.State.Now)
	})
	if !found || rq.HasToken() && rec.Namespace() != rq.Namespace.ID {
		return id, rec, nil, errNotWrapping
	}
	t.InDoubt = rq.Tokens().CheckDoubt(&rec) != nil
	_, err = rq.Gatekeeper().Admit(t.Admission(rq, request.WrappingGate, request.PolicyGate))
	return id, rec, sealed, err
}

// MissingTokenError returns the error for a request without a token. On routes that take a wrapping
// token, an error about that token comes first.
func MissingTokenError(rq *request.Context, rt *request.Route) error {
	if rt.Enters(request.ByWrappingToken) {
		if _, err := wrappingID(rq); err != nil {
			return err
		}
		if err := rq.Barrier(); err != nil {
			return err
		}
	}
	return WrappingTokenError(rq, rt, apierror.ErrMissingToken)
}

// WrappingTokenError replaces the authorization error err if the route takes a wrapping token and
// that token is invalid. Vault reports it first too, since it may also be the caller.
func WrappingTokenError(rq *request.Context, rt *request.Route, err error) error {
	if !rt.Enters(request.ByWrappingToken) || rq.Auth.RefusedBy > request.PolicyGate {
		return err
	}
	if _, _, _, e := findWrapped(rq); e != nil {
		return e
	}
	return err
}

// openWrapped looks up the wrapping token and decrypts its response, which is immutable.
func openWrapped(rq *request.Context) (*unwrappedResponse, error) {
	id, rec, sealed, err := findWrapped(rq)
	if err != nil {
		return nil, err
	}
	b, err := rq.Tokens().CubbyholeBox(id)
	if err != nil {
		return nil, err
	}
	plain, err := b.Open(sealed, fsm.WrappedResponseKey)
	if err != nil {
		return nil, fmt.Errorf("reading a wrapped response: %w", err)
	}
	var kept map[string]string
	if err := json.Unmarshal(plain, &kept); err != nil {
		return nil, fmt.Errorf("reading a wrapped response: %w", err)
	}
	return &unwrappedResponse{rec, kept[fsm.WrappedResponseKey]}, nil
}

// consumeWrappingToken revokes the wrapping token. Concurrent requests may all have decrypted the
// response, but only the one that succeeds here may return it.
func consumeWrappingToken(rq *request.Context, w *unwrappedResponse) error {
	_, err := rq.Propose(&fsm.Unwrap{Caller: rq.CommandCaller(), Token: w.rec.Hash})
	if e, ok := errors.AsType[*fsm.Error](err); ok && e.Code == fsm.Forbidden && w.rec.Hash == rq.Caller.Hash {
		return errNotWrapping // a concurrent request has unwrapped it
	}
	return err
}

// wrapData wraps the request body.
func wrapData(rq *request.Context) (*wire.Response, error) {
	if rq.Input.WrapTTL <= 0 {
		return nil, errWrapNeeded
	}
	data := map[string]any{}
	if rq.Input.Data != nil {
		data = rq.Input.Data
	}
	rq.IgnoredFields, rq.OverriddenFields = nil, nil // all fields are data
	return rq.CommitAndRespond(&fsm.UseToken{Caller: rq.CommandCaller()}, wire.System(data))
}

// unwrap returns a wrapped response exactly once.
func unwrap(rq *request.Context, w *unwrappedResponse) (*wire.Response, error) {
	if rq.Idempotency != nil && len(w.body) > idempotency.MaxBody {
		return nil, apierror.BadRequest("the response has %d bytes, at most %d can be stored for an "+
			"Idempotency-Key: send no key", len(w.body), idempotency.MaxBody)
	}
	// Data is only for the audit record.
	rs, err := rq.Responder().Prerender(&wire.Response{RenderedBody: []byte(w.body + "\n"), Data: map[string]any{
		"http_content_type": "application/json", "http_raw_body": w.body, "http_status_code": http.StatusOK,
	}})
	if err != nil {
		return nil, err
	}
	if err := consumeWrappingToken(rq, w); err != nil {
		return nil, err
	}
	return rs, nil
}

// rewrap moves a response to a new wrapping token with at most the original TTL.
func rewrap(rq *request.Context, w *unwrappedResponse) (*wire.Response, error) {
	rs, err := rq.Wrapper().WrapBody([]byte(w.body), &wire.WrapInfo{CreationPath: namespace.NameOf(w.rec.Path)},
		request.MinNonZero(w.rec.TTL, rq.Input.WrapTTL, rq.Node.MaxTTL))
	if err != nil {
		return nil, err
	}
	rq.Wrapper().CountAs(&w.rec)
	if err := consumeWrappingToken(rq, w); err != nil {
		return nil, err
	}
	return rs, nil
}

// lookupWrapping describes a wrapping token. It needs no other token and consumes no use.
func lookupWrapping(rq *request.Context) (*wire.Response, error) {
	if err := rq.Barrier(); err != nil {
		return nil, err
	}
	_, rec, _, err := findWrapped(rq)
	if err != nil {
		return nil, err
	}
	return &wire.Response{Data: map[string]any{
		"creation_path": namespace.NameOf(rec.Path), "creation_time": rq.Clock().Time(rec.Created),
		"creation_ttl": wire.Seconds(rec.TTL),
	}}, nil
}

package tokenapi

import (
	"encoding/json"
	"fmt"
	"math"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// cubbyholeEntries returns the caller's encrypted entries.
func cubbyholeEntries(rq *request.Context) (storage.Store, error) {
	var s storage.Store
	if rq.Caller.Type == token.Batch {
		return s, errBatchCubbyhole
	}
	if rq.KeyResolver().CallerUsesPrevious() {
		return s, errPreviousKeyStores
	}
	var alive bool
	rq.Scope().View(func(v fsm.ScopeView) { s, alive = rq.CallerView(v).CubbyholeStore().Get(rq.Caller.Hash, rq.State.Now) })
	if !alive {
		return s, apierror.ErrInvalidToken
	}
	return s, nil
}

// cubbyholeKey returns the entry name from the path. It also clears the field warnings, because
// every field of the body is data here.
func cubbyholeKey(rq *request.Context) string {
	rq.IgnoredFields, rq.OverriddenFields = nil, nil
	return strings.TrimPrefix(rq.Path, request.CubbyholeMount)
}

// cubbyholeEntryExists distinguishes create from update.
func cubbyholeEntryExists(rq *request.Context, v fsm.ScopeView) bool {
	s, _ := rq.CallerView(v).CubbyholeStore().Get(rq.Caller.Hash, rq.State.Now)
	return s.Find(strings.TrimPrefix(rq.Path, request.CubbyholeMount)).Version != 0
}

func writeCubbyhole(rq *request.Context) (*wire.Response, error) {
	name := cubbyholeKey(rq)
	switch {
	case rq.Caller.Type == token.Batch:
		return nil, errBatchCubbyhole
	case rq.KeyResolver().CallerUsesPrevious():
		return nil, errPreviousKeyStores
	case len(rq.Input.Data) == 0:
		return nil, apierror.BadRequest("missing data fields")
	}
	plain, err := json.Marshal(rq.Input.Data)
	if err != nil {
		return nil, fmt.Errorf("encoding an entry: %w", err)
	}
	b, err := rq.Tokens().CubbyholeBox(rq.Input.Token)
	if err != nil {
		return nil, err
	}
	sealed, err := b.Seal(plain, name)
	if err != nil {
		return nil, err
	}
	return nil, rq.Commit(&fsm.WriteCubbyhole{
		Caller: rq.CommandCaller(), Path: name, Value: sealed, Replaces: rq.Auth.TargetExists,
	})
}

func readCubbyhole(rq *request.Context) (*wire.Response, error) {
	name := cubbyholeKey(rq)
	s, err := cubbyholeEntries(rq)
	if err != nil {
		return nil, err
	}
	e := s.Find(name)
	if e.Version == 0 {
		return nil, apierror.ErrNotFound
	}
	if err := rq.Memory().Reserve(int64(len(e.Value))); err != nil {
		return nil, err
	}
	b, err := rq.Tokens().CubbyholeBox(rq.Input.Token)
	if err != nil {
		return nil, err
	}
	plain, err := b.Open(e.Value, name)
	if err != nil {
		return nil, fmt.Errorf("decoding a cubbyhole entry: %w", err)
	}
	if err := rq.Memory().Reserve(limit.DecodedSize(plain)); err != nil {
		return nil, err
	}
	data, err := field.ReadJSON(plain)
	if err != nil {
		return nil, fmt.Errorf("decoding a cubbyhole entry: %w", err)
	}
	if name == fsm.WrappedResponseKey && rq.Caller.HasPolicy(policy.Wrapping) {
		rq.Warn("Reading from 'cubbyhole/response' is deprecated. Please use sys/wrapping/unwrap to unwrap " +
			"responses, as it provides additional security checks and other benefits.")
	}
	return &wire.Response{Data: data, MountType: "cubbyhole"}, nil
}

func listCubbyhole(rq *request.Context) (*wire.Response, error) {
	s, err := cubbyholeEntries(rq)
	if err != nil {
		return nil, err
	}
	return wire.List(s.List(cubbyholeKey(rq), "", math.MaxInt), "cubbyhole")
}

func deleteCubbyhole(rq *request.Context) (*wire.Response, error) {
	name := cubbyholeKey(rq)
	switch {
	case rq.Caller.Type == token.Batch:
		return nil, errBatchCubbyhole
	case rq.KeyResolver().CallerUsesPrevious():
		return nil, errPreviousKeyStores
	case name == "":
		return nil, apierror.BadRequest("missing path")
	}
	return nil, rq.Commit(&fsm.DeleteCubbyhole{Caller: rq.CommandCaller(), Path: name})
}

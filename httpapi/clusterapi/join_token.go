package clusterapi

import (
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// joinTTL is how long a join token lives unless the request says otherwise.
const joinTTL = time.Hour

var joinTokenFields = engine.Fields{"ttl": engine.Seconds}

// makeJoinToken creates a token that admits one node to the cluster. The token is returned once;
// only the hash of a key derived from it is stored.
func (a *API) makeJoinToken(rq *request.Context) (*wire.Response, error) {
	if err := rq.Wrapper().CheckAfterEffect(); err != nil {
		return nil, err
	}
	ttl := joinTTL
	engine.Set(rq.Fields, "ttl", &ttl)
	text, hash, err := a.Trust.MintJoinToken()
	if err != nil {
		return nil, err
	}
	if rq.Idempotency != nil {
		rq.Idempotency.Memo.JoinToken, rq.Idempotency.Memo.TTL = text, ttl
	}
	r, err := rq.Propose(&fsm.PutJoinToken{Caller: rq.CommandCaller(), Hash: hash, TTL: ttl})
	if err == nil {
		rq.Clock().NoteDeadline(r.At.Add(ttl))
	}
	return showJoinTokenText(rq.Clock().Calendar(), text, ttl, &r, err)
}

func showJoinToken(rq *request.Context, r *fsm.Result, err error) (*wire.Response, error) {
	return showJoinTokenText(rq.Clock().Calendar(), rq.Idempotency.Memo.JoinToken, rq.Idempotency.Memo.TTL, r, err)
}

func showJoinTokenText(
	calendar token.Calendar, text string, ttl time.Duration, r *fsm.Result, err error,
) (*wire.Response, error) {
	if err != nil {
		return nil, err
	}
	return wire.System(map[string]any{
		"join_token": text, "ttl": wire.Seconds(ttl), "expire_time": calendar.Time(r.At.Add(ttl)).Format(time.RFC3339Nano),
	}), nil
}

package kvapi

import (
	"bytes"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// readUnversioned reads a secret of KV version 1.
func readUnversioned(rq *request.Context) (*wire.Response, error) {
	t, err := tableOf(rq)
	if err != nil {
		return nil, err
	}
	p := pathOf(rq)
	v, ok := t.Version(p.Name, 1)
	if !ok || v.Destroyed { // a restore keeps a destruction from the time in which the mount had versions
		return nil, apierror.ErrNotFound
	}
	value, err := openForResponse(rq, &p, &v)
	if err != nil {
		return nil, err
	}
	rq.Outcome.Secret.Value = value
	rs := dataResponse(wire.Encoded(value))
	rs.Lease.TTL, err = refreshHint(rq, value)
	return rs, err
}

// refreshHint returns the time after which a client should read a value again: its field ttl or
// lease, or else the default TTL of the mount. Nothing expires.
func refreshHint(rq *request.Context, value []byte) (time.Duration, error) {
	ttl, _ := request.EffectiveTTLs(&rq.Mount.Entry, rq.Node.DefaultTTL, rq.Node.MaxTTL)
	if !bytes.Contains(value, []byte(`"ttl":`)) && !bytes.Contains(value, []byte(`"lease":`)) {
		return ttl, nil
	}
	data, err := decode(rq, value)
	if err != nil {
		return 0, err
	}
	hint, ok := data["ttl"]
	if !ok {
		hint = data["lease"]
	}
	if d, err := field.ToSeconds(hint); err == nil {
		return d, nil
	}
	return ttl, nil
}

// writeUnversioned replaces a secret of KV version 1. Every field of the body is data.
func writeUnversioned(rq *request.Context) (*wire.Response, error) {
	rq.IgnoredFields = nil
	if len(rq.Input.Data) == 0 {
		return nil, apierror.BadRequest("missing data fields")
	}
	c, err := newWrite(rq, rq.Input.Data, 1, 1)
	if err != nil {
		return nil, err
	}
	c.Unversioned = true
	return nil, rq.Commit(c)
}

// deleteSecret removes a secret of either KV version, with its history.
func deleteSecret(rq *request.Context) (*wire.Response, error) {
	return nil, rq.Commit(&fsm.DeleteSecret{Caller: callerOf(rq), Path: pathOf(rq)})
}

package sysapi

import (
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var rotateFields = engine.Fields{
	"enabled": engine.Boolean, "interval": engine.Seconds, "max_operations": engine.Integer,
}

// dataKeys returns the keyring of the local replica.
func dataKeys(n request.Cluster) (r *keyring.Ring) {
	n.View(func(v fsm.ClusterView) { r = v.Keyring() })
	return r
}

// keyStatus describes the newest data key. Encryptions are not counted, because the key has no
// usage limit.
func keyStatus(rq *request.Context) (*wire.Response, error) {
	k := dataKeys(rq.Cluster()).Last()
	if k.Term == 0 {
		return nil, fsm.Errorf(fsm.Unavailable, "the keyring of this cluster is not initialized yet")
	}
	return wire.LegacySystem(map[string]any{
		"term": k.Term, "install_time": rq.Clock().Time(k.Installed).Format(time.RFC3339Nano), "encryptions": 0,
	}), nil
}

// rotateKey adds a data key for all future encryption. Older keys remain for decryption.
func rotateKey(rq *request.Context) (*wire.Response, error) {
	if rq.Node.Keys == nil {
		return nil, request.ErrNoKeys
	}
	k, err := rq.Node.Keys.Mint()
	if err != nil {
		return nil, err
	}
	return nil, rq.Commit(&fsm.AddKey{Caller: rq.CommandCaller(), Key: k})
}

func readRotation(rq *request.Context) (*wire.Response, error) {
	r := dataKeys(rq.Cluster()).Rotation
	data := map[string]any{"enabled": !r.Disabled, "interval": 0, "max_operations": r.Limit()}
	if r.Interval > 0 {
		data["interval"] = r.Interval.String()
	}
	return wire.LegacySystem(data), nil
}

// writeRotation changes the fields that are sent.
func writeRotation(rq *request.Context) (*wire.Response, error) {
	c := &fsm.PutKeyRotation{
		Caller: rq.CommandCaller(), Interval: field.IfSent(rq.Fields, "interval", rq.Fields.Seconds),
	}
	if rq.Fields.Has("enabled") {
		c.Disabled = new(!rq.Fields.Boolean("enabled"))
	}
	if rq.Fields.Has("max_operations") {
		n := rq.Fields.Integer("max_operations")
		if n == 0 {
			return nil, apierror.BadRequest("max_operations must be in the range [%d,%d]",
				keyring.MinOperations, keyring.MaxOperations)
		}
		c.Operations = &n
	}
	return nil, rq.Commit(c)
}

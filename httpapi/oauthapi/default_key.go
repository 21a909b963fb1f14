package oauthapi

import (
	"encoding/json"

	"github.com/tokengrove/grove/engine/idtoken"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/setting"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

// defaultKey is the name of the key that Vault has from its start, and that signs for every role.
// Grove creates it for the first role that names it.
const defaultKey = "default"

// createDefaultKey creates the default key for a new role, and returns apierror.ErrStale to start the
// request over. The caller must be allowed to create that key: verifiers trust all published keys, so
// a key for every client ID would let the writer of a role choose any audience.
func createDefaultKey(rq *request.Context, settings setting.Table, r *idtoken.Role) error {
	const key = idtoken.KeyPrefix + defaultKey
	creation := acl.Request{Op: acl.Create, Path: "identity/" + key, Data: map[string]any{"allowed_client_ids": "*"}}
	k := newKey()
	k.AllowedClientIDs = []string{"*"}
	switch {
	case !rq.State.BarrierPassed: // the command below has no caller that Apply could check
		return apierror.ErrStale
	case !rq.Scope().TokenACL(&rq.Caller, 0).Allowed(creation).Allowed:
		return apierror.BadRequest("cannot find key %q, and this token may not create %s", defaultKey, creation.Path)
	}
	if err := r.Validate(k); err != nil {
		return err
	}
	if err := rotate(rq, k, k.VerificationTTL); err != nil {
		return err
	}
	value, err := json.Marshal(k)
	if err != nil {
		return err
	}
	put := &fsm.PutSetting{Entry: setting.Entry{Key: key, Value: value}, Reads: []setting.Read{settings.Read(key)}}
	result, err := rq.ProposeAside(rq.Ctx, put)
	switch {
	case err != nil:
		return fsm.Errorf(fsm.Unavailable, "cannot create the key %q: %v", defaultKey, err)
	case !result.Stale && result.Err() != nil:
		return result.Err()
	}
	return apierror.ErrStale
}

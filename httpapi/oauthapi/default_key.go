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
// Grove stores it for the first role or client that names it.
const defaultKey = "default"

// loadKey returns a key, or nil. A default key that is not stored yet has its settings, but no key pair.
func loadKey(settings setting.Table, name string) (*idtoken.Key, error) {
	k, err := idtoken.Load[idtoken.Key](settings, idtoken.KeyPrefix+name)
	if k == nil && err == nil && name == defaultKey {
		k = newKey()
		k.AllowedClientIDs = []string{"*"}
		k.ClientsOnly = true
	}
	return k, err
}

// openDefaultKey makes the default key available to roles, and returns apierror.ErrStale to start the
// request over. The caller must be allowed to create that key: verifiers trust all published keys, so
// a key for every client ID would let the writer of a role choose any audience.
func openDefaultKey(rq *request.Context, settings setting.Table, k *idtoken.Key, r *idtoken.Role) error {
	creation := acl.Request{
		Op: acl.Create, Path: "identity/" + idtoken.KeyPrefix + defaultKey, Data: map[string]any{"allowed_client_ids": "*"},
	}
	if !rq.Scope().TokenACL(&rq.Caller, 0).Allowed(creation).Allowed {
		return apierror.BadRequest("cannot find key %q for roles, and this token may not create %s",
			defaultKey, creation.Path)
	}
	if err := r.Validate(k); err != nil {
		return err
	}
	k.ClientsOnly = false
	return storeDefaultKey(rq, settings, k)
}

// storeDefaultKey stores k with its key pairs, and returns apierror.ErrStale to start the request over.
func storeDefaultKey(rq *request.Context, settings setting.Table, k *idtoken.Key) error {
	const key = idtoken.KeyPrefix + defaultKey
	if !rq.State.BarrierPassed { // the command below has no caller that Apply could check
		return apierror.ErrStale
	}
	if !idtoken.Exists(settings, key) {
		if err := rotate(rq, k, k.VerificationTTL); err != nil {
			return err
		}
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

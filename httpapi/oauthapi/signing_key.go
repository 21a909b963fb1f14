package oauthapi

import (
	"cmp"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/idtoken"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

func (a *api) keyRoutes() []request.Route {
	shared := engine.Fields{"verification_ttl": engine.Seconds}
	rotation := shared.With(engine.Fields{"withdraw_all": engine.Boolean})
	fields := shared.With(engine.Fields{
		"rotation_period": engine.Seconds, "algorithm": engine.Text, "allowed_client_ids": engine.Strings,
	})
	return append(
		collection(idtoken.KeyPrefix, request.Ops{
			acl.Read: request.Read(readKey), acl.Update: request.Write(fields, a.writeKey),
			acl.Delete: request.Write(nil, a.deleteKey),
		}),
		request.Route{
			Path: identityPath + "key/{name}/rotate", Ops: request.Ops{acl.Update: request.Write(rotation, rotateKey)},
		},
	)
}

func readKey(rq *request.Context) (*wire.Response, error) {
	k, err := loadKey(rq.Scope().Settings(), rq.Fields.Text("name"))
	if k == nil {
		return nil, cmp.Or[error](err, apierror.ErrNotFound)
	}
	return identityData(map[string]any{
		"algorithm": k.Algorithm, "allowed_client_ids": wire.OrEmpty(k.AllowedClientIDs),
		"rotation_period": wire.Seconds(k.RotationPeriod), "verification_ttl": wire.Seconds(k.VerificationTTL),
	}), nil
}

// newKey returns a key with the default settings and no key pair.
func newKey() *idtoken.Key {
	return &idtoken.Key{Algorithm: "RS256", RotationPeriod: 24 * time.Hour, VerificationTTL: 24 * time.Hour}
}

// writeKey creates a key or changes the given fields. A new algorithm causes a rotation.
func (a *api) writeKey(rq *request.Context) (*wire.Response, error) {
	settings, name := rq.Scope().Settings(), rq.Fields.Text("name")
	k, err := loadForWrite(rq, settings, idtoken.KeyPrefix, newKey())
	if err != nil {
		return nil, err
	}
	earlierTTL := k.VerificationTTL
	engine.Set(rq.Fields, "algorithm", &k.Algorithm)
	engine.Set(rq.Fields, "rotation_period", &k.RotationPeriod)
	engine.Set(rq.Fields, "verification_ttl", &k.VerificationTTL)
	engine.Set(rq.Fields, "allowed_client_ids", &k.AllowedClientIDs)
	k.ClientsOnly = k.ClientsOnly && !rq.Fields.Has("allowed_client_ids")
	if err := k.Validate(); err != nil {
		return nil, err
	}
	var dependencies []string
	if rq.Auth.TargetExists && k.VerificationTTL < earlierTTL { // no other change can conflict with its users
		if roles, err := rolesOfKey(settings, name, k.VerificationTTL); roles != "" || err != nil {
			return nil, cmp.Or(err,
				apierror.BadRequest("unable to update key %q: these roles have a ttl above its verification_ttl: %s",
					name, roles))
		}
		outlivesKey := func(c *idtoken.Client) bool { return c.Key == name && c.IDTokenTTL > k.VerificationTTL }
		if clients, err := a.clientNames(settings, outlivesKey); clients != "" || err != nil {
			return nil, cmp.Or(err, apierror.BadRequest(
				"unable to update key %q: these clients have an id_token_ttl above its verification_ttl: %s",
				name, clients))
		}
		dependencies = []string{idtoken.RolePrefix, idtoken.ClientPrefix}
	}
	if k.Algorithm != k.Current.Public.Algorithm {
		if err := rotate(rq, k, k.VerificationTTL); err != nil {
			return nil, err
		}
	}
	return nil, save(rq, settings, idtoken.KeyPrefix+name, k, dependencies...)
}

func rotateKey(rq *request.Context) (*wire.Response, error) {
	settings, name := rq.Scope().Settings(), rq.Fields.Text("name")
	k, err := idtoken.Load[idtoken.Key](settings, idtoken.KeyPrefix+name)
	if k == nil {
		return nil, cmp.Or(err, apierror.BadRequest("no named key found at %q", name))
	}
	ttl := k.VerificationTTL
	engine.Set(rq.Fields, "verification_ttl", &ttl)
	if rq.Fields.Boolean("withdraw_all") {
		k.WithdrawAll()
	}
	if err := rotate(rq, k, ttl); err != nil {
		return nil, err
	}
	return nil, save(rq, settings, idtoken.KeyPrefix+name, k)
}

func rotate(rq *request.Context, k *idtoken.Key, verificationTTL time.Duration) error {
	return withPrivateKeys(rq, func(sealer engine.Sealer) error {
		return k.Rotate(sealer, rq.State.Now, verificationTTL)
	})
}

// withPrivateKeys runs f in a slot for CPU-intensive work, so that RSA does not starve Raft.
func withPrivateKeys(rq *request.Context, f func(engine.Sealer) error) error {
	if rq.Node.Keys == nil {
		return request.ErrNoKeys
	}
	release, err := rq.Pacer().AwaitCPU(rq.Ctx, engine.ShortWork)
	if err != nil {
		return err
	}
	defer release()
	return f(rq.Node.Keys)
}

func (a *api) deleteKey(rq *request.Context) (*wire.Response, error) {
	settings, name := rq.Scope().Settings(), rq.Fields.Text("name")
	if roles, err := rolesOfKey(settings, name, 0); roles != "" || err != nil {
		return nil, cmp.Or(err, errInUse("key", name, "roles", roles))
	}
	clients, err := a.clientNames(settings, func(c *idtoken.Client) bool { return c.Key == name })
	if clients != "" || err != nil {
		return nil, cmp.Or(err, errInUse("key", name, "clients", clients))
	}
	return nil, rq.PutSetting(idtoken.KeyPrefix+name, nil,
		settings.Read(idtoken.RolePrefix), settings.Read(idtoken.ClientPrefix))
}

// errInUse refuses the deletion of a setting that others name.
func errInUse(kind, name, kindOfUsers, users string) error {
	return apierror.BadRequest("unable to delete %s %q because it is currently referenced by these %s: %s",
		kind, name, kindOfUsers, users)
}

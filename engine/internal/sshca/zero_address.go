package sshca

import (
	"cmp"
	"context"
	"slices"

	"github.com/tokengrove/grove/engine"
)

// zeroAddressKey holds the names of the roles that issue one-time passwords for any address.
const zeroAddressKey = "zero-address"

func loadZeroAddress(rq *engine.Request) (roles []string, err error) {
	_, err = rq.Storage.Load(zeroAddressKey, &roles)
	return roles, err
}

func readZeroAddress(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	roles, err := loadZeroAddress(rq)
	if roles == nil {
		return nil, cmp.Or(err, engine.ErrNotFound)
	}
	return &engine.Response{Data: map[string]any{"roles": roles}}, nil
}

func writeZeroAddress(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	roles := rq.Strings("roles")
	if len(roles) == 0 {
		return nil, engine.Invalid("missing roles: delete config/zeroaddress to remove all of them")
	}
	rs := &engine.Response{}
	for _, name := range roles {
		switch r, err := loadRole(rq, name); {
		case err != nil:
			return nil, err
		case r == nil:
			return nil, engine.Invalid("unknown role: %.128s", name)
		case r.KeyType != otpRole:
			rs.Advice = []string{"The list has no effect on a role with the key_type ca."}
		}
	}
	return rs, rq.Storage.Save(zeroAddressKey, roles)
}

func deleteZeroAddress(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	rq.Storage.Delete(zeroAddressKey)
	return nil, nil
}

// removeFromZeroAddress keeps a later role of the same name from inheriting all addresses.
func removeFromZeroAddress(rq *engine.Request, name string) error {
	roles, err := loadZeroAddress(rq)
	if err != nil || !slices.Contains(roles, name) {
		return err
	}
	return rq.Storage.Save(zeroAddressKey, slices.DeleteFunc(roles, func(other string) bool { return other == name }))
}

// Package mfaapi serves multi-factor authentication at login: the TOTP methods, secrets and
// enforcements below identity/mfa.
//
// Contract: a key appears in one response, and is never replaced. Package mounts decides whether a
// login needs passcodes and serves its second phase, and package passcode verifies them.
package mfaapi

import (
	"maps"
	"slices"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

const (
	methodsPath      = "identity/mfa/method/"
	totpPath         = methodsPath + "totp"
	enforcementsPath = "identity/mfa/login-enforcement/"
)

// Routes returns the routes of this package, in matching order.
func Routes() []request.Route {
	ofEntity := engine.Fields{"method_id": engine.Text, "entity_id": engine.Text}
	return []request.Route{
		{Path: methodsPath, Ops: request.Ops{acl.List: request.Read(listMethods)}},
		{Path: totpPath, Ops: request.Ops{acl.Update: write(methodFields, createMethod)}},
		{Path: totpPath + "/", Ops: request.Ops{acl.List: request.Read(listMethods)}},
		{
			Path: totpPath + "/generate",
			Ops:  request.Ops{acl.Update: write(engine.Fields{"method_id": engine.Text}, generateOwnSecret)},
		},
		{Path: totpPath + "/admin-generate", Ops: request.Ops{acl.Update: write(ofEntity, generateSecret)}},
		{Path: totpPath + "/admin-destroy", Ops: request.Ops{acl.Update: write(ofEntity, destroySecret)}},
		{Path: totpPath + "/admin-unlock", Ops: request.Ops{acl.Update: write(ofEntity, unlockSecret)}},
		{Path: totpPath + "/{method_id}", Ops: request.Ops{
			acl.Read: request.Read(readMethod), acl.Update: write(methodFields, updateMethod),
			acl.Delete: write(nil, deleteMethod),
		}},
		{Path: totpPath + "/{method_id}/entities/", Ops: request.Ops{
			acl.List: request.Query(
				engine.Fields{"after": engine.Text, "limit": engine.Integer, "locked": engine.Boolean}, listSecrets),
		}},
		{Path: methodsPath + "{method_id}", Ops: request.Ops{acl.Read: request.Read(readMethod)}},
		{Path: "identity/mfa/self", Ops: request.Ops{acl.Read: request.Read(readOwnSecrets)}},
		{Path: enforcementsPath, Ops: request.Ops{acl.List: request.Read(listEnforcements)}},
		{Path: enforcementsPath + "{name}", Ops: request.Ops{
			acl.Read: request.Read(readEnforcement), acl.Update: write(enforcementFields, writeEnforcement),
			acl.Delete: write(nil, deleteEnforcement),
		}},
	}
}

// object is the data of a response, or an entry of its key_info.
type object = map[string]any

func respond(data object) *wire.Response { return &wire.Response{Data: data, MountType: "identity"} }

// listWithInfo returns the response to a list, or a 404 if it is empty.
func listWithInfo(info map[string]object) (*wire.Response, error) {
	if len(info) == 0 {
		return nil, apierror.ErrNotFound
	}
	return respond(object{"keys": slices.Sorted(maps.Keys(info)), "key_info": info}), nil
}

// write declares an operation whose command earlier releases do not know.
func write(fields engine.Fields, h request.Handler) request.Operation {
	return request.Write(fields, h).Needs(request.Feature{Name: "multi-factor authentication", Since: fsm.MFAVersion})
}

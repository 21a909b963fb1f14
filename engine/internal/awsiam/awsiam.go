package awsiam

import (
	"github.com/aws/aws-sdk-go-v2/aws"
	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/internal/cache"
	"github.com/tokengrove/grove/engine/internal/folder"
)

// method implements engine.Method.
type method struct {
	endpoints *lru.Cache[endpointKey, *endpoint]
	sessions  *lru.Cache[accessKey, aws.Credentials] // of assumed roles
	paths     *lru.Cache[pathKey, cachedPath]
	node      nodeCredentials
}

// New returns the AWS login method.
func New() engine.Method {
	return &method{
		endpoints: cache.NewLRU[endpointKey, *endpoint](256),
		sessions:  cache.NewLRU[accessKey, aws.Credentials](1024),
		paths:     cache.NewLRU[pathKey, cachedPath](8192),
	}
}

type ops = map[engine.Operation]engine.Handler

// Paths implements engine.Method.
func (m *method) Paths() []engine.Path {
	return []engine.Path{
		{Pattern: "login", Login: true, Fields: loginFields, Ops: ops{engine.Write: m.login}},
		{
			Pattern: clientKey, Schema: clientSchema, Exists: clientExists,
			Ops: ops{engine.Read: readClient, engine.Write: writeClient, engine.Delete: deleteClient},
		},
		{Pattern: "config/rotate-root", Ops: ops{engine.Write: refuseRotation}},
		{Pattern: identityKey, Schema: identitySchema, Ops: ops{engine.Read: readIdentity, engine.Write: writeIdentity}},
		{Pattern: "config/sts", Ops: ops{engine.List: folder.List(accountPrefix)}},
		{
			Pattern: "config/sts/{account_id}", Name: engine.LowerCase, Schema: accountSchema,
			Exists: folder.Exists(accountPrefix, accountID),
			Ops: ops{
				engine.Read: readAccount, engine.Write: writeAccount,
				engine.Delete: folder.Delete(accountPrefix, accountID),
			},
		},
		{Pattern: "role", Ops: ops{engine.List: folder.List(rolePrefix)}},
		{Pattern: "roles", Ops: ops{engine.List: folder.List(rolePrefix)}},
		{
			Pattern: "role/{role}", Name: engine.LowerCase, Schema: roleSchema,
			Exists: folder.Exists(rolePrefix, roleName),
			Ops: ops{
				engine.Read: readRole, engine.Write: m.writeRole, engine.Delete: folder.Delete(rolePrefix, roleName),
			},
		},
		{
			Pattern: "role/{role}/import", Name: engine.LowerCase, Sudo: true, Fields: importFields,
			Ops: ops{engine.Write: importRole},
		},
	}
}

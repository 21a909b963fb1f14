// Package approle implements Vault's AppRole login method for machines. A role ID selects a role,
// and a secret ID is the credential.
//
// Storage:
//
//	role/NAME               a role; names are lower case
//	role_id/HASH            the name of the role with that role ID
//	secret_id/NAME/HMAC     a secret ID of a role
//	accessor/NAME/ACCESSOR  the HMAC of the secret ID with that accessor
//	ended/NAME/HMAC         marks a destroyed custom secret ID, which must not be added again
//	barred/NAME/ID          marks an HMAC or an accessor that a migration must not adopt
//	barred_key/NAME         the HMAC key of a role that has such marks, for its successor
//	destroyed/NAME/ID       makes the mark of a destroyed secret ID hold after a restore
//	deleted/NAME            when the role was deleted; a migration adopts only later secret IDs
//
// Secret IDs are stored only as HMACs under a random key of their role. This fully protects
// generated secret IDs, but an attacker with access to the disk can guess a short custom one.
//
// A login consumes one use of the secret ID and creates the token in the same transaction. With an
// unlimited secret ID it writes only the token, so concurrent logins do not conflict. With a
// limited secret ID, one login succeeds per log entry, and the others retry after a random delay.
//
// Creating a secret ID examines 16 others of the role and deletes the expired ones, so cleanup
// needs no timer.
package approle

import (
	"fmt"
	"io"
	"uuid"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/internal/folder"
)

// method implements engine.Method. It has no state.
type method struct{}

// New returns the AppRole login method.
func New() engine.Method { return method{} }

type ops = map[engine.Operation]engine.Handler

var (
	createSecretFields = engine.Fields{
		"metadata": engine.Text, "cidr_list": engine.Strings, "token_bound_cidrs": engine.Strings,
		"num_uses": engine.Integer, "ttl": engine.Seconds,
	}
	secretField   = engine.Fields{"secret_id": engine.Text}
	accessorField = engine.Fields{"secret_id_accessor": engine.Text}
)

// Paths implements engine.Method.
func (method) Paths() []engine.Path {
	const role = "role/{role_name}"
	paths := []engine.Path{
		{
			Pattern: "login", Login: true, Fields: engine.Fields{"role_id": engine.Text}.With(secretField),
			Ops: ops{engine.Write: login},
		},
		{Pattern: "role", Ops: ops{engine.List: folder.List("role/")}},
		{
			Pattern: role, Schema: roleSchema, Exists: folder.Exists("role/", roleName),
			Ops: ops{engine.Read: readRole, engine.Write: writeRole, engine.Delete: deleteRole},
		},
		{
			Pattern: role + "/secret-id", Fields: createSecretFields,
			Ops: ops{engine.List: listSecrets, engine.Write: generateSecret},
		},
		{
			Pattern: role + "/custom-secret-id", Fields: createSecretFields.With(secretField),
			Ops: ops{engine.Write: createCustomSecret},
		},
		{
			Pattern: role + "/secret-id/lookup", Credentials: engine.NoCredentials, Fields: secretField,
			Ops: ops{engine.Write: lookupSecret},
		},
		{
			Pattern: role + "/secret-id/destroy", Credentials: engine.NoCredentials, EndsCredentials: true,
			Fields: secretField, Ops: ops{engine.Write: destroySecret, engine.Delete: destroySecret},
		},
		{
			Pattern: role + "/secret-id-accessor/lookup", Credentials: engine.NoCredentials,
			Fields: accessorField, Ops: ops{engine.Write: lookupAccessor},
		},
		{
			Pattern: role + "/secret-id-accessor/destroy", Credentials: engine.NoCredentials, EndsCredentials: true,
			Fields: accessorField, Ops: ops{engine.Write: destroyAccessor, engine.Delete: destroyAccessor},
		},
		{Pattern: "tidy/secret-id", Credentials: engine.NoCredentials, Ops: ops{engine.Write: tidy}},
	}
	roleFields := roleSchema.Kinds()
	for _, s := range fieldPaths {
		paths = append(paths, engine.Path{
			Pattern: role + "/" + s.name, Fields: roleFields.Only(s.fields...), Ops: s.ops(),
		})
	}
	for i := range paths {
		p := &paths[i]
		if p.Name, p.Alias = engine.LowerCase, roleAlias; p.Pattern == role+"/role-id" {
			p.Credentials = engine.InWritesAndReads // a role may need no secret ID
		}
	}
	return paths
}

// roleAlias returns the role ID of the role in the request path, "" if there is none.
func roleAlias(rq *engine.Request) string {
	r, _ := loadRole(rq.Storage, roleName(rq)) // the handler reports the error
	if r == nil {
		return ""
	}
	return r.ID
}

// newUUID returns a random (version 4) UUID.
func newUUID(r io.Reader) (string, error) {
	var b uuid.UUID
	if _, err := io.ReadFull(r, b[:]); err != nil {
		return "", fmt.Errorf("reading random bytes: %w", err)
	}
	b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80
	return b.String(), nil
}

package approle

import (
	"path"

	"github.com/tokengrove/grove/fsm/storage"
)

var layout = &storage.Layout{Objects: []storage.Object{
	{
		Prefix: "role/", Class: storage.Credential, Policies: true, RolePath: "role/", LowerCase: true, IndexKey: roleIndex,
		Admits: needsNoSecretID, SecretFields: []string{"role_id", "padded_role_id", "unbound"},
		Accounts: func(_ string, role []byte) []string { return []string{storage.Field[string](role, "role_id")} },
	},
	{Prefix: "role_id/", Class: storage.Auxiliary},
	// A new secret ID comes with the deletion of expired ones, and must not hold with that.
	{
		Prefix: "secret_id/", Class: storage.Credential, Issued: true, IndexKey: secretIndex, SecretID: describeSecret,
		Admits: storage.Always, CreatedField: "created",
	},
	{Prefix: "accessor/", Class: storage.Credential, Issued: true},
	{Prefix: "ended/", Class: storage.Revocation, Tombstone: true},
	{Prefix: "barred/", Class: storage.Auxiliary},
	{Prefix: "destroyed/", Class: storage.Revocation, BarsAdoption: true},
	{Prefix: "barred_key/", Class: storage.Auxiliary},
	{Prefix: "deleted/", Class: storage.Revocation, Tombstone: true, BarsAdoption: true},
}, StoredNames: map[string]string{
	"bind_secret_id": "unbound", "bound_cidr_list": "secret_id_bound_cidrs", "role_id": "padded_role_id",
}}

// needsNoSecretID reports whether the ID of a role is all that a login needs.
func needsNoSecretID(role []byte) bool { return storage.Field[bool](role, "unbound") }

func roleIndex(_ string, role []byte) string {
	return roleIDKey(storage.Field[string](role, "role_id"))
}

func secretIndex(name string, secret []byte) string {
	return new(role{name: path.Dir(name)}).accessorKey(storage.Field[string](secret, "accessor"))
}

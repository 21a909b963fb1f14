package database

import (
	"bytes"
	"fmt"

	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

var layout = &storage.Layout{Objects: []storage.Object{
	{Prefix: configPrefix, Class: storage.Credential, Retire: retireReplaced, KeepCurrent: keepRootPasswords},
	{Prefix: staticPrefix, Path: "static-roles/", Class: storage.Credential, AccountField: "username", KeepCurrent: keepStaticPasswords},
	{Prefix: rolePrefix, Class: storage.Definition, RolePath: "roles/"},
	{Prefix: retiredPrefix, Class: storage.Retired, Tombstone: true},
}, StoredNames: map[string]string{
	"plugin_name": "plugin", "verify_connection": "unverified", "rotation_period": "period",
	"rotation_statements": "rotation", "root_rotation_statements": "rotation",
}}

// retireReplaced stores a retiredConfig as a deletion does, and under a key that no later restore overwrites.
func retireReplaced(s storage.Store, name string, e storage.Entry, now token.Instant) storage.Store {
	key := retiredKey(name, storage.Field[int](e.Value, "place"))
	e.Value = fmt.Appendf(nil, `{"until":%d,%s`, now, bytes.TrimPrefix(e.Value, []byte("{")))
	return s.Put(key, e).Put(fmt.Sprint(key, "-", e.Version), e)
}

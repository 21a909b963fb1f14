package sshca

import "github.com/tokengrove/grove/fsm/storage"

var layout = &storage.Layout{Objects: []storage.Object{
	{Prefix: rolePrefix, Class: storage.Definition, RolePath: "roles/"},
	{Prefix: zeroAddressKey, Path: "config/zeroaddress", Class: storage.Credential},
	{Prefix: "otp/", Class: storage.OneTime},
	{Prefix: issuerPrefix, Class: storage.Kept, NameField: "name", Protected: true},
	{Prefix: privateKeyPrefix, Class: storage.Kept},
	{Prefix: deletedPrefix, Class: storage.Kept, Tombstone: true},
	{Prefix: noReplacementKey, Class: storage.Kept},
	{Prefix: authorityKey, Class: storage.Auxiliary},
}, StoredNames: map[string]string{"roles": storage.WholeEntry}}

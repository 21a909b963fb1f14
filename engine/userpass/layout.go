package userpass

import "github.com/tokengrove/grove/fsm/storage"

var layout = &storage.Layout{Objects: []storage.Object{
	{
		Prefix: "user/", Class: storage.Credential, Policies: true, Path: "users/",
		Admits: storage.Always, SecretFields: []string{"hash", "readmitted", "created"}, CreatedField: "created",
		Accounts: func(name string, _ []byte) []string { return []string{name} },
	},
	{Prefix: "deleted/", Class: storage.Revocation, Tombstone: true, BarsAdoption: true},
}, StoredNames: map[string]string{"password_hash": "hash"}}

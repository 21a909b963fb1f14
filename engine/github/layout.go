package github

import "github.com/tokengrove/grove/fsm/storage"

var layout = &storage.Layout{Objects: []storage.Object{
	{Prefix: configKey, Class: storage.Credential, Policies: true},
	{Prefix: string(teams) + "/", Class: storage.Credential, Policies: true, Restricts: true},
	{Prefix: string(users) + "/", Class: storage.Credential, Policies: true, Restricts: true},
}, StoredNames: map[string]string{"organization": "organization_id"}}

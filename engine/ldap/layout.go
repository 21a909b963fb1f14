package ldap

import "github.com/tokengrove/grove/fsm/storage"

var layout = &storage.Layout{Objects: []storage.Object{
	{Prefix: configKey, Class: storage.Credential, Policies: true},
	{Prefix: string(groups), Path: "groups/", Class: storage.Credential, Policies: true, Restricts: true},
	{Prefix: string(users), Path: "users/", Class: storage.Credential, Policies: true, Restricts: true},
}}

package awsiam

import "github.com/tokengrove/grove/fsm/storage"

var layout = &storage.Layout{Objects: []storage.Object{
	{Prefix: clientKey, Class: storage.Credential},
	{Prefix: identityKey, Class: storage.Credential},
	{Prefix: accountPrefix, Class: storage.Credential},
	{Prefix: rolePrefix, Class: storage.Credential, Policies: true, RolePath: rolePrefix, LowerCase: true},
}}

package jwt

import "github.com/tokengrove/grove/fsm/storage"

var layout = &storage.Layout{Objects: []storage.Object{
	{Prefix: "config", Class: storage.Credential},
	{Prefix: "role/", Class: storage.Credential, Policies: true, RolePath: "role/", LowerCase: true},
	{Prefix: donePrefix, Class: storage.UseMark},
	{Prefix: postedPrefix, Class: storage.Auxiliary},
}}

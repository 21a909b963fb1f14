package kubernetes

import "github.com/tokengrove/grove/fsm/storage"

var layout = &storage.Layout{Objects: []storage.Object{
	{Prefix: configKey, Class: storage.Credential},
	{Prefix: "role/", Class: storage.Credential, Policies: true, RolePath: "role/", LowerCase: true},
}, StoredNames: map[string]string{"disable_iss_validation": "check_issuer"}}

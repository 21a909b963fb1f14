package pki

import "github.com/tokengrove/grove/fsm/storage"

var layout = &storage.Layout{Objects: []storage.Object{
	{Prefix: rolePrefix, Class: storage.Definition, RolePath: "roles/"},
	{Prefix: issuerPrefix, Class: storage.Kept, NameField: "issuer_name", Protected: true},
	{Prefix: keyPrefix, Class: storage.Kept, NameField: "name", Protected: true},
	{Prefix: revokedPrefix, Class: storage.Kept},
	{Prefix: authorityEntry, Class: storage.Auxiliary, CounterField: "changes"},
	{Prefix: autoTidyEntry, Class: storage.Auxiliary},
}}

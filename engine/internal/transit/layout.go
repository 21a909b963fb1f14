package transit

import "github.com/tokengrove/grove/fsm/storage"

var layout = &storage.Layout{Objects: []storage.Object{
	{Prefix: namePrefix, Class: storage.Kept},
	{Prefix: settingsPrefix, Class: storage.Kept},
	{Prefix: versionPrefix, Class: storage.Kept},
	{Prefix: deletedPrefix, Class: storage.Kept},
	{Prefix: configEntry, Class: storage.Kept},
	{Prefix: wrappingKeyEntry, Class: storage.Auxiliary},
	{Prefix: cacheSizeEntry, Class: storage.Auxiliary},
}}

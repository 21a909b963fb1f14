package transit

import "github.com/tokengrove/grove/fsm/storage"

var layout = &storage.Layout{Objects: []storage.Object{
	{Prefix: namePrefix, Class: storage.Kept, Path: "keys/", NamesKey: true},
	{Prefix: settingsPrefix, Class: storage.Kept, Protected: true, UnprotectedBy: "deletion_allowed"},
	{Prefix: versionPrefix, Class: storage.Kept},
	{Prefix: deletedPrefix, Class: storage.Kept, Tombstone: true},
	{Prefix: configEntry, Class: storage.Kept},
	{Prefix: wrappingKeyEntry, Class: storage.Auxiliary},
	{Prefix: cacheSizeEntry, Class: storage.Auxiliary},
}}

// KeyFolders returns the prefixes with one entry for each key, and for each version of a key.
func (*backend) KeyFolders() (keys, versions string) { return namePrefix, versionPrefix }

package history

import "fmt"

// The size of a group of secrets. A group is a folder of a KV mount, with GroupFolders folders of
// up to FolderSecrets secrets each. No operation concerns two groups.
const (
	GroupFolders  = 3
	FolderSecrets = 3
)

// SecretRequest holds the parameters of an operation on secrets.
type SecretRequest struct {
	Group  uint32 `json:"group"` // from 1
	Folder uint8  `json:"folder,omitempty"`
	Name   uint8  `json:"name,omitempty"`
	To     uint8  `json:"to,omitempty"`    // the folder that a move or a copy fills
	Value  uint64 `json:"value,omitempty"` // of a write; unique in a run
	// CAS is the version that a write must replace, if Conditional is set.
	CAS         int32 `json:"cas,omitempty"`
	Conditional bool  `json:"conditional,omitempty"`
	// First is set if a read asks for version 1 instead of the current one.
	First bool `json:"first,omitempty"`
}

// SecretAnswer is the response to an operation on secrets.
type SecretAnswer struct {
	Version int32  `json:"version,omitempty"` // read or written
	Value   uint64 `json:"value,omitempty"`
	// Keys are the SecretPaths of a list, in order and separated by spaces.
	Keys  string `json:"keys,omitempty"`
	Count int32  `json:"count,omitempty"` // of the secrets that were moved, copied or deleted
}

// ReadsSecrets reports whether k is an operation on secrets that changes nothing.
func (k Kind) ReadsSecrets() bool { return k == ReadSecret || k == ListSecrets }

// FolderPath returns the path of a folder below its group, with a final slash.
func FolderPath(folder uint8) string { return fmt.Sprintf("f%d/", folder) }

// SecretPath returns the path of a secret below its group.
func SecretPath(folder, name uint8) string { return fmt.Sprintf("%ss%d", FolderPath(folder), name) }

package wire

import (
	"time"

	"github.com/tokengrove/grove/fsm/token"
)

// Subtree describes a token and the size of its subtree.
type Subtree struct {
	Accessor      token.Accessor `json:"accessor"`
	Children      uint64         `json:"children"`
	CreationTime  int64          `json:"creation_time"`
	DisplayName   string         `json:"display_name"`
	ExpireTime    *time.Time     `json:"expire_time"`
	FullName      string         `json:"full_name,omitempty"`
	Label         string         `json:"label"`
	NamespacePath string         `json:"namespace_path,omitempty"`
	Parent        token.Accessor `json:"parent"` // "" at the top of a listed tree
	Path          string         `json:"path"`
	Policies      []string       `json:"policies"`
	Tokens        uint64         `json:"tokens"`
}

package core

import (
	"strings"

	"github.com/tokengrove/grove/fsm/token"
)

// LeaseID returns the ID of the lease of a token that was issued at path.
func LeaseID(path string, h token.Hash) string { return path + "/h" + h.String() }

// ParseLeaseID is the inverse of LeaseID. It returns false if id is not the lease of a token.
func ParseLeaseID(id string) (path string, h token.Hash, ok bool) {
	path, last := id, ""
	if i := strings.LastIndexByte(id, '/'); i >= 0 {
		path, last = id[:i], id[i+1:]
	}
	if len(last) != 1+2*len(h) || last[0] != 'h' {
		return "", h, false
	}
	h, err := token.ParseHash(last[1:])
	return path, h, err == nil
}

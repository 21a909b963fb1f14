package kv

import (
	"strings"

	"github.com/tokengrove/grove/fsm/refusal"
)

// The bounds of a secret, in bytes.
const (
	MaxName  = 2048
	MaxValue = 2 << 20 // of its JSON
)

// CheckName validates the name of a secret.
func CheckName(name string) error {
	switch {
	case name == "" || len(name) > MaxName:
		return refusal.New(refusal.SecretNameLength, MaxName, len(name))
	case name[0] == '/' || name[len(name)-1] == '/' || strings.Contains(name, "//") ||
		strings.Contains(name, endOfName):
		return refusal.New(refusal.InvalidSecretName, name)
	}
	return nil
}

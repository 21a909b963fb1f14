// Package mount defines the entries of the mount table: path, type, accessor and settings.
package mount

import (
	"strings"
	"time"
)

// Mount is one entry of the mount table. Path ends in a slash. It starts with "auth/" for a login
// method; all other mounts are secrets engines. No path is a prefix of another. The CBOR keys are
// on disk: never reuse one.
type Mount struct {
	Path        string        `cbor:"1,keyasint"`
	Type        string        `cbor:"2,keyasint"`
	Accessor    string        `cbor:"3,keyasint"`
	UUID        string        `cbor:"4,keyasint"` // differs from earlier mounts at this path
	Description string        `cbor:"5,keyasint,omitempty"`
	DefaultTTL  time.Duration `cbor:"6,keyasint,omitempty"` // 0: system default
	MaxTTL      time.Duration `cbor:"7,keyasint,omitempty"` // 0: system default
	TokenType   string        `cbor:"8,keyasint,omitempty"`
	Visibility  string        `cbor:"9,keyasint,omitempty"`  // "", unauth or hidden
	Tuning      Tuning        `cbor:"10,keyasint,omitzero"`  // not in PutMount and Initialize
	Local       Local         `cbor:"11,keyasint,omitempty"` // since cluster version 1
}

// Local is Vault's flag for a local mount. It is stored and shown, without effect.
type Local bool

// Tuning holds the rarely used settings of a mount.
type Tuning struct {
	Options             map[string]string `cbor:"1,keyasint,omitempty"`
	AuditRequestKeys    []string          `cbor:"2,keyasint,omitempty"` // audited without HMAC
	AuditResponseKeys   []string          `cbor:"3,keyasint,omitempty"`
	PassthroughHeaders  []string          `cbor:"4,keyasint,omitempty"`
	AllowedHeaders      []string          `cbor:"5,keyasint,omitempty"`
	Lockout             Lockout           `cbor:"6,keyasint,omitzero"`
	SealWrap            bool              `cbor:"7,keyasint,omitempty"` // without effect
	ExternalEntropy     bool              `cbor:"8,keyasint,omitempty"` // without effect
	ForceNoCache        bool              `cbor:"9,keyasint,omitempty"` // without effect
	DelegatedAccessors  []string          `cbor:"10,keyasint,omitempty"`
	IdentityTokenKey    string            `cbor:"11,keyasint,omitempty"`
	TrimTrailingSlashes bool              `cbor:"12,keyasint,omitempty"` // without effect
}

// Lockout configures the refusal of users with too many failed logins. Zero values mean the
// defaults.
type Lockout struct {
	Threshold uint32        `cbor:"1,keyasint,omitempty"` // failures that lock a user out; 0: 5
	Duration  time.Duration `cbor:"2,keyasint,omitempty"` // from the last failure; 0: 15 min
	Reset     time.Duration `cbor:"3,keyasint,omitempty"` // pause that resets the count; 0: 15 min
	Disabled  bool          `cbor:"4,keyasint,omitempty"`
}

// The defaults of a Lockout.
const (
	DefaultLockoutThreshold = 5
	DefaultLockoutDuration  = 15 * time.Minute
)

// Resolved returns l with defaults in its unset fields.
func (l Lockout) Resolved() Lockout {
	if l.Threshold == 0 {
		l.Threshold = DefaultLockoutThreshold
	}
	if l.Duration == 0 {
		l.Duration = DefaultLockoutDuration
	}
	if l.Reset == 0 {
		l.Reset = DefaultLockoutDuration
	}
	return l
}

// Reserved are paths at and below which nothing can be mounted.
var Reserved = []string{"sys/", "cubbyhole/", "identity/"}

// Auth reports whether the mount is that of a login method.
func (m *Mount) Auth() bool { return strings.HasPrefix(m.Path, "auth/") }

// Conflict reports whether two paths overlap: they are equal, or one is below the other.
func Conflict(a, b string) bool { return strings.HasPrefix(a, b) || strings.HasPrefix(b, a) }

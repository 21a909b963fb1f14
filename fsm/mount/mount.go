// Package mount defines the entries of the mount table: path, type, accessor and settings.
package mount

import (
	"cmp"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/refusal"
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
	ManagedKeys         []string          `cbor:"13,keyasint,omitempty"` // without effect; since cluster version 7
	ListedType          string            `cbor:"14,keyasint,omitempty"` // a spelling of Type; since cluster version 7
	Plugin              Plugin            `cbor:"15,keyasint,omitzero"`  // since cluster version 9
}

// PluginType is the Type of every mount of an external plugin. A plugin may have the name of a built-in type, and
// must not get that type's routes or layout.
const PluginType = "plugin"

// Plugin names the registration that a mount of PluginType has selected; see package catalog.
type Plugin struct {
	Name    string `cbor:"1,keyasint"`
	Version string `cbor:"2,keyasint,omitempty"`
}

// ShownType returns the type that clients know: Type, or the name of the external plugin.
func (m *Mount) ShownType() string { return cmp.Or(m.Tuning.Plugin.Name, m.Type) }

// Reserved are paths at and below which nothing can be mounted.
var Reserved = []string{"sys/", "cubbyhole/", "identity/"}

// Auth reports whether the mount is that of a login method.
func (m *Mount) Auth() bool { return strings.HasPrefix(namespace.NameOf(m.Path), "auth/") }

// Conflict reports whether two paths overlap: they are equal, or one is below the other.
func Conflict(a, b string) bool { return strings.HasPrefix(a, b) || strings.HasPrefix(b, a) }

// maxPath is the largest length of a mount's path, in bytes.
const maxPath = 512

// CheckPath refuses an invalid or reserved path, and one that overlaps with a mount other than that
// at except. Both are keys, and only the mounts of one namespace can overlap.
func CheckPath(key, except string, mounts ordered.Tree[Mount]) error {
	home, path := namespace.Split(key)
	switch {
	case len(path) > maxPath:
		return refusal.New(refusal.MountPathTooLong, maxPath, len(path))
	case !strings.HasSuffix(path, "/") || path == "auth/" || strings.HasPrefix(path, "/") ||
		strings.Contains(path, "//"):
		return refusal.New(refusal.InvalidMountPath, path)
	}
	for _, p := range Reserved {
		if strings.HasPrefix(path, p) {
			return refusal.New(refusal.ReservedMountPath, path, p)
		}
	}
	for other, mt := range namespace.Entries(mounts, home) {
		if mt.Path != except && Conflict(other, path) {
			return refusal.New(refusal.MountPathInUse, ShortPath(mt.Path))
		}
	}
	return nil
}

// ShortPath returns the path of a mount without "auth/", as the API shows it.
func ShortPath(path string) string { return strings.TrimPrefix(namespace.NameOf(path), "auth/") }

// mountBytes is the estimated memory of a mount without its texts, including the record of its last
// change.
const mountBytes = 768

// Footprint returns the estimated memory of a mount.
func Footprint(mt Mount) int {
	t := &mt.Tuning
	return mountBytes +
		footprint.Texts(mt.Path, mt.Path, mt.Type, mt.Accessor, mt.UUID, mt.Description, t.IdentityTokenKey) +
		len(t.ListedType) + footprint.Texts(t.Plugin.Name, t.Plugin.Version) + footprint.Map(t.Options, footprint.Texts) +
		footprint.Lists(t.AuditRequestKeys, t.AuditResponseKeys, t.PassthroughHeaders, t.AllowedHeaders,
			t.DelegatedAccessors, t.ManagedKeys)
}

// Package catalog defines the registrations of external plugins, and decides which of them a mount runs.
//
// Contract: a registration describes a binary, and never contains one. A Table is immutable. A mount or a
// database connection stores the Ref that Table.Select has chosen, and runs what Table.Resolve returns for
// it. Its process is replaced when Table.Generation changes, which is how a reload reaches every node.
package catalog

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/refusal"
)

// Type tells what a plugin provides.
type Type string

// The types, with Vault's names.
const (
	Auth     Type = "auth"
	Database Type = "database"
	Secret   Type = "secret"
)

// Types returns all types, sorted.
func Types() []Type { return []Type{Auth, Database, Secret} }

// Valid reports whether t is one of Types.
func (t Type) Valid() bool { return slices.Contains(Types(), t) }

// Ref names a registration. Version is "" for an unversioned one, and otherwise a result of ParseVersion.
type Ref struct {
	Type    Type   `cbor:"1,keyasint"`
	Name    string `cbor:"2,keyasint"`
	Version string `cbor:"3,keyasint,omitempty"`
}

// OfMount returns the registration that a mount has selected, and false for a built-in type.
func OfMount(mt *mount.Mount) (Ref, bool) {
	if mt.Type != mount.PluginType {
		return Ref{}, false
	}
	r := Ref{Type: Secret, Name: mt.Tuning.Plugin.Name, Version: mt.Tuning.Plugin.Version}
	if mt.Auth() {
		r.Type = Auth
	}
	return r, true
}

// String returns a text such as "secret plugin aws v1.2.3".
func (r Ref) String() string {
	return strings.TrimSuffix(fmt.Sprintf("%s plugin %s %s", r.Type, r.Name, r.Version), " ")
}

// key sorts by type and name, because NUL sorts before all characters of a name.
func (r Ref) key() string { return string(r.Type) + "\x00" + r.Name + "\x00" + r.Version }

func (r Ref) unversioned() Ref { return Ref{Type: r.Type, Name: r.Name} }

// The limits of the catalog.
const (
	MaxPlugins     = 1024
	MaxNameBytes   = 128      // of a name or a version
	MaxPluginBytes = 64 << 10 // of the command, arguments and environment of one registration
)

// Check refuses an unknown type, and a name that cannot be part of a path and of an accessor.
func (r Ref) Check() error {
	if !r.Type.Valid() || r.Name == "" || !isWord(r.Name, "-_.") || !isWord(r.Version, "-.+~") ||
		strings.HasPrefix(r.Name, ".") {
		return refusal.New(refusal.InvalidPluginName, MaxNameBytes)
	}
	return nil
}

func isWord(s, punctuation string) bool {
	return len(s) <= MaxNameBytes && !strings.ContainsFunc(s, func(c rune) bool {
		return !('a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || strings.ContainsRune(punctuation, c))
	})
}

// Plugin is one registration. The CBOR keys are on disk: never reuse one.
type Plugin struct {
	Ref       `cbor:"1,keyasint"`
	Command   string            `cbor:"2,keyasint"` // the name of a file in the plugin directory
	Args      []string          `cbor:"3,keyasint,omitempty"`
	SHA256    [sha256.Size]byte `cbor:"4,keyasint"`
	SealedEnv []byte            `cbor:"5,keyasint,omitempty"` // see SetEnv
	Declared  bool              `cbor:"6,keyasint,omitempty"` // by a plugin block of the configuration
	Revision  uint64            `cbor:"7,keyasint,omitempty"` // counts the reloads
}

// Check refuses a registration that the table cannot hold.
func (p *Plugin) Check() error {
	if err := p.Ref.Check(); err != nil {
		return err
	}
	if p.Command == "" || p.launchBytes() > MaxPluginBytes {
		return refusal.New(refusal.InvalidPluginCommand, MaxPluginBytes)
	}
	return nil
}

func (p *Plugin) launchBytes() int {
	return len(p.Command) + footprint.Lists(p.Args) + len(p.SealedEnv)
}

// pluginBytes is the estimated memory of a registration without its texts.
const pluginBytes = 320

func (p *Plugin) footprint() int {
	return pluginBytes + 2*footprint.Texts(p.Name, p.Version) + footprint.Text(p.launchBytes())
}

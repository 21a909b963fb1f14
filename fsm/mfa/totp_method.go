// Package mfa holds the values of multi-factor authentication at login: TOTP methods, the
// enforcements that require them, and the secrets of entities with their guards against replay and
// guessing.
//
// Contract: the values are immutable, and hold keys only in encrypted form. The node that receives a
// passcode compares it; this package decides whether the comparison counts. The CBOR keys are on
// disk: never renumber or reuse one.
package mfa

import (
	"cmp"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/refusal"
)

// Bounds of methods.
const (
	MaxMethods = 64
	maxName    = 128
	maxPeriod  = 24 * time.Hour
	// minKeySize is the smallest key that authenticator apps commonly use.
	minKeySize  = 10
	maxKeySize  = 128
	maxQRSize   = 1024
	maxAttempts = 1000
)

// Algorithms lists the hash functions of TOTP.
func Algorithms() []string { return []string{"SHA1", "SHA256", "SHA512"} }

// Parameters determine the passcodes of a key (RFC 6238).
type Parameters struct {
	Algorithm string        `cbor:"1,keyasint"`
	Digits    int64         `cbor:"2,keyasint"`
	Period    time.Duration `cbor:"3,keyasint"`
	// Skew is the number of periods before and after the present one whose passcodes are valid.
	Skew int64 `cbor:"4,keyasint,omitempty"`
}

func (p Parameters) check() error {
	switch {
	case !slices.Contains(Algorithms(), p.Algorithm):
		return refusal.New(refusal.MFAChoice, "algorithm", "SHA1, SHA256, SHA512")
	case p.Digits != 6 && p.Digits != 8:
		return refusal.New(refusal.MFAChoice, "digits", "6, 8")
	case p.Skew != 0 && p.Skew != 1:
		return refusal.New(refusal.MFAChoice, "skew", "0, 1")
	case p.Period < time.Second || p.Period > maxPeriod || p.Period%time.Second != 0:
		return refusal.New(refusal.MFARange, "period", time.Second, maxPeriod)
	}
	return nil
}

// Method is a TOTP method. Its Parameters apply to the secrets that are generated from now on.
type Method struct {
	ID         string     `cbor:"1,keyasint"`
	Name       string     `cbor:"2,keyasint,omitempty"`
	Issuer     string     `cbor:"3,keyasint"`
	Parameters Parameters `cbor:"4,keyasint"`
	KeySize    int64      `cbor:"5,keyasint"`           // in bytes
	QRSize     int64      `cbor:"6,keyasint,omitempty"` // in pixels; 0: no image
	// MaxAttempts is the number of wrong passcodes that locks an entity out.
	MaxAttempts int64 `cbor:"7,keyasint"`
	// SelfEnrollment lets an entity without any secret get one during a login.
	SelfEnrollment bool   `cbor:"8,keyasint,omitempty"`
	Version        uint64 `cbor:"9,keyasint,omitempty"` // counts the writes
	// Namespace is "" for the root namespace. Since cluster version 9.
	Namespace namespace.ID `cbor:"10,keyasint,omitempty"`
}

// Home returns the namespace of the method.
func (m *Method) Home() namespace.ID { return cmp.Or(m.Namespace, namespace.Root) }

// IsIn reports whether the method belongs to a namespace, which may be namespace.All.
func (m *Method) IsIn(id namespace.ID) bool { return id == namespace.All || id == m.Home() }

// Check returns a refusal if the method is invalid.
func (m *Method) Check() error {
	switch {
	case !validID(m.ID):
		return refusal.New(refusal.MFAName, "method_id", maxName)
	case m.Name != "" && !validName(m.Name):
		return refusal.New(refusal.MFAName, "method_name", maxName)
	case m.Issuer == "" || len(m.Issuer) > maxName ||
		strings.ContainsFunc(m.Issuer, func(r rune) bool { return r == ':' || unicode.IsControl(r) }):
		return refusal.New(refusal.MFAIssuer, maxName)
	case m.KeySize < minKeySize || m.KeySize > maxKeySize:
		return refusal.New(refusal.MFARange, "key_size", minKeySize, maxKeySize)
	case m.QRSize < 0 || m.QRSize > maxQRSize:
		return refusal.New(refusal.MFARange, "qr_size", 0, maxQRSize)
	case m.MaxAttempts < 1 || m.MaxAttempts > maxAttempts:
		return refusal.New(refusal.MFARange, "max_validation_attempts", 1, maxAttempts)
	}
	return m.Parameters.check()
}

// Label returns the name of the method, or its ID if it has none.
func (m *Method) Label() string {
	if m.Name == "" {
		return m.ID
	}
	return m.Name
}

// Footprint returns the estimated memory of the method.
func (m Method) Footprint() int {
	return footprint.TreeEntry + 128 + footprint.Texts(m.ID, m.Name, m.Issuer) + len(m.Namespace)
}

// validName excludes the separators of the header X-Vault-MFA.
func validName(name string) bool {
	return name != "" && len(name) <= maxName && strings.TrimSpace(name) == name &&
		!strings.ContainsFunc(name, func(r rune) bool { return r == ':' || r == ',' || unicode.IsControl(r) })
}

// validID also excludes the separator of SecretKey.
func validID(id string) bool { return validName(id) && !strings.Contains(id, "/") }

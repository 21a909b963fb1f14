// Package quota defines the quotas of a cluster, and finds the one that applies to a request.
//
// Contract: of the quotas of one type, no two have the same Selector, and only the most specific one
// applies to a request. The package holds definitions only. The counts of rate limits are not
// replicated state; package httpapi/limit keeps them.
package quota

import (
	"strings"

	"github.com/tokengrove/grove/fsm/internal/unicode15"
)

// The types of quotas, as the API names them.
const (
	RateLimit  = "rate-limit"
	LeaseCount = "lease-count"
)

// Bounds of the quotas of one type.
const (
	MaxQuotas = 4096
	MaxName   = 128
	MaxPath   = 1024 // of a suffix, a role and an exempt path
)

// Applications takes the place of a mount for the paths that gateways and services check.
const Applications = "app/"

// Scope is the former name of Selector. The fields that hold a Selector keep that name too.
//
// Deprecated: Use Selector.
type Scope = Selector

// Selector selects the requests to which a quota applies. The zero Selector is global. The CBOR
// keys are on disk: never reuse one.
type Selector struct {
	// Mount is the path of a mount with its final slash, a built-in one, or Applications.
	Mount string `cbor:"1,keyasint,omitempty"`
	// Suffix is one path below Mount without a final slash, or a prefix that ends with "*".
	Suffix string `cbor:"2,keyasint,omitempty"`
	// Role is a role of the login method at Mount. It excludes a Suffix.
	Role string `cbor:"3,keyasint,omitempty"`
}

// Path returns the path of the selector as the API shows it, "" for the global selector.
func (s Selector) Path() string { return s.Mount + s.Suffix }

// Global reports whether the selector covers all requests.
func (s Selector) Global() bool { return s.Mount == "" }

// Valid reports whether the parts of the selector fit together and are within their bounds.
func (s Selector) Valid() bool {
	if s.Global() {
		return s == Selector{}
	}
	return strings.HasSuffix(s.Mount, "/") && !strings.HasSuffix(s.Suffix, "/") && (s.Suffix == "" || s.Role == "") &&
		max(len(s.Mount), len(s.Suffix), len(s.Role)) <= MaxPath
}

// Same reports whether two selectors select the same requests.
func (s Selector) Same(other Selector) bool { return s.normalized() == other.normalized() }

// normalized drops the letter case of roles and of the names in the paths of login methods, sys and
// identity, which Grove ignores, and of the paths of applications, which their servers may ignore.
func (s Selector) normalized() Selector {
	if s.Mount == Applications || s.Mount == "sys/" || s.Mount == "identity/" || strings.HasPrefix(s.Mount, "auth/") {
		s.Suffix = unicode15.Fold(s.Suffix)
	}
	s.Role = unicode15.Fold(s.Role)
	return s
}

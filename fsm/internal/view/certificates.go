package view

import (
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/token"
)

// Certificates reads the issued certificates.
type Certificates struct{ of *leases.Certificates }

// Certificates returns the issued certificates.
func (v Scope) Certificates() Certificates { return Certificates{leases.CertificatesOf(v.m)} }

// Find returns the unexpired certificate with that serial in the mount with that UUID.
func (v Certificates) Find(mount, serial string, now token.Instant) (leases.Certificate, bool) {
	return v.of.Find(mount, serial, now)
}

// IsRoot reports whether a serial is that of a self-signed issuer of the mount.
func (v Certificates) IsRoot(mount, serial string) bool { return v.of.IsRoot(mount, serial) }

// View returns an immutable copy in constant time, for listing serials without the machine's lock.
func (v Certificates) View() leases.CertificateView { return v.of.View() }

// Len returns the number of stored certificates, including the issuers.
func (v Certificates) Len() int { return v.of.Table.Len() }

// Tied returns the number of certificates that end with a token, and are not yet revoked.
func (v Certificates) Tied() int { return v.of.Table.Ties() }

package view

import (
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/token"
)

// Certificates reads the issued certificates.
type Certificates struct {
	of *leases.Certificates
	wall
}

// Certificates returns the issued certificates.
func (v Scope) Certificates() Certificates { return Certificates{leases.CertificatesOf(v.m), v.wall} }

// Find returns the unexpired certificate with that serial in the mount with that UUID.
func (v Certificates) Find(mount, serial string, now token.Instant) (leases.Certificate, bool) {
	return copyOfFound(v.of.Find(v.mountUUID(mount), serial, now))
}

// IsRoot reports whether a serial is that of a self-signed issuer of the mount.
func (v Certificates) IsRoot(mount, serial string) bool {
	return v.of.IsRoot(v.mountUUID(mount), serial)
}

// View returns an immutable copy in constant time, for reading all certificates without the machine's lock.
// It is empty outside of the root namespace; see OfMount.
func (v Certificates) View() leases.CertificateView {
	if !seesRoot(v.in) {
		return leases.CertificateView{}
	}
	return v.of.View()
}

// Len returns the number of stored certificates, including the issuers, and 0 outside of the root
// namespace.
func (v Certificates) Len() int {
	if !seesRoot(v.in) {
		return 0
	}
	return v.of.Table.Len()
}

// Tied returns the number of certificates that end with a token, and are not yet revoked.
func (v Certificates) Tied() int { return v.of.Table.Ties() }

// MountCertificates is an immutable copy of the certificates of one mount. It stays valid after its view.
type MountCertificates struct {
	all  leases.CertificateView
	uuid string
}

// OfMount returns the certificates of the mount with that UUID in constant time.
func (v Certificates) OfMount(uuid string) MountCertificates {
	if v.hidesMount(uuid) {
		return MountCertificates{}
	}
	return MountCertificates{v.of.View(), uuid}
}

// Exist reports whether the mount has a certificate or a revocation list.
func (v MountCertificates) Exist() bool { return v.all.HasMount(v.uuid) }

// Serials returns at most limit serials of unexpired certificates behind after, sorted.
func (v MountCertificates) Serials(after string, limit int, now token.Date) []string {
	return v.all.Serials(v.uuid, after, limit, now)
}

// ListedSerials is Serials for the revoked certificates.
func (v MountCertificates) ListedSerials(after string, limit int, now token.Date) []string {
	return v.all.ListedSerials(v.uuid, after, limit, now)
}

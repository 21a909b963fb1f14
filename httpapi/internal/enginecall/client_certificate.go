package enginecall

import (
	"crypto/sha256"
	"crypto/x509"
	"slices"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/httpapi/request"
)

// StoredCertificates returns what the mounts of the local replica store of a chain, in its order. A
// disabled mount keeps its revoked certificates.
func StoredCertificates(rq *request.Context, chain []engine.CertificateRef) (stored []fsm.Certificate) {
	for _, ref := range chain {
		var found []fsm.Certificate
		rq.Node.Store.View(func(m *fsm.Machine) {
			for uuid := range new(m.Certificates().View()).Mounts {
				if c, ok := m.Certificates().Find(uuid, string(ref.Serial), rq.Node.LocalInstant()); ok {
					found = append(found, c)
				}
			}
		})
		for _, c := range found {
			if hasDigest(c.Bytes, ref.Digest) {
				stored = append(stored, c)
			}
		}
	}
	return stored
}

// hasDigest also accepts the digest of the whole certificate; see chainOfLogin.
func hasDigest(der []byte, digest [sha256.Size]byte) bool {
	c, err := x509.ParseCertificate(der)
	return err == nil && (sha256.Sum256(c.RawTBSCertificate) == digest || sha256.Sum256(der) == digest)
}

// issuerRevoker is an engine that records the revocations of its issuers in its storage.
type issuerRevoker interface {
	// RevocationKey returns the storage key that marks a CA as revoked.
	RevocationKey(engine.CertificateRef) string
	// RevokesChain reports whether the mount knows of a revoked CA in a chain or above it.
	RevokesChain(rq *engine.Request, chain []engine.CertificateRef) bool
}

// ChainRevoked implements engine.Request.ChainRevoked.
func ChainRevoked(rq *request.Context, chain []engine.CertificateRef) bool {
	if len(chain) == 0 {
		return false
	}
	return slices.ContainsFunc(StoredCertificates(rq, chain), func(c fsm.Certificate) bool { return c.RevokedAt != 0 }) ||
		hasRevokedIssuer(rq, chain) || hasIssuerRevokedByDisabledMount(rq, chain)
}

func hasRevokedIssuer(rq *request.Context, chain []engine.CertificateRef) bool {
	var mounts ordered.Tree[mount.Mount]
	rq.Node.Store.View(func(m *fsm.Machine) { mounts = ordered.Tree[mount.Mount](m.MountTable().ByPath()) })
	for _, mt := range ordered.All(mounts) {
		if t := rq.Node.Engines.Of(&mt); t != nil {
			if e, ok := t.Engine.(issuerRevoker); ok && e.RevokesChain(ReadMount(rq, new(mt)), chain) {
				return true
			}
		}
	}
	return false
}

func hasIssuerRevokedByDisabledMount(rq *request.Context, chain []engine.CertificateRef) bool {
	var keys []string
	for _, t := range rq.Node.Engines.Secrets { // order: fills a set
		if e, ok := t.Engine.(issuerRevoker); ok {
			for _, ref := range chain {
				keys = append(keys, e.RevocationKey(ref))
			}
		}
	}
	for _, ended := range (certificateTable{rq: rq}).view().EndedIssuers() {
		if slices.Contains(keys, ended.Key) {
			return true
		}
	}
	return false
}

func (c callbacks) chainRevoked(chain []engine.CertificateRef) bool { return ChainRevoked(c.rq, chain) }

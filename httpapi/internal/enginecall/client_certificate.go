package enginecall

import (
	"bytes"
	"crypto/sha256"
	"crypto/x509"
	"slices"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/httpapi/request"
)

// certificateAuthority is an engine whose certificates can log in.
type certificateAuthority interface {
	// RevocationKey returns the storage key that marks a CA as revoked.
	RevocationKey(ca engine.CertificateRef) string
	HasKeyOf(rq *engine.Request, issuer string) bool
	IssuerNamed(rq *engine.Request, issuer string) (ca engine.CertificateRef, found bool)
}

// authorityMount is an enabled mount of a certificateAuthority.
type authorityMount struct {
	certificateAuthority
	call *engine.Request
}

// chainReader looks the certificates of a client up in all mounts of the local replica. Any mount can
// import a public certificate and revoke it, so a mount speaks only for what it has signed or could sign.
type chainReader struct {
	rq     *request.Context
	mounts map[string]authorityMount // by UUID
}

func newChainReader(rq *request.Context) chainReader {
	r := chainReader{rq, map[string]authorityMount{}}
	var mounts ordered.Tree[mount.Mount]
	rq.Node.Store.View(func(m *fsm.Machine) { mounts = ordered.Tree[mount.Mount](m.MountTable().ByPath()) })
	for _, mt := range ordered.All(mounts) {
		if t := rq.Node.Engines.Of(&mt); t != nil {
			if e, ok := t.Engine.(certificateAuthority); ok {
				r.mounts[mt.UUID] = authorityMount{e, ReadMount(rq, new(mt))}
			}
		}
	}
	return r
}

// StoredCertificates returns what the mounts of the local replica store of a chain, in its order. A
// disabled mount keeps its revoked certificates.
func StoredCertificates(rq *request.Context, chain []engine.CertificateRef) (stored []fsm.Certificate) {
	if len(chain) == 0 {
		return nil
	}
	r := newChainReader(rq)
	for _, ref := range chain {
		stored = append(stored, r.findRows(ref)...)
	}
	return stored
}

func (r chainReader) findRows(ref engine.CertificateRef) (rows []fsm.Certificate) {
	r.rq.Node.Store.View(func(m *fsm.Machine) {
		for uuid := range new(m.Certificates().View()).Mounts {
			if c, ok := m.Certificates().Find(uuid, string(ref.Serial), r.rq.Node.LocalInstant()); ok {
				rows = append(rows, c)
			}
		}
	})
	return slices.DeleteFunc(rows, func(c fsm.Certificate) bool { return !refersTo(ref, c.Bytes) || r.isForeign(&c) })
}

// refersTo also accepts the digest of the whole certificate; see chainOfLogin.
func refersTo(ref engine.CertificateRef, der []byte) bool {
	c, err := x509.ParseCertificate(der)
	if err != nil {
		return false
	}
	own := engine.CertificateRefOf(c)
	return own.Digest == ref.Digest && own.Signature == ref.Signature || sha256.Sum256(der) == ref.Digest
}

// isForeign reports whether a mount has stored a certificate without the key of its issuer, and still lacks it.
func (r chainReader) isForeign(c *fsm.Certificate) bool {
	mt, enabled := r.mounts[c.Mount]
	return c.Role == engine.KeylessRole && (!enabled || !mt.HasKeyOf(mt.call, c.Issuer))
}

// maxChain bounds the search among CAs that have signed each other.
const maxChain = 16

// ChainRevoked implements engine.Request.ChainRevoked. A chain ends at the certificate that the login
// method trusts, so the search continues with the issuers of that one.
func ChainRevoked(rq *request.Context, chain []engine.CertificateRef) bool {
	if len(chain) == 0 {
		return false
	}
	r := newChainReader(rq)
	for i := 0; i < len(chain); i++ {
		rows := r.findRows(chain[i])
		if slices.ContainsFunc(rows, func(c fsm.Certificate) bool { return c.RevokedAt != 0 }) ||
			r.isRevokedIssuer(chain[i]) {
			return true
		}
		if i == len(chain)-1 && i < maxChain && len(rows) > 0 {
			if ca, found := r.issuerOf(&rows[0]); found {
				chain = append(slices.Clip(chain), ca)
			}
		}
	}
	return hasIssuerRevokedByDisabledMount(rq, chain)
}

// issuerOf finds no issuer for a root.
func (r chainReader) issuerOf(row *fsm.Certificate) (ca engine.CertificateRef, found bool) {
	mt, enabled := r.mounts[row.Mount]
	if c, err := x509.ParseCertificate(row.Bytes); !enabled || err != nil || bytes.Equal(c.RawIssuer, c.RawSubject) {
		return ca, false
	}
	return mt.IssuerNamed(mt.call, row.Issuer)
}

// isRevokedIssuer finds the revocations that are on no CRL: those of a root, and of a CA whose parent is
// elsewhere.
func (r chainReader) isRevokedIssuer(ca engine.CertificateRef) bool {
	for _, mt := range r.mounts { // order: any one decides
		if _, marked := mt.call.Storage.Peek(mt.RevocationKey(ca)); marked {
			return true
		}
	}
	return false
}

func hasIssuerRevokedByDisabledMount(rq *request.Context, chain []engine.CertificateRef) bool {
	var keys []string
	for _, t := range rq.Node.Engines.Secrets { // order: fills a set
		if e, ok := t.Engine.(certificateAuthority); ok {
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

package pki

import (
	"crypto/sha256"
	"crypto/x509"
	"slices"

	"github.com/tokengrove/grove/engine"
)

// RevocationKey returns the storage key that marks a CA as revoked.
func (*Engine) RevocationKey(ca engine.CertificateRef) string {
	return revokedPrefix + idOfDigest(ca.Digest)
}

// HasKeyOf reports whether a CA is an issuer of the mount with a key.
func (e *Engine) HasKeyOf(rq *engine.Request, ca engine.CertificateRef) bool {
	a, err := e.authority(rq)
	return err == nil && slices.ContainsFunc(a.Issuers, func(i *issuer) bool {
		return i.key != nil && sha256.Sum256(i.cert.RawTBSCertificate) == ca.Digest
	})
}

// IssuerNamed returns the CA for an engine.Certificate.Issuer, if the mount still has it.
func (e *Engine) IssuerNamed(rq *engine.Request, signer string) (ca engine.CertificateRef, found bool) {
	if a, err := e.authority(rq); err == nil {
		if i := a.issuerFor(signerID(signer)); i != nil {
			return engine.CertificateRefs([]*x509.Certificate{i.cert})[0], true
		}
	}
	return ca, false
}

func barsLogin(rq *engine.Request, asOwner bool) bool {
	return rq.Client.MayObtainLogin != nil && !rq.Client.MayObtainLogin(asOwner)
}

// namesOwner reports whether the role allows the names only by the caller's entity or display name.
func (r *nameRules) namesOwner(caller engine.Client, n names) bool {
	caller.Identity, caller.DisplayName = nil, ""
	n.dns, n.emails = slices.Clone(n.dns), slices.Clone(n.emails) // allow may omit some
	return r.allow(&caller, &n) != nil
}

// warnOfBarredLogin is silent for a certificate that no TLS client could use.
func (d *draft) warnOfBarredLogin() {
	if d.noLogin && (len(d.ExtKeyUsage) == 0 || slices.Contains(d.ExtKeyUsage, x509.ExtKeyUsageClientAuth) ||
		slices.Contains(d.ExtKeyUsage, x509.ExtKeyUsageAny)) {
		d.warn("This certificate cannot log in at Grove, because the login would escape the limits of your token. " +
			"Other systems accept it.")
	}
}

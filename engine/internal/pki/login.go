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

// RevokesChain reports whether the mount has revoked an issuer in the chain of a login, or knows of a
// revoked CA above its end. Any mount can import a public certificate, so a mount speaks only for the
// certificates that it has signed or whose keys it has.
func (e *Engine) RevokesChain(rq *engine.Request, chain []engine.CertificateRef) bool {
	for n, ref := range chain {
		_, marked := rq.Storage.Peek(e.RevocationKey(ref))
		signer, isLast := storedSigner(rq, ref), n == len(chain)-1
		if !marked && (signer == "" || !isLast) {
			continue
		}
		a, err := e.authority(rq)
		if err != nil {
			return true
		}
		hasKey := func(i *issuer) bool { return i.key != nil && i.revocationEntry() == e.RevocationKey(ref) }
		if marked && (signer != "" || slices.ContainsFunc(a.Issuers, hasKey)) ||
			isLast && e.revokedAncestor(rq, a, a.issuerFor(signer), nil) != nil {
			return true
		}
	}
	return false
}

// storedSigner returns the signer of a certificate that the mount stores, or "".
func storedSigner(rq *engine.Request, ref engine.CertificateRef) signerID {
	stored, found := rq.Certificates.Find(engine.Serial(ref.Serial))
	if !found {
		return ""
	}
	if c, err := x509.ParseCertificate(stored.Bytes); err != nil || sha256.Sum256(c.RawTBSCertificate) != ref.Digest {
		return ""
	}
	return signerID(stored.Issuer)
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

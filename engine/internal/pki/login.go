package pki

import (
	"crypto/x509"
	"slices"

	"github.com/tokengrove/grove/engine"
)

// RevocationKey returns the storage key with which a mount that has the key of a CA marks it as revoked.
func (*Engine) RevocationKey(ca engine.CertificateRef) string {
	return revokedPrefix + idOfDigest(ca.Digest)
}

// HasKeyOf reports whether the mount has the key for an engine.Certificate.Issuer.
func (e *Engine) HasKeyOf(rq *engine.Request, signer string) bool {
	a, err := e.authority(rq)
	return err == nil && a.hasKeyOf(signerID(signer))
}

func (a *authority) hasKeyOf(signer signerID) bool {
	i := a.issuerFor(signer)
	return i != nil && i.key != nil
}

// recordOfReceived is recordOf for a certificate that a client has sent.
func (a *authority) recordOfReceived(c *x509.Certificate, signer signerID) engine.Certificate {
	record := recordOf(c, signer, namesOf(c))
	if !a.hasKeyOf(signer) {
		record.Role = engine.KeylessRole
	}
	return record
}

// IssuerNamed returns the CA for an engine.Certificate.Issuer, if the mount still has it.
func (e *Engine) IssuerNamed(rq *engine.Request, signer string) (ca engine.CertificateRef, found bool) {
	if a, err := e.authority(rq); err == nil {
		if i := a.issuerFor(signerID(signer)); i != nil {
			return engine.CertificateRefOf(i.cert), true
		}
	}
	return ca, false
}

func loginBar(rq *engine.Request, asOwner bool) engine.LoginBar {
	if rq.Client.LoginBar == nil {
		return engine.NoBar
	}
	return rq.Client.LoginBar(asOwner)
}

// namesOwner reports whether the role allows the names only by the caller's entity or display name.
func (r *nameRules) namesOwner(caller engine.Client, n names) bool {
	caller.Identity, caller.DisplayName = nil, ""
	n.dns, n.emails = slices.Clone(n.dns), slices.Clone(n.emails) // allow may omit some
	return r.allow(&caller, &n) != nil
}

// warnOfBarredLogin is silent for a certificate that no TLS client could use.
func (d *draft) warnOfBarredLogin() {
	isBarred := func(i *issuer) bool { return engine.SerialOf(i.cert.SerialNumber).HasBar(engine.BarAll) }
	switch {
	case len(d.ExtKeyUsage) > 0 && !slices.Contains(d.ExtKeyUsage, x509.ExtKeyUsageClientAuth) &&
		!slices.Contains(d.ExtKeyUsage, x509.ExtKeyUsageAny):
	case d.bar == engine.BarAll:
		d.warn("This certificate cannot log in at Grove, because the login would escape the limits of your token. " +
			"Other systems accept it.")
	case slices.ContainsFunc(d.authority.chain(d.issuer), isBarred):
		d.warn("A token with limits has obtained an authority above this certificate. The certificate cannot log in " +
			"at Grove unless an entry of the login method has that authority itself.")
	}
}

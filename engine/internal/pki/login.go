package pki

import (
	"crypto/x509"
	"slices"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/token"
)

// trustedBelowWarning accompanies the revocation of a CA.
const trustedBelowWarning = "An entry of the login method cert that has a certificate below this authority " +
	"still accepts it: revoke that certificate too, or delete the entry."

// RevocationKeys returns the storage keys that mark a certificate as revoked: by a mount with its own
// key, and by a mount with the key of its issuer.
func (*Engine) RevocationKeys(c engine.CertificateRef) []string {
	return []string{revokedPrefix + idOfDigest(c.Digest), revokedBySignerEntry(c)}
}

func revokedBySignerEntry(c engine.CertificateRef) string {
	return revokedPrefix + idOf(c.Digest[:], c.Signature[:])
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

// recordRevocation revokes a certificate. Logins ignore a row that was stored without the issuer's key,
// and rows never change, so a later revocation with the key leaves a mark.
func (a *authority) recordRevocation(rq *engine.Request, c *x509.Certificate, signer signerID) (token.Instant, error) {
	record := a.recordOfReceived(c, signer)
	stored, found := rq.Certificates.Find(record.Serial)
	at, err := rq.Certificates.RevokeCertificate(record)
	if err == nil && found && stored.Role == engine.KeylessRole && a.hasKeyOf(signer) {
		err = rq.Storage.Save(revokedBySignerEntry(engine.CertificateRefOf(c)), rq.Time(at).Unix())
	}
	return at, err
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

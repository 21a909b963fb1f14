package migrate

import (
	"cmp"
	"crypto/x509"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

const (
	sharedKeyAdvice = "Grove has the key of an issuer that may have valid certificates at the old server. Grove's " +
		"CRL lacks their later revocations, its OCSP does not know of them, and the old server's CRL lacks Grove's " +
		"revocations. Keep CRL and OCSP of this issuer at the old server, and issue in Grove with a new issuer."
	leasedAdvice = "The old server may have certificates that it revokes when their tokens end, which only its own " +
		"CRL and OCSP show. Keep both at the old server until these certificates have expired."
	copiedCertificatesAdvice = "Grove stores the old server's valid certificates, so that clients such as the Secrets " +
		"Operator can revoke them by serial number. The old server's CRL and OCSP do not show these revocations, " +
		"and Grove's need the issuer's key. Revoke a stolen certificate at the old server too."
	unstoredAdvice = "The old server has roles with no_store, whose certificates Grove cannot know. Revoke those with " +
		"the field certificate: a request with serial_number revokes nothing, although it can get status 200."
)

// copyCertificates stores the old server's valid certificates, so that Grove can revoke them by serial number.
func (p *pkiMount) copyCertificates() error {
	folder := p.path + "certs/"
	old, err := p.list(p.Old, folder)
	if err != nil {
		return p.ignoreRefusal(folder, err)
	}
	present, err := p.list(p.New, folder)
	if err != nil {
		return err
	}
	separators := strings.NewReplacer(":", "", "-", "")
	stored := map[string]bool{}
	for _, path := range present {
		stored[separators.Replace(path)] = true
	}
	var missing []string
	for _, path := range old {
		if !stored[separators.Replace(path)] {
			missing = append(missing, p.path+"cert/"+path[len(folder):])
		}
	}
	p.copyEach(EngineEntries, missing, p.copyCertificate)
	return nil
}

func (p *pkiMount) copyCertificate(path string) (outcome, error) {
	old, err := p.read(p.Old, path, nil)
	c := parseCertificate(old.text("certificate"))
	switch {
	case old == nil:
		return unchanged, err
	case old.integer("revocation_time") != 0, findIssuer(p.old, c).cert != nil: // other steps copy them
		return unchanged, nil
	case c != nil && time.Until(c.NotAfter) < time.Minute: // it could expire before it arrives
		return unchanged, nil
	case c == nil || !p.hasIssuerOf(c):
		p.note(path, "Grove cannot read these certificates or lacks their issuers, so only the old server can revoke them.")
		return unchanged, nil
	}
	p.add(p.advice, p.path+"certs/", copiedCertificatesAdvice)
	return created, p.write(path, p.path+"certs/import", old.pick("certificate"))
}

func (p *pkiMount) hasIssuerOf(c *x509.Certificate) bool {
	return slices.ContainsFunc(p.old, func(i pkiIssuer) bool { return i.hasSigned(c) && p.exists(i.path) })
}

// listLiveCertificates reports that Grove must not answer for the old server's certificates yet.
func (p *pkiMount) listLiveCertificates() error {
	leasing, unstored, err := p.inspectOldRoles()
	if err != nil {
		return err
	}
	if unstored {
		p.add(p.advice, p.path+"roles/", unstoredAdvice)
	}
	leases, err := p.list(p.Old, "sys/leases/lookup/"+p.path) // they outlast a change of their role
	if err != nil && !isRefusal(err) {
		return err
	}
	leased := len(leases) > 0
	if leasing && !leased {
		if leased, err = p.hasLiveCertificate(func(*x509.Certificate) bool { return true }); err != nil {
			return err
		}
	}
	if leased {
		p.differ(LiveCertificates, p.path+"certs/", leasedAdvice)
	}
	return p.listSharedKeys(unstored)
}

// inspectOldRoles reports whether a role ties certificates to tokens, and whether one does not store them.
func (p *pkiMount) inspectOldRoles() (leasing, unstored bool, err error) {
	paths, err := p.listOptional(p.path + "roles/")
	for _, path := range paths {
		role, readErr := p.readOptional(p.Old, path)
		leasing = leasing || role.flag("generate_lease") || role.flag("revoke_with_token")
		unstored, err = unstored || role.flag("no_store"), cmp.Or(err, readErr)
	}
	return leasing, unstored, err
}

// listSharedKeys reports live certificates of the issuers for which both servers can sign.
func (p *pkiMount) listSharedKeys(unstored bool) error {
	present, err := p.readIssuers(p.New)
	signers := slices.DeleteFunc(present, func(i pkiIssuer) bool { return i.text("key_id") == "" })
	if err != nil || len(signers) == 0 {
		return err
	}
	// No list has the certificates of a role with no_store.
	live := unstored && slices.ContainsFunc(p.old, func(i pkiIssuer) bool { return findIssuer(signers, i.cert).cert != nil })
	if !live {
		live, err = p.hasLiveCertificate(func(c *x509.Certificate) bool {
			return slices.ContainsFunc(signers, func(i pkiIssuer) bool { return i.hasSigned(c) })
		})
	}
	if live {
		p.differ(LiveCertificates, p.path+"certs/", sharedKeyAdvice)
	}
	return err
}

// hasLiveCertificate reports whether the old server may have a matching certificate that is not expired,
// revoked or a root. It takes a certificate that it cannot read for such a one.
func (p *pkiMount) hasLiveCertificate(matches func(*x509.Certificate) bool) (bool, error) {
	folder := p.path + "certs/"
	paths, err := p.list(p.Old, folder)
	if isRefusal(err) {
		return true, nil
	}
	var found atomic.Bool
	p.inParallel(paths, func(path string) {
		if found.Load() {
			return
		}
		data, err := p.read(p.Old, p.path+"cert/"+path[len(folder):], nil)
		if err != nil && !isRefusal(err) {
			p.abort(err)
		}
		if data == nil && err == nil || data.integer("revocation_time") != 0 {
			return
		}
		c := parseCertificate(data.text("certificate"))
		if c == nil || time.Now().Before(c.NotAfter) && c.CheckSignatureFrom(c) != nil && matches(c) {
			found.Store(true)
		}
	})
	return found.Load(), err
}

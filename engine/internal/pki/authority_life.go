package pki

import (
	"crypto/x509"
	"slices"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/internal/certlife"
)

// ResolveIssuers returns the engine.Certificate.Issuer of the issuer with a name or an ID, or those of
// all issuers for "*".
func (e *Engine) ResolveIssuers(rq *engine.Request, ref string) (signers []string, err error) {
	a, err := e.authority(rq)
	if err != nil {
		return nil, err
	}
	named := a.findIssuer(ref)
	for _, i := range a.Issuers {
		if i == named || ref == "*" {
			signers = append(signers, string(i.signer))
		}
	}
	return signers, nil
}

// ActiveIssuers visits the issuers that the mount is set to issue with, including expired ones.
func (e *Engine) ActiveIssuers(tx *engine.Tx, visit func(id string, c *x509.Certificate)) error {
	a, err := loadAuthority(tx, decodeIssuer)
	if err != nil {
		return err
	}
	for _, i := range a.Issuers {
		if i.key != nil && i.RevokedAt == 0 && slices.Contains(i.Usage, usageIssuing) {
			visit(string(i.ID), i.cert)
		}
	}
	return nil
}

// IssuersWithoutCRL visits the active issuers that have no key usages, and may not sign CRLs. Releases before 0.7.0
// have stored imported ones that way.
func (e *Engine) IssuersWithoutCRL(tx *engine.Tx, visit func(id string, c *x509.Certificate)) error {
	a, err := loadAuthority(tx, decodeIssuer)
	if err != nil {
		return err
	}
	for _, i := range a.Issuers {
		if i.RevokedAt == 0 && i.can(usageIssuing) && i.cert.KeyUsage == 0 && !i.can(usageCRL) {
			visit(string(i.ID), i.cert)
		}
	}
	return nil
}

func (a *authority) workingIssuers() (working certlife.Issuers) {
	for _, i := range a.Issuers {
		if i.RevokedAt != 0 {
			continue
		}
		if working.All = append(working.All, string(i.signer)); i.ID == a.DefaultIssuer {
			working.Default = string(i.signer)
		}
	}
	return working
}

// issuerFor returns the newest issuer of a signer, preferring those that are not revoked, or nil.
func (a *authority) issuerFor(signer signerID) (best *issuer) {
	for _, i := range a.bySigner[signer] {
		if best == nil || i.RevokedAt == 0 {
			best = i
		}
	}
	return best
}

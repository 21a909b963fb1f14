package pki

import (
	"context"
	"crypto/x509"
	"errors"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/internal/certparse"
)

var (
	revokeFields        = engine.Fields{"serial_number": engine.Text, "certificate": engine.Text}
	revokeWithKeyFields = revokeFields.With(engine.Fields{"private_key": engine.Text})
)

// revoke returns the handler that revokes a certificate. With needsKey, the caller must have its
// private key.
func (e *Engine) revoke(needsKey bool) engine.Handler {
	return func(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
		a, err := e.authority(rq)
		if err != nil {
			return nil, err
		}
		c, signer, err := a.certificateToRevoke(rq)
		if errors.Is(err, errForgotten) { // the command line knows the start of this warning
			return &engine.Response{Warnings: []string{"Nothing was revoked: the certificate has expired, or this mount has " +
				"never stored it. If it is still valid, check the mount, or send it in the field certificate."}}, nil
		}
		if err != nil {
			return nil, err
		}
		if needsKey {
			if err := checkPossession(ctx, rq, c); err != nil {
				return nil, err
			}
		}
		if i := find(a.Issuers, func(i *issuer) bool { return i.cert.Equal(c) }); i != nil {
			return nil, engine.Invalid("the certificate is an issuer of this mount: use issuer/%s/revoke", i.ID)
		}
		if isExpired(rq, c) {
			return &engine.Response{Warnings: []string{"The certificate has expired, so it needs no revocation."}}, nil
		}
		at, err := a.recordRevocation(rq, c, signer)
		data := map[string]any{"state": "revoked"}
		addRevocationTime(data, rq.Time(at))
		warnings := a.crlWarnings(signer)
		if c.IsCA {
			warnings = append(warnings, trustedBelowWarning)
		}
		return &engine.Response{Data: data, Warnings: warnings}, err
	}
}

func isExpired(rq *engine.Request, c *x509.Certificate) bool { return !c.NotAfter.After(rq.RealNow()) }

// errForgotten stands for an unknown serial number that may be that of an expired certificate.
// Expired certificates leave no trace, and clients that revoke the previous certificate at each renewal
// start over after an error.
var errForgotten = errors.New("the certificate may have expired")

// signedCertificate returns the field certificate, which an issuer of the mount must have signed.
func (a *authority) signedCertificate(rq *engine.Request) (*x509.Certificate, signerID, error) {
	c, err := requestedCertificate(rq)
	if err != nil {
		return nil, "", err
	}
	i := a.issuerOf(c)
	if i == nil {
		return nil, "", engine.Invalid("no issuer of this mount has signed the certificate")
	}
	return c, i.signer, nil
}

// certificateToRevoke returns a stored certificate, or one that an issuer of the mount has signed.
func (a *authority) certificateToRevoke(rq *engine.Request) (*x509.Certificate, signerID, error) {
	if (rq.Text("serial_number") == "") == (rq.Text("certificate") == "") {
		return nil, "", engine.Invalid("the request needs either serial_number or certificate")
	}
	if rq.Text("certificate") != "" {
		return a.signedCertificate(rq)
	}
	serial, err := engine.ParseSerial(rq.Text("serial_number"))
	if err != nil {
		return nil, "", err
	}
	stored, found := rq.Certificates.Find(serial)
	switch {
	case !found && a.mayHaveExpired(rq, serial):
		return nil, "", errForgotten
	case !found:
		return nil, "", engine.Invalid("certificate with serial %s not found: "+
			"check the number and the mount; if its role has no_store, send it in the field certificate", serial)
	}
	c, err := certparse.Certificate(stored.Bytes)
	return c, signerID(stored.Issuer), err
}

func checkPossession(ctx context.Context, rq *engine.Request, c *x509.Certificate) error {
	block, err := firstBlock(rq, "private_key", pemPrivateKey)
	if err != nil {
		return err
	}
	leave, err := rq.AwaitCPU(ctx, engine.ShortWork)
	if err != nil {
		return err
	}
	defer leave()
	private, err := parsePrivateKey(block)
	if err == nil && !samePublicKey(private.Public(), c.PublicKey) {
		return engine.Invalid("the private key does not belong to the certificate")
	}
	return err
}

// revokeIssuer stops an issuer from issuing, and puts it on the CRL of its parent in this mount.
func revokeIssuer(_ context.Context, a *authority, rq *engine.Request) (*engine.Response, error) {
	i, err := a.issuer(rq.Text("issuer_ref"))
	if err != nil {
		return nil, err
	}
	if i.RevokedAt == 0 {
		i.RevokedAt = rq.RealNow().Unix()
		i.dropImpossibleUsages()
	}
	if err := rq.Storage.Save(i.revocationEntry(i.key != nil), i.RevokedAt); err != nil {
		return nil, err
	}
	rs, err := a.describeIssuer(i)
	if err != nil {
		return nil, err
	}
	parent := find(a.Issuers, func(p *issuer) bool { return p.signer == i.SignedBy && p.key != nil })
	switch {
	case i.isRoot():
		rs.Warnings = []string{"No CRL can revoke a root: remove it from the trust stores of its clients."}
	case parent == nil:
		rs.Warnings = []string{"This mount cannot sign for the parent of the issuer: revoke its certificate there, too."}
	case !isExpired(rq, i.cert):
		_, err = a.recordRevocation(rq, i.cert, parent.signer)
	}
	rs.Warnings = append(rs.Warnings, trustedBelowWarning)
	return rs, err
}

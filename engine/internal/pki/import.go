package pki

import (
	"context"
	"crypto"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
)

// bundle is the content of a series of PEM blocks.
type bundle struct {
	certificates []*x509.Certificate
	keys         []crypto.Signer
}

func parseBundle(rq *engine.Request, field string) (b bundle, err error) {
	blocks, err := blocksOf(rq, field)
	if err != nil {
		return b, err
	}
	for _, block := range blocks {
		switch {
		case strings.HasPrefix(block.Type, "EC PARAM"), block.Type == pemCRL:
		case strings.HasSuffix(block.Type, pemPrivateKey):
			private, err := parsePrivateKey(block)
			if err != nil {
				return b, err
			}
			b.keys = append(b.keys, private)
		case block.Type != pemCertificate:
			return b, engine.Invalid("the field %s must hold certificates or private keys, got a %s", field, block.Type)
		default:
			c, err := parseCACertificate(block)
			if err != nil {
				return b, err
			}
			b.certificates = append(b.certificates, c)
		}
	}
	return b, nil
}

func parseCACertificate(block *pem.Block) (*x509.Certificate, error) {
	c, err := parseCertificate(block)
	if err != nil {
		return nil, err
	}
	if !c.IsCA {
		return nil, engine.Invalid("the certificate of %.200q is not that of a CA", c.Subject)
	}
	// An old ancestor may have a key with which Grove would not sign. Only the cost is bounded.
	if k, ok := c.PublicKey.(*rsa.PublicKey); ok && k.N.BitLen() > maxRSABits {
		_, err = specOf(k)
	}
	return c, err
}

// importBundle returns the handler that imports the certificates in a field, and perhaps its keys.
func importBundle(field string, withKeys bool) changeHandler {
	return func(ctx context.Context, a *authority, rq *engine.Request) (*engine.Response, error) {
		leave, err := rq.AwaitCPU(ctx, engine.ShortWork)
		if err != nil {
			return nil, err
		}
		defer leave()
		b, err := parseBundle(rq, field)
		if err != nil {
			return nil, err
		}
		if len(b.keys) > 0 && !withKeys {
			return nil, engine.Invalid("this path takes only certificates: import keys at issuers/import/bundle")
		}
		return a.addBundle(ctx, rq, b)
	}
}

func (a *authority) addBundle(ctx context.Context, rq *engine.Request, b bundle) (*engine.Response, error) {
	keys, issuers, mapping := map[bool][]keyID{}, map[bool][]issuerID{}, map[issuerID]keyID{}
	for _, private := range b.keys {
		if err := a.admitKey(private, ""); err != nil {
			return nil, err
		}
		k, added, err := a.addKey(rq, private, "")
		if err != nil {
			return nil, err
		}
		keys[added] = append(keys[added], k.ID)
	}
	earlier := len(a.Issuers)
	for _, c := range b.certificates {
		i, added, err := a.addIssuer(rq, c, "")
		if err != nil {
			return nil, err
		}
		if _, repeated := mapping[i.ID]; !repeated {
			issuers[added], mapping[i.ID] = append(issuers[added], i.ID), i.keyID()
		}
	}
	if err := a.findParents(ctx, earlier); err != nil {
		return nil, err
	}
	rs := &engine.Response{Data: map[string]any{
		"imported_keys": keys[true], "existing_keys": keys[false],
		"imported_issuers": issuers[true], "existing_issuers": issuers[false], "mapping": mapping,
	}}
	if a.DefaultIssuer == "" {
		rs.Warnings = []string{"The mount has no default issuer, because it has the private key of none of them."}
	}
	signer := find(a.Issuers[earlier:], func(i *issuer) bool { return i.key != nil })
	if signer != nil && !slices.Contains(issuers[true], a.DefaultIssuer) {
		rs.Warnings = append(rs.Warnings, a.notDefaultWarning(signer))
	}
	for _, i := range a.Issuers {
		if mapping[i.ID] != "" || slices.Contains(keys[true], i.keyID()) {
			rs.Warnings = append(rs.Warnings, a.crlWarnings(i.signer)...)
		}
	}
	return rs, nil
}

func importKey(ctx context.Context, a *authority, rq *engine.Request) (*engine.Response, error) {
	leave, err := rq.AwaitCPU(ctx, engine.ShortWork)
	if err != nil {
		return nil, err
	}
	defer leave()
	b, err := parseBundle(rq, "pem_bundle")
	if err != nil {
		return nil, err
	}
	if len(b.keys) != 1 || len(b.certificates) > 0 {
		return nil, engine.Invalid("pem_bundle must hold one private key and nothing else")
	}
	if err := a.checkNewNames(rq); err != nil {
		return nil, err
	}
	if err := a.admitKey(b.keys[0], rq.Text("key_name")); err != nil {
		return nil, err
	}
	k, added, err := a.addKey(rq, b.keys[0], rq.Text("key_name"))
	if err != nil {
		return nil, err
	}
	rs := &engine.Response{Data: k.describe()}
	if !added {
		rs.Warnings = []string{"The mount has this key already, and keeps its name."}
	}
	return rs, nil
}

// importCertificate stores a certificate that an issuer of the mount has signed at another server, so
// that its serial number is enough to revoke it.
func importCertificate(a *authority, rq *engine.Request) (*engine.Response, error) {
	c, signer, err := a.signedCertificate(rq)
	if err != nil {
		return nil, err
	}
	record := a.recordOfReceived(c, signer)
	rs := &engine.Response{Data: map[string]any{"serial_number": record.Serial.String()}}
	switch stored, found := rq.Certificates.Find(record.Serial); {
	case isExpired(rq, c):
		rs.Warnings = []string{"The certificate has expired, so it is not stored."}
	case !found:
		rq.Certificates.Add(record)
	case stored.Issuer != record.Issuer:
		return nil, engine.Invalid("a certificate of another issuer has the serial number %s in this mount", record.Serial)
	}
	return rs, nil
}

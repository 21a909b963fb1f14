package pki

import (
	"cmp"
	"crypto"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/internal/certparse"
	"github.com/tokengrove/grove/internal/pemfile"
)

// The types of PEM blocks.
const (
	pemCertificate = pemfile.Certificate
	pemCSR         = pemfile.Request
	pemCRL         = pemfile.CRL
	pemPrivateKey  = pemfile.PrivateKey
)

// maxDERBytes bounds a certificate or a CSR, whether a caller sends it or Grove creates it. Its PEM
// fits into a field of a request.
const maxDERBytes = 512 << 10

// outputFormat holds the fields format and private_key_format.
type outputFormat struct{ der, bundle, pkcs8 bool }

var formatFields = engine.Fields{"format": engine.Text, "private_key_format": engine.Text}

func requestedFormat(rq *engine.Request) (outputFormat, error) {
	format, pkcs8 := cmp.Or(rq.Text("format"), "pem"), rq.Text("private_key_format") == "pkcs8"
	return outputFormat{der: format == "der", bundle: format == "pem_bundle", pkcs8: pkcs8},
		checkChoice("format", format, "pem", "der", "pem_bundle")
}

// encode returns base64, or PEM without the final line break.
func (f outputFormat) encode(blockType string, der []byte) string {
	if f.der {
		return base64.StdEncoding.EncodeToString(der)
	}
	return strings.TrimSuffix(toPEM(blockType, der), "\n")
}

// addPrivateKey adds a key to a response. A bundle also has it at the start of the named field.
func (f outputFormat) addPrivateKey(data map[string]any, bundleField string, private crypto.Signer) error {
	block, err := marshalPrivateKey(private, f.pkcs8)
	if err != nil {
		return err
	}
	spec, err := specOf(private.Public())
	text := f.encode(block.Type, block.Bytes)
	data["private_key"], data["private_key_type"] = text, spec.Type
	if rest, ok := data[bundleField].(string); ok && f.bundle {
		data[bundleField] = text + "\n" + rest
	}
	return err
}

func toPEM(blockType string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: blockType, Bytes: der}))
}

// maxFileBytes bounds a field that holds a file.
const maxFileBytes = 1 << 20

// blocksOf is pemfile.Decode for a field.
func blocksOf(rq *engine.Request, field string) ([]*pem.Block, error) {
	if n := len(rq.Text(field)); n > maxFileBytes {
		return nil, engine.Invalid("the field %s may have %d bytes, got %d", field, maxFileBytes, n)
	}
	blocks, err := pemfile.Decode(rq.Text(field))
	if err != nil {
		return blocks, engine.Invalid("cannot read the field %s: %v", field, err)
	}
	return blocks, nil
}

// firstBlock returns the first block of a type in a field, which may hold a whole bundle.
func firstBlock(rq *engine.Request, field, blockType string) (*pem.Block, error) {
	blocks, err := blocksOf(rq, field)
	if b := find(blocks, func(b *pem.Block) bool { return strings.HasSuffix(b.Type, blockType) }); b != nil {
		return b, nil
	}
	if err != nil {
		return nil, err
	}
	return nil, engine.Invalid("the field %s must hold a %s, got a %s", field, blockType, blocks[0].Type)
}

func parseCertificate(b *pem.Block) (*x509.Certificate, error) {
	if len(b.Bytes) > maxDERBytes {
		return nil, engine.Invalid("a certificate may have %d bytes, got %d", maxDERBytes, len(b.Bytes))
	}
	c, err := certparse.Certificate(b.Bytes)
	if err != nil {
		return nil, engine.Invalid("cannot parse the certificate: %.200s", err)
	}
	return c, nil
}

// requestedCertificate returns the field certificate.
func requestedCertificate(rq *engine.Request) (*x509.Certificate, error) {
	b, err := firstBlock(rq, "certificate", pemCertificate)
	if err != nil {
		return nil, err
	}
	return parseCertificate(b)
}

// requestedCSR returns the field csr and its type of key, after it has checked the signature.
func requestedCSR(rq *engine.Request) (csr *x509.CertificateRequest, spec keySpec, err error) {
	if csr, spec, err = parseCSR(rq); err != nil {
		return nil, spec, err
	}
	if err := csr.CheckSignature(); err != nil {
		return nil, spec, engine.Invalid("the signature of the CSR is not valid: %v", err)
	}
	return csr, spec, nil
}

func parseCSR(rq *engine.Request) (csr *x509.CertificateRequest, spec keySpec, err error) {
	b, err := firstBlock(rq, "csr", pemCSR)
	if err != nil {
		return nil, spec, err
	}
	if len(b.Bytes) > maxDERBytes {
		return nil, spec, engine.Invalid("a CSR may have %d bytes, got %d", maxDERBytes, len(b.Bytes))
	}
	csr, err = x509.ParseCertificateRequest(b.Bytes)
	if err != nil {
		return nil, spec, engine.Invalid("cannot parse the CSR: %.200s", err)
	}
	spec, err = specOf(csr.PublicKey)
	return csr, spec, err
}

// distinguishedName is name.String, but writes the value of an attribute without a short name in hex, as in
// "1.2.840.113549.1.9.1=#0c03614062". Clients may compare the text, and pkix has changed it with Go 1.27.
func distinguishedName(name pkix.Name) string {
	type opaque string // pkix writes only a plain string as text
	name.Names = slices.Clone(name.Names)
	for i, attribute := range name.Names {
		if text, ok := attribute.Value.(string); ok {
			name.Names[i].Value = opaque(text)
		}
	}
	return name.String()
}

// colonHex writes bytes as in "1f:02:a3".
func colonHex(b []byte) string { return engine.Serial(b).String() }

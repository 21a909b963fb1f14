package transit

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"strings"

	"github.com/tokengrove/grove/engine"
)

var (
	csrFields   = engine.Fields{"version": engine.Integer, "csr": engine.Text}
	chainFields = engine.Fields{"version": engine.Integer, "certificate_chain": engine.Text}
)

// versionToCertify returns the version that the request names, with its key and its number.
func (b *backend) versionToCertify(rq *engine.Request) (*key, int, *version, error) {
	k, err := b.existingKey(rq)
	if err != nil {
		return nil, 0, nil, err
	}
	if !k.typ.signs() || k.Derived {
		return nil, 0, nil, engine.Invalid("a certificate needs an asymmetric key that is not derived")
	}
	n := cmp.Or(int(min(rq.Integer("version"), maxVersionNumber)), k.Latest)
	v, err := k.versionForReading(n)
	return k, n, v, err
}

func (b *backend) createCSR(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	k, n, v, err := b.versionToCertify(rq)
	if err != nil {
		return nil, err
	}
	if v.private == nil {
		return nil, errOnlyPublic(n)
	}
	turns := turnsOf(rq)
	defer turns.stop()
	if err := turns.wait(ctx); err != nil {
		return nil, err
	}
	model, err := requestedCSR(rq)
	if err != nil {
		return nil, err
	}
	der, err := x509.CreateCertificateRequest(rq.Rand, model, v.private)
	if err != nil {
		return nil, engine.Invalid("the content of csr cannot be signed: %.200v", err)
	}
	data := result{"name": k.name, "type": k.typ.name, "csr": encodePEM("CERTIFICATE REQUEST", der)}
	return &engine.Response{Data: data}, nil
}

// requestedCSR returns the subject and the extensions of the optional field csr.
func requestedCSR(rq *engine.Request) (*x509.CertificateRequest, error) {
	if rq.Text("csr") == "" {
		return &x509.CertificateRequest{}, nil
	}
	blocks, err := requestedBlocks(rq, "csr", "CERTIFICATE REQUEST")
	if err != nil {
		return nil, err
	}
	csr, err := x509.ParseCertificateRequest(blocks[0])
	if err != nil {
		return nil, engine.Invalid("csr cannot be parsed: %.200v", err)
	}
	return &x509.CertificateRequest{RawSubject: csr.RawSubject, ExtraExtensions: csr.Extensions}, nil
}

func (b *backend) setChain(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	k, n, v, err := b.versionToCertify(rq)
	if err != nil {
		return nil, err
	}
	certified := *v
	if certified.chain, err = requestedChain(rq, v.publicDER); err != nil {
		return nil, err
	}
	data := result{"name": k.name, "type": k.typ.name, "certificate_chain": formatChain(certified.chain) + "\n"}
	return &engine.Response{Data: data}, cmp.Or(saveVersion(rq, k.versionEntry(n), &certified), k.save())
}

func requestedChain(rq *engine.Request, publicDER []byte) ([][]byte, error) {
	chain, err := requestedBlocks(rq, "certificate_chain", "CERTIFICATE")
	for i, der := range chain {
		switch c, err := x509.ParseCertificate(der); {
		case err != nil:
			return nil, engine.Invalid("certificate %d of certificate_chain cannot be parsed: %.200v", i+1, err)
		case i == 0 && !bytes.Equal(c.RawSubjectPublicKeyInfo, publicDER):
			return nil, engine.Invalid("the first certificate of certificate_chain is not for this version of the key")
		case i > 0 && !c.IsCA:
			return nil, engine.Invalid("certificate %d of certificate_chain is not that of an authority", i+1)
		}
	}
	return chain, err
}

func formatChain(chain [][]byte) string {
	var text strings.Builder
	for _, der := range chain {
		text.WriteString(encodePEM("CERTIFICATE", der))
	}
	return strings.TrimSpace(text.String())
}

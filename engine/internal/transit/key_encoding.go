package transit

import (
	"crypto/ed25519"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/internal/pemfile"
)

// requestedPublicKey returns the field public_key as PKIX.
func requestedPublicKey(rq *engine.Request) ([]byte, error) {
	blocks, err := requestedBlocks(rq, "public_key", "PUBLIC KEY")
	if err != nil {
		return nil, err
	}
	if public, err := x509.ParsePKCS1PublicKey(blocks[0]); err == nil {
		return x509.MarshalPKIXPublicKey(public)
	}
	return blocks[0], nil
}

// requestedBlocks returns the contents of the PEM blocks in a field whose type ends in kind. There is at least one.
func requestedBlocks(rq *engine.Request, field, kind string) (contents [][]byte, err error) {
	blocks, err := pemfile.Decode(rq.Text(field))
	if err != nil {
		return nil, engine.Invalid("%s: %v", field, err)
	}
	for _, b := range blocks {
		if strings.HasSuffix(b.Type, kind) {
			contents = append(contents, b.Bytes)
		}
	}
	if len(contents) == 0 {
		return nil, engine.Invalid("%s holds a %.64s, and no %s", field, blocks[0].Type, kind)
	}
	return contents, nil
}

// ed25519Curves are the names under which some hardware modules export an Ed25519 key as an EC key.
var ed25519Curves = []string{"1.3.6.1.4.1.11591.15.1", "1.3.101.110", "1.3.101.112"}

// standardPKCS8 converts such a key, and an RSA key that is marked for PSS. It returns other input as it is.
func standardPKCS8(der []byte) []byte {
	var outer struct {
		Version   int
		Algorithm pkix.AlgorithmIdentifier
		Key       []byte
	}
	var inner struct {
		Version int
		Seed    []byte
	}
	var curve asn1.ObjectIdentifier
	var private any
	if !decodesAs(der, &outer) {
		return der
	}
	if key, err := x509.ParsePKCS1PrivateKey(outer.Key); err == nil {
		private = key
	} else if decodesAs(outer.Algorithm.Parameters.FullBytes, &curve) && slices.Contains(ed25519Curves, curve.String()) &&
		decodesAs(outer.Key, &inner) && len(inner.Seed) == ed25519.SeedSize {
		private = ed25519.NewKeyFromSeed(inner.Seed)
	}
	if standard, err := x509.MarshalPKCS8PrivateKey(private); err == nil {
		return standard
	}
	return der
}

func decodesAs(der []byte, into any) bool {
	_, err := asn1.Unmarshal(der, into)
	return err == nil
}

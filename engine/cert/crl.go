package cert

import (
	"bytes"
	"context"
	"crypto/x509"
	"fmt"
	"math/big"
	"slices"
	"sort"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/internal/pemfile"
)

const (
	// serialSize is the maximum length of a serial number in bytes (RFC 5280).
	serialSize = 20
	// maxRevoked is the number of serial numbers that fit in one storage entry.
	maxRevoked = storage.MaxValue / serialSize
)

// parseCRL returns the first CRL of a file.
func parseCRL(text string) (*x509.RevocationList, error) {
	blocks, err := pemfile.Decode(text)
	for _, b := range blocks {
		if b.Type == pemfile.CRL {
			return x509.ParseRevocationList(b.Bytes)
		}
	}
	if err != nil {
		return nil, err
	}
	return nil, fmt.Errorf("the file holds a %s", blocks[0].Type)
}

// writeCRL stores the serial numbers of a CRL. Like Vault, it checks neither the signature nor the
// validity period: a client with write access to the path is trusted.
func writeCRL(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	text := rq.Text("crl")
	switch {
	case rq.Text("url") != "":
		return nil, engine.Invalid("url is not supported: upload the CRL in the crl field, " +
			"and repeat that whenever it changes")
	case text == "":
		return nil, engine.Invalid("one of 'crl' or 'url' must be provided")
	}
	list, err := parseCRL(text)
	if err != nil {
		return nil, engine.Invalid("failed to parse CRL: %v", err)
	}
	if n := len(list.RevokedCertificateEntries); n > maxRevoked {
		return nil, engine.Invalid("a CRL has at most %d certificates, this one has %d: "+
			"leave out those that have expired", maxRevoked, n)
	}
	serials := make([][]byte, 0, len(list.RevokedCertificateEntries))
	for _, r := range list.RevokedCertificateEntries {
		s, ok := encodeSerial(r.SerialNumber)
		if !ok {
			return nil, engine.Invalid("the CRL has a serial number of more than %d bytes, or below zero: %s",
				serialSize, r.SerialNumber)
		}
		serials = append(serials, s)
	}
	slices.SortFunc(serials, bytes.Compare)
	if _, ok := rq.Storage.Find("crl/" + nameOf(rq)); !ok {
		if err := checkCapacity(rq.Storage); err != nil {
			return nil, err
		}
	}
	rq.Storage.Put("crl/"+nameOf(rq), slices.Concat(serials...))
	return nil, nil
}

// encodeSerial returns the fixed-width stored form of a serial number, or false if n is out of
// range.
func encodeSerial(n *big.Int) ([]byte, bool) {
	if n.Sign() < 0 || n.BitLen() > 8*serialSize {
		return nil, false
	}
	return n.FillBytes(make([]byte, serialSize)), true
}

func readCRL(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	list, ok := rq.Storage.Find("crl/" + nameOf(rq))
	if !ok {
		return nil, noSuchCRLError(rq)
	}
	serials := map[string]any{}
	for s := range slices.Chunk(list, serialSize) {
		serials[new(big.Int).SetBytes(s).String()] = map[string]any{}
	}
	return &engine.Response{Data: map[string]any{"cdp": nil, "serials": serials}}, nil
}

func deleteCRL(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	if _, ok := rq.Storage.Find("crl/" + nameOf(rq)); !ok {
		return nil, noSuchCRLError(rq)
	}
	rq.Storage.Delete("crl/" + nameOf(rq))
	return nil, nil
}

func noSuchCRLError(rq *engine.Request) error { return engine.Invalid("no such CRL %s", nameOf(rq)) }

// withoutRevoked removes the chains that contain a revoked certificate. Like Vault, it compares
// only serial numbers and ignores the issuer.
func withoutRevoked(tx *engine.Tx, chains [][]*x509.Certificate) [][]*x509.Certificate {
	for _, name := range tx.List("crl/") {
		list, _ := tx.Find("crl/" + name)
		chains = slices.DeleteFunc(chains, func(chain []*x509.Certificate) bool {
			return slices.ContainsFunc(chain, func(c *x509.Certificate) bool { return isRevoked(list, c) })
		})
	}
	return chains
}

func isRevoked(list []byte, c *x509.Certificate) bool {
	serial, ok := encodeSerial(c.SerialNumber)
	if !ok {
		return false // writeCRL rejects such serial numbers
	}
	n := len(list) / serialSize
	_, found := sort.Find(n, func(i int) int { return bytes.Compare(serial, list[i*serialSize:(i+1)*serialSize]) })
	return found
}

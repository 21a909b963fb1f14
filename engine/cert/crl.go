package cert

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"math"
	"math/big"
	"slices"
	"sort"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/internal/pemfile"
)

const (
	// crlPrefix holds the first part of a CRL, and crlPartPrefix the others, as NAME/2 and so on.
	crlPrefix     = "crl/"
	crlPartPrefix = "crl-part/"

	// serialSize is the maximum length of a serial number in bytes (RFC 5280).
	serialSize = 20
	// serialsPerPart is the number of serial numbers that fit in one storage entry.
	serialsPerPart = storage.MaxValue / serialSize
	// maxRevoked bounds the memory for the upload of a CRL, which one transaction stores.
	maxRevoked = 400_000
)

// certificateList is the start of a CRL (RFC 5280, 5.1). Package x509 would decode all entries at once,
// into many times the memory of their encoding.
type certificateList struct {
	Signed struct {
		Version           int `asn1:"optional"`
		Algorithm, Issuer asn1.RawValue
		ThisUpdate        time.Time
		NextUpdate        time.Time     `asn1:"optional"`
		Entries           asn1.RawValue `asn1:"optional"` // the extensions, if the list is empty
	}
}

// encodedEntries returns the entries of the first CRL of a file.
func encodedEntries(text string) ([]byte, error) {
	blocks, err := pemfile.Decode(text)
	i := slices.IndexFunc(blocks, func(b *pem.Block) bool { return b.Type == pemfile.CRL })
	switch {
	case i < 0 && err != nil:
		return nil, err
	case i < 0:
		return nil, fmt.Errorf("the file holds a %s", blocks[0].Type)
	}
	var list certificateList
	if _, err := asn1.Unmarshal(blocks[i].Bytes, &list); err != nil {
		return nil, err
	}
	switch entries := list.Signed.Entries; {
	case entries.FullBytes == nil, entries.Class == asn1.ClassContextSpecific:
		return nil, nil
	case entries.Class != asn1.ClassUniversal || entries.Tag != asn1.TagSequence:
		return nil, errors.New("the revoked certificates are not a sequence")
	default:
		return entries.Bytes, nil
	}
}

// parseCRL returns the sorted serial numbers of the first CRL of a file.
func parseCRL(text string) (serials [][]byte, err error) {
	rest, err := encodedEntries(text)
	for err == nil && len(rest) > 0 {
		if len(serials) == maxRevoked {
			return nil, engine.Invalid("a CRL has at most %d certificates: leave out those that have expired", maxRevoked)
		}
		var revoked struct{ Serial *big.Int }
		if rest, err = asn1.Unmarshal(rest, &revoked); err != nil {
			break
		}
		s, ok := encodeSerial(revoked.Serial)
		if !ok {
			return nil, engine.Invalid("the CRL has a serial number of more than %d bytes, or below zero, in its entry %d",
				serialSize, len(serials)+1)
		}
		serials = append(serials, s)
	}
	if err != nil {
		return nil, engine.Invalid("failed to parse CRL: %v", err)
	}
	slices.SortFunc(serials, bytes.Compare)
	return serials, nil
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
	serials, err := parseCRL(text)
	if err != nil {
		return nil, err
	}
	if len(serials) > serialsPerPart && !allowsLargeMount(rq) { // an older node would read only the first part
		return nil, engine.Invalid("a CRL has at most %d certificates until the cluster version is %d, this one has %d: "+
			"finish the upgrade, or leave out those that have expired", serialsPerPart, largeMountVersion, len(serials))
	}
	tx, name := rq.Storage, nameOf(rq)
	if _, ok := tx.Find(crlPrefix + name); !ok {
		if err := checkCapacity(rq); err != nil {
			return nil, err
		}
	}
	markChange(tx)
	first := min(len(serials), serialsPerPart)
	var written []string
	for part := range slices.Chunk(serials[first:], serialsPerPart) {
		key := fmt.Sprintf("%s%s/%d", crlPartPrefix, name, len(written)+2)
		tx.Put(key, slices.Concat(part...))
		written = append(written, key)
	}
	for _, key := range laterParts(tx, name) {
		if !slices.Contains(written, key) {
			tx.Delete(key)
		}
	}
	tx.Put(crlPrefix+name, slices.Concat(serials[:first]...))
	return nil, nil
}

// laterParts returns the keys of the parts of a CRL after the first. They change only together with the
// first, so the read of that one detects a conflict.
func laterParts(tx *engine.Tx, name string) (keys []string) {
	folder := crlPartPrefix + name + "/"
	for _, number := range tx.Names(folder, "", math.MaxInt) {
		keys = append(keys, folder+number)
	}
	return keys
}

// encodeSerial returns the fixed-width stored form of a serial number, or false if n is out of
// range.
func encodeSerial(n *big.Int) ([]byte, bool) {
	if n.Sign() < 0 || n.BitLen() > 8*serialSize {
		return nil, false
	}
	return n.FillBytes(make([]byte, serialSize)), true
}

// shownSerialBytes is the memory of one serial number in a response and its encoding.
const shownSerialBytes = 300

func readCRL(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	list, ok := rq.Storage.Find(crlPrefix + nameOf(rq))
	if !ok {
		return nil, noSuchCRLError(rq)
	}
	parts := [][]byte{list}
	for _, key := range laterParts(rq.Storage, nameOf(rq)) {
		part, _ := rq.Storage.Peek(key)
		parts = append(parts, part)
	}
	if err := rq.ReserveMemory(len(parts) * len(list) / serialSize * shownSerialBytes); err != nil {
		return nil, err
	}
	list = slices.Concat(parts...)
	serials, empty := make(map[string]any, len(list)/serialSize), map[string]any{}
	for s := range slices.Chunk(list, serialSize) {
		serials[new(big.Int).SetBytes(s).String()] = empty
	}
	return &engine.Response{Data: map[string]any{"cdp": nil, "serials": serials}}, nil
}

func deleteCRL(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	if _, ok := rq.Storage.Find(crlPrefix + nameOf(rq)); !ok {
		return nil, noSuchCRLError(rq)
	}
	markChange(rq.Storage)
	for _, key := range laterParts(rq.Storage, nameOf(rq)) {
		rq.Storage.Delete(key)
	}
	rq.Storage.Delete(crlPrefix + nameOf(rq))
	return nil, nil
}

func noSuchCRLError(rq *engine.Request) error { return engine.Invalid("no such CRL %s", nameOf(rq)) }

// withoutRevoked removes the chains that contain a revoked certificate. Like Vault, it compares
// only serial numbers and ignores the issuer.
func withoutRevoked(lists [][]byte, chains [][]*x509.Certificate) [][]*x509.Certificate {
	return slices.DeleteFunc(chains, func(chain []*x509.Certificate) bool {
		return slices.ContainsFunc(chain, func(c *x509.Certificate) bool { return isRevoked(lists, c) })
	})
}

func isRevoked(lists [][]byte, c *x509.Certificate) bool {
	serial, ok := encodeSerial(c.SerialNumber)
	if !ok {
		return false // writeCRL rejects such serial numbers
	}
	return slices.ContainsFunc(lists, func(list []byte) bool {
		n := len(list) / serialSize
		_, found := sort.Find(n, func(i int) int { return bytes.Compare(serial, list[i*serialSize:(i+1)*serialSize]) })
		return found
	})
}

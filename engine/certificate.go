package engine

import (
	"cmp"
	"encoding/hex"
	"iter"
	"math/big"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

// Serial is the serial number of a certificate: big-endian bytes without leading zeros. Zero is the
// one byte 0.
type Serial string

// SerialOf returns the Serial of the absolute value of n.
func SerialOf(n *big.Int) Serial {
	if n.Sign() == 0 {
		return "\x00"
	}
	return Serial(n.Bytes())
}

// maxSerialText bounds the input of ParseSerial.
const maxSerialText = 128

// ParseSerial parses hexadecimal digits, which colons or hyphens may separate. Its error is a 400.
func ParseSerial(text string) (Serial, error) {
	digits := strings.ReplaceAll(strings.ReplaceAll(text, ":", ""), "-", "")
	b, err := hex.DecodeString(strings.Repeat("0", len(digits)%2) + digits)
	if err != nil || len(b) == 0 || len(text) > maxSerialText {
		return "", Invalid("invalid serial number %.128q: use hexadecimal digits, such as 3f:0a:91", text)
	}
	return SerialOf(new(big.Int).SetBytes(b)), nil
}

// Int returns the number.
func (s Serial) Int() *big.Int { return new(big.Int).SetBytes([]byte(s)) }

// String returns the form "3f:0a:91".
func (s Serial) String() string { return fsm.SerialText(string(s)) }

// Certificate describes an X.509 or SSH certificate to the cluster, which never parses Bytes.
type Certificate struct {
	Serial Serial
	// Issuer names the revocation list of the certificate, in at most 128 bytes. An issuer that is
	// deleted and imported again must get the same name, or its list would lose its entries.
	Issuer string
	Role   string
	// CommonName is the common name or the key ID. Names are the alternative names or principals.
	CommonName string
	Names      []string
	// NotAfter ends in the year 2262, so an engine must cap a later expiry before it converts it.
	NotAfter token.Date
	// Bytes is the public encoding, such as DER. With the names, it may have 64 KiB.
	Bytes []byte
	// Tied revokes the certificate when the caller's token ends. The request fails for a batch
	// token, and for the last use of a token.
	Tied bool
	// Leased implies Tied, and gives the response a lease that is not renewable and lasts until
	// NotAfter. Revoking the lease revokes the certificate. One request may add one tied certificate.
	Leased bool
}

// StoredCertificate is a certificate with its status.
type StoredCertificate struct {
	Certificate
	// RevokedAt is 0 for a good certificate. From the end of a token until its certificates are in
	// the revocation list, usually for milliseconds, it is the time of the request.
	RevokedAt token.Instant
	Listed    bool // it is in the revocation list
}

// RevokedCertificate is an entry of a revocation list.
type RevokedCertificate struct {
	Serial    Serial
	RevokedAt token.Instant
	NotAfter  token.Date
}

// RevocationList is an immutable view of the revoked certificates of one issuer. A certificate
// enters it with its revocation, or within seconds of the end of its token. It leaves within seconds
// of its expiry.
type RevocationList struct {
	// Version is the time of the last change or restore, or 0 if there was none. Every change increases
	// it, and nothing lowers it. Equal versions have equal entries on all nodes.
	Version token.Instant
	Len     int
	// All yields the entries in the order of their serials. It holds no lock, and is never nil.
	All iter.Seq[RevokedCertificate]
}

// CertificateTable reads the certificates of one mount. Each call sees the present state of the node,
// which is at least as new as Request.Storage, and causes no conflict. Expired certificates are absent.
type CertificateTable interface {
	// Find returns the certificate with a serial. A tied one is revoked as soon as its token is dead.
	Find(Serial) (StoredCertificate, bool)
	// Serials returns at most limit serials that sort after the given one as bytes, or all of them
	// without a positive limit. The serial "" starts the list.
	Serials(after Serial, limit int) []Serial
	// RevokedSerials is like Serials, for the entries of all revocation lists.
	RevokedSerials(after Serial, limit int) []Serial
	// Revocations returns the list of an issuer in constant time.
	Revocations(issuer string) RevocationList
}

// Certificates is a request's access to the certificates of its mount. The changes are committed in
// one step with the writes to Request.Storage, and its reads do not show them before. Requests that
// only add certificates never conflict with each other.
type Certificates struct {
	CertificateTable
	// Changes is read by the server.
	Changes CertificateChanges

	now token.Instant
}

// CertificateChanges are the changes that a handler has asked for.
type CertificateChanges struct {
	Added []Certificate
	// Revoked has the whole certificate for one that is not stored, and otherwise only the Serial.
	Revoked        []StoredCertificate
	Issuers        []Certificate
	RemovedIssuers []string
}

// IsEmpty reports whether there is no change.
func (c *CertificateChanges) IsEmpty() bool {
	return len(c.Added)+len(c.Revoked)+len(c.Issuers)+len(c.RemovedIssuers) == 0
}

// NewCertificates starts the changes of a request that arrived at now.
func NewCertificates(table CertificateTable, now token.Instant) *Certificates {
	return &Certificates{CertificateTable: table, now: now}
}

// Add stores an issued certificate until it expires. The request fails, and the client gets no
// response data, if the mount has the serial already, or if the token has died meanwhile.
func (c *Certificates) Add(cert Certificate) { c.Changes.Added = append(c.Changes.Added, cert) }

// Revoke revokes a stored certificate, and returns the time of its first revocation. It returns false
// if the certificate is not stored.
func (c *Certificates) Revoke(serial Serial) (at token.Instant, found bool) {
	stored, found := c.Find(serial)
	if !found || stored.Listed {
		return stored.RevokedAt, found
	}
	at = cmp.Or(stored.RevokedAt, c.now)
	c.Changes.Revoked = append(c.Changes.Revoked, StoredCertificate{Certificate: Certificate{Serial: serial}, RevokedAt: at})
	return at, true
}

// RevokeCertificate is like Revoke, but first stores a certificate that is not stored. The engine
// must have verified that its issuer signed it. It fails if a certificate of another issuer has the
// serial.
func (c *Certificates) RevokeCertificate(cert Certificate) (at token.Instant, err error) {
	if stored, found := c.Find(cert.Serial); found {
		if stored.Issuer != cert.Issuer {
			return 0, Invalid("a certificate of another issuer has the serial number %s in this mount", cert.Serial)
		}
		if at, found = c.Revoke(cert.Serial); found {
			return at, nil
		}
	}
	cert.Tied, cert.Leased = false, false
	c.Changes.Revoked = append(c.Changes.Revoked, StoredCertificate{Certificate: cert, RevokedAt: c.now})
	return c.now, nil
}

// PutIssuer describes the issuer cert.Issuer by its own certificate, so that searches find it and
// notices warn of its expiry. It replaces an earlier description. The CertificateTable does not show
// issuers, so their serials may repeat; to list a root's certificate, also call Add.
func (c *Certificates) PutIssuer(cert Certificate) {
	c.Changes.Issuers = append(c.Changes.Issuers, cert)
}

// RemoveIssuer removes the description of PutIssuer. The issuer's certificates and its revocation
// list stay.
func (c *Certificates) RemoveIssuer(issuer string) {
	c.Changes.RemovedIssuers = append(c.Changes.RemovedIssuers, issuer)
}

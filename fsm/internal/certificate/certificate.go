package certificate

import (
	"cmp"
	"encoding/binary"
	"math"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/paged"
	"github.com/tokengrove/grove/fsm/token"
)

// Bounds of one certificate.
const (
	MaxSerial = 64      // bytes of the serial number
	MaxIssuer = 128     // bytes of the issuer's name
	MaxBytes  = 1 << 20 // of the encoding, the role and the names together
	// EarlierBytes is MaxBytes below cluster version 10.
	EarlierBytes = 64 << 10
	// MaxNotAfter is the latest expiry, in the year 2262.
	MaxNotAfter = token.Instant(math.MaxInt64 - 2*lastSecond)
)

// lastSecond is the time for which a certificate stays after its NotAfter, which is inclusive.
const lastSecond = time.Second

// Description is what an engine tells about a certificate. The CBOR keys are on disk: never reuse one.
type Description struct {
	Serial     []byte     `cbor:"1,keyasint"`
	Issuer     string     `cbor:"2,keyasint,omitempty"`
	Role       string     `cbor:"3,keyasint,omitempty"`
	CommonName string     `cbor:"4,keyasint,omitempty"`
	Names      []string   `cbor:"5,keyasint,omitempty"`
	NotAfter   token.Date `cbor:"6,keyasint,omitempty"`
	Bytes      []byte     `cbor:"7,keyasint,omitempty"`
}

// Valid reports whether the description is complete and within the bounds.
func (d *Description) Valid() bool { return d.ValidWithin(MaxBytes) }

// ValidWithin is Valid with another value of MaxBytes.
func (d *Description) ValidWithin(bytes int) bool {
	size := len(d.Bytes) + len(d.Role) + len(d.CommonName)
	for _, name := range d.Names {
		size += 1 + len(name)
	}
	return len(d.Serial) > 0 && len(d.Serial) <= MaxSerial && d.Issuer != "" && len(d.Issuer) <= MaxIssuer &&
		utf8.ValidString(d.Issuer) && d.NotAfter > 0 && d.NotAfter <= MaxNotAfter && size <= bytes
}

// Row is a certificate with its origin. Its CBOR keys continue those of Description.
type Row struct {
	Description
	Mount string `cbor:"10,keyasint"` // UUID
	// IsIssuer marks the certificate of the issuer itself. Its ID is its Issuer, and not its serial.
	IsIssuer bool          `cbor:"11,keyasint,omitempty"`
	Stored   token.Instant `cbor:"12,keyasint"`
	// Path, Accessor and Owner describe the request. A batch token has no accessor.
	Path     string         `cbor:"13,keyasint,omitempty"`
	Accessor token.Accessor `cbor:"14,keyasint,omitempty"`
	Owner    identity.ID    `cbor:"15,keyasint,omitzero"`
	// Holder is the number of the token to which the certificate is tied, 0 if there is none.
	Holder uint64 `cbor:"16,keyasint,omitempty"`
	Lease  string `cbor:"17,keyasint,omitempty"` // ID
	// Listed is the time of the revocation, once the certificate is in its revocation list.
	Listed token.Instant `cbor:"18,keyasint,omitempty"`
	// Account is the token for which a request without an Owner counts, if that is not Accessor.
	Account token.Accessor `cbor:"20,keyasint,omitempty"`
	// Origin is the trail of the token that requested the certificate.
	Origin token.Origin `cbor:"30,keyasint,omitempty"`
}

// ID names a certificate among all mounts.
type ID string

// The kinds of IDs, which follow the UUID of the mount.
const (
	ofSerial = "\x00s"
	ofIssuer = "\x00i"
)

// SerialID returns the ID of the certificate with a serial number.
func SerialID(mount, serial string) ID { return ID(mount + ofSerial + serial) }

// IssuerID returns the ID of an issuer's own certificate, which is also that of its revocation list.
func IssuerID(mount, issuer string) ID { return ID(mount + ofIssuer + issuer) }

// ID returns the ID of the row.
func (r *Row) ID() ID {
	if r.IsIssuer {
		return IssuerID(r.Mount, r.Issuer)
	}
	return SerialID(r.Mount, string(r.Serial))
}

// Record is the stored form of a Row, without Row.Listed. Each lookup returns a new Record, so callers
// compare IDs and not pointers. The texts that its methods return share the memory of a page, except
// for those of Row.
//
//	key   NotAfter:8 | ID
//	body  Holder:8 | Stored:8 | Owner:16 | start of Origin:4 | start of Bytes:4 | texts | Origin | Bytes
//
// Each of the texts follows its length as a uvarint.
type Record struct{ key, body string }

// The order of the texts of a Record. The other names follow the common name.
const (
	serialText     = 0
	issuerText     = 1
	roleText       = 2
	pathText       = 3
	accessorText   = 4
	leaseText      = 5
	accountText    = 6
	commonNameText = 7
)

const numberBytes = 8

// The positions in the body of a Record.
const (
	storedStart  = 8
	ownerStart   = 16
	offsetsStart = 32
	textsStart   = 40
)

func pack(r *Row) *Record {
	b := make([]byte, 0, 2048)
	b = append(appendNumber(appendNumber(b, r.Holder), uint64(r.Stored)), r.Owner[:]...)[:textsStart]
	texts := []string{
		string(r.Serial), r.Issuer, r.Role, r.Path, string(r.Accessor), r.Lease, string(r.Account), r.CommonName,
	}
	for _, text := range append(texts, r.Names...) {
		b = append(binary.AppendUvarint(b, uint64(len(text))), text...)
	}
	binary.BigEndian.PutUint64(b[offsetsStart:], uint64(len(b))<<32|uint64(len(b)+len(r.Origin)))
	b = append(append(b, r.Origin...), r.Bytes...)
	return &Record{key: numberKey(uint64(r.NotAfter)) + string(r.ID()), body: string(b)}
}

// sections returns the parts of the body that have no fixed length.
func (c *Record) sections() (texts string, origin token.Origin, bytes string) {
	offsets := numberAt(c.body[offsetsStart:])
	originStart, bytesStart := offsets>>32, uint32(offsets)
	return c.body[textsStart:originStart], token.Origin(c.body[originStart:bytesStart]), c.body[bytesStart:]
}

func (c *Record) origin() token.Origin {
	_, origin, _ := c.sections()
	return origin
}

func (c *Record) bytes() string {
	_, _, bytes := c.sections()
	return bytes
}

func appendNumber(b []byte, n uint64) []byte { return binary.BigEndian.AppendUint64(b, n) }
func numberKey(n uint64) string              { return string(appendNumber(nil, n)) }
func numberAt(key string) uint64             { return binary.BigEndian.Uint64([]byte(key[:numberBytes])) }

// tieKey is the holder and the ExpiryKey. It is on disk, in PathRevocation.After.
func (c *Record) tieKey() string { return c.body[:numberBytes] + c.key }

// ExpiryKey orders the certificates by NotAfter, and then by ID.
func (c *Record) ExpiryKey() string { return c.key }

// ID returns the ID of the certificate.
func (c *Record) ID() ID { return ID(c.key[numberBytes:]) }

// Holder returns Row.Holder.
func (c *Record) Holder() uint64 { return numberAt(c.body) }

// NotAfter returns Row.NotAfter.
func (c *Record) NotAfter() token.Date { return token.Date(numberAt(c.key)) }

// Expired reports whether the last second of the certificate has passed.
func (c *Record) Expired(now token.Date) bool { return c.NotAfter().Add(lastSecond) <= now }

// Mount returns Row.Mount.
func (c *Record) Mount() string {
	mount, _, _ := strings.Cut(string(c.ID()), "\x00")
	return mount
}

// IsIssuer returns Row.IsIssuer.
func (c *Record) IsIssuer() bool { return strings.HasPrefix(string(c.ID()[len(c.Mount()):]), ofIssuer) }

func (c *Record) stored() token.Instant { return token.Instant(numberAt(c.body[storedStart:])) }

// Owner returns Row.Owner.
func (c *Record) Owner() (id identity.ID) {
	copy(id[:], c.body[ownerStart:])
	return id
}

// Serial returns Row.Serial.
func (c *Record) Serial() string { return c.text(serialText) }

// Issuer returns Row.Issuer.
func (c *Record) Issuer() string { return c.text(issuerText) }

// Role returns Row.Role.
func (c *Record) Role() string { return c.text(roleText) }

// Path returns Row.Path.
func (c *Record) Path() string { return c.text(pathText) }

// Accessor returns Row.Accessor.
func (c *Record) Accessor() token.Accessor { return token.Accessor(c.text(accessorText)) }

func (c *Record) requester() Requester {
	return RequesterOf(c.Owner(), cmp.Or(token.Accessor(c.text(accountText)), c.Accessor()))
}

// Lease returns Row.Lease.
func (c *Record) Lease() string { return c.text(leaseText) }

// CommonName returns Row.CommonName.
func (c *Record) CommonName() string { return c.text(commonNameText) }

// Names yields the common name, and then the other names.
func (c *Record) Names(yield func(string) bool) { c.textsFrom(commonNameText, yield) }

func (c *Record) text(i int) (text string) {
	c.textsFrom(i, func(s string) bool {
		text = s
		return false
	})
	return text
}

func (c *Record) textsFrom(first int, yield func(string) bool) {
	rest, _, _ := c.sections()
	for i := 0; rest != ""; i++ {
		length, after, _ := paged.CutUvarint(rest)
		if rest = after[length:]; i >= first && !yield(after[:length]) {
			return
		}
	}
}

// Row unpacks the record. Row.Listed is 0.
func (c *Record) Row() Row {
	bytes := c.bytes()
	own := c.key + c.body[:len(c.body)-len(bytes)] // a copy, so that the row does not keep the page alive
	c = &Record{own[:len(c.key)], own[len(c.key):]}
	texts := make([]string, 0, commonNameText+2)
	c.textsFrom(0, func(s string) bool {
		texts = append(texts, s)
		return true
	})
	return Row{
		Description: Description{
			Serial: []byte(texts[serialText]), Issuer: texts[issuerText], Role: texts[roleText],
			CommonName: texts[commonNameText], Names: texts[commonNameText+1:], NotAfter: c.NotAfter(),
			Bytes: []byte(bytes),
		},
		Mount: c.Mount(), IsIssuer: c.IsIssuer(), Stored: c.stored(),
		Path: texts[pathText], Accessor: token.Accessor(texts[accessorText]), Owner: c.Owner(),
		Holder: c.Holder(), Lease: texts[leaseText], Account: token.Accessor(texts[accountText]), Origin: c.origin(),
	}
}

// footprint includes a third index entry, for the tie or the revocation, so that revoking needs no room.
func (c *Record) footprint() int {
	return footprint.Text(len(c.key)+len(c.body)-(textsStart-offsetsStart)) + 3*indexBytes + recordBytes
}

// The estimates for an entry of an index and for the rest of a Record. Replicated results depend on them.
const indexBytes, recordBytes = 80, 24

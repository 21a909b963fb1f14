package identity

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"hash/crc32"
	"io"
)

// ID identifies an entity, a group or an alias. The API shows it as a UUID.
type ID [16]byte

// idTextLength is the length of an ID in the form of a UUID.
const idTextLength = 36

// NewID returns a random ID. It is a UUID of version 4 that ends with a checksum.
func NewID(rand io.Reader) (ID, error) {
	var id ID
	if _, err := io.ReadFull(rand, id[:12]); err != nil {
		return ID{}, fmt.Errorf("generating an ID: %w", err)
	}
	id[6], id[8] = id[6]&0x0f|0x40, id[8]&0x3f|0x80
	binary.BigEndian.PutUint32(id[12:], crc32.ChecksumIEEE(id[:12]))
	return id, nil
}

// isRandom reports whether NewID has made id. One of 2^32 derived IDs passes, too; the old tokens
// of that user are then refused until the next login.
func (id ID) isRandom() bool {
	return id[6]>>4 == 4 && id[8]>>6 == 2 && binary.BigEndian.Uint32(id[12:]) == crc32.ChecksumIEEE(id[:12])
}

// ParseID is the inverse of ID.String. It accepts only that spelling, in lower case.
func ParseID(s string) (ID, bool) {
	if len(s) != idTextLength || s[8] != '-' || s[13] != '-' || s[18] != '-' || s[23] != '-' {
		return ID{}, false
	}
	var id ID
	for i, at := range [...]uint8{0, 2, 4, 6, 9, 11, 14, 16, 19, 21, 24, 26, 28, 30, 32, 34} {
		high, low := hexDigit(s[at]), hexDigit(s[at+1])
		if high|low > 0x0f {
			return ID{}, false
		}
		id[i] = high<<4 | low
	}
	return id, true
}

// hexDigit returns the value of c, or 0xff if it is no digit.
func hexDigit(c byte) byte {
	switch {
	case c-'0' < 10:
		return c - '0'
	case c-'a' < 6:
		return c - 'a' + 10
	}
	return 0xff
}

// String returns id in the form of a UUID.
func (id ID) String() string {
	b := make([]byte, 0, idTextLength)
	for _, part := range [...][]byte{id[:4], id[4:6], id[6:8], id[8:10]} {
		b = append(hex.AppendEncode(b, part), '-')
	}
	return string(hex.AppendEncode(b, id[10:]))
}

// IsZero reports whether id is the ID of nothing.
func (id ID) IsZero() bool { return id == ID{} }

// Compare orders IDs as their texts are ordered.
func (id ID) Compare(other ID) int { return bytes.Compare(id[:], other[:]) }

// key returns id as the key of an ordered.Tree.
func (id ID) key() string { return string(id[:]) }

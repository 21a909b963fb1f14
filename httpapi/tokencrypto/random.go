package tokencrypto

import (
	"encoding/hex"
	"fmt"
	"io"

	"github.com/tokengrove/grove/fsm/token"
)

// Random generates random values. Err keeps the first error, so callers check once at the end.
type Random struct {
	Source io.Reader
	Err    error
}

// Fill fills b with random bytes.
func (m *Random) Fill(b []byte) {
	_, err := io.ReadFull(m.Source, b)
	m.keepError(err)
}

func (m *Random) keepError(err error) {
	if m.Err == nil && err != nil {
		m.Err = fmt.Errorf("reading random bytes: %w", err)
	}
}

// UUID returns a new UUID.
func (m *Random) UUID() string {
	var b [16]byte
	m.Fill(b[:])
	return FormatUUID(b)
}

// TokenID returns a new service token ID.
func (m *Random) TokenID() token.ID {
	id, err := token.NewID(m.Source)
	m.keepError(err)
	return id
}

// Accessor returns a new accessor.
func (m *Random) Accessor() token.Accessor {
	a, err := token.NewAccessor(m.Source)
	m.keepError(err)
	return a
}

// FormatUUID makes a UUID of random bytes (RFC 9562, version 4).
func FormatUUID(b [16]byte) string {
	b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80
	var out [36]byte
	hex.Encode(out[:8], b[:4])
	hex.Encode(out[9:13], b[4:6])
	hex.Encode(out[14:18], b[6:8])
	hex.Encode(out[19:23], b[8:10])
	hex.Encode(out[24:], b[10:])
	out[8], out[13], out[18], out[23] = '-', '-', '-', '-'
	return string(out[:])
}

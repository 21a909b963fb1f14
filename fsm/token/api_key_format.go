package token

import (
	"fmt"
	"hash/crc32"
	"io"
	"strings"
)

// A key is the ID of a token whose role has a prefix:
//
//	prefix | 32 random characters | 6 characters of checksum
//
// The characters are base62. The checksum is the CRC-32 (IEEE) of all that precedes it, with the
// most significant digit first. It detects typing errors and proves nothing.
const (
	keyRandomLength   = 32
	keyChecksumLength = 6
	// KeyBodyLength is the number of characters after the prefix of a key.
	KeyBodyLength = keyRandomLength + keyChecksumLength
)

// The bounds of the length of a KeyPrefix.
const (
	MinKeyPrefix = 3
	MaxKeyPrefix = 32
)

// KeyPrefix starts the keys of a role. The empty prefix stands for ordinary tokens.
type KeyPrefix string

// Valid reports whether p consists of lower-case letters, digits and underscores, starts with a
// letter and ends with an underscore. Without a dot, no key can be taken for another type of token.
func (p KeyPrefix) Valid() bool {
	if len(p) < MinKeyPrefix || len(p) > MaxKeyPrefix {
		return false
	}
	if !isLowerLetter(rune(p[0])) || p[len(p)-1] != '_' {
		return false
	}
	return !strings.ContainsFunc(string(p), func(r rune) bool {
		return !isLowerLetter(r) && !isDigit(r) && r != '_'
	})
}

func isLowerLetter(r rune) bool { return 'a' <= r && r <= 'z' }

func isDigit(r rune) bool { return '0' <= r && r <= '9' }

// NewID mints a key from r, which must be cryptographically random. For the empty prefix it mints
// an ordinary ID.
func (p KeyPrefix) NewID(r io.Reader) (ID, error) {
	if p == "" {
		return NewID(r)
	}
	random, err := randomBase62(r, keyRandomLength)
	if err != nil {
		return "", fmt.Errorf("minting a key: %w", err)
	}
	text := string(p) + random
	sum := keyChecksum(text)
	return ID(text + string(sum[:])), nil
}

func keyChecksum(text string) (digits [keyChecksumLength]byte) {
	sum := crc32.ChecksumIEEE([]byte(text))
	for i := len(digits) - 1; i >= 0; i-- {
		digits[i], sum = base62[sum%62], sum/62
	}
	return digits
}

// KeyPrefix returns the prefix of id if id has the form of a key, and "" otherwise. intact reports
// whether its checksum is right.
func (id ID) KeyPrefix() (p KeyPrefix, intact bool) {
	n := len(id) - KeyBodyLength
	if n < MinKeyPrefix || !KeyPrefix(id[:n]).Valid() {
		return "", false
	}
	end := len(id) - keyChecksumLength
	sum := keyChecksum(string(id[:end]))
	return KeyPrefix(id[:n]), string(sum[:]) == string(id[end:])
}

// Hint lets people recognize a key: its prefix, an ellipsis and its last four characters. These
// belong to the checksum, and leave at least 166 bits of the key unknown.
type Hint string

const (
	hintGap    = "…"
	hintLength = 4
)

// Hint returns the hint of an intact key, and "" for any other ID.
func (id ID) Hint() Hint {
	p, intact := id.KeyPrefix()
	if !intact {
		return ""
	}
	return Hint(string(p) + hintGap + string(id[len(id)-hintLength:]))
}

// Prefix returns the prefix of the key, "" for the empty hint.
func (h Hint) Prefix() KeyPrefix {
	prefix, _, _ := strings.Cut(string(h), hintGap)
	return KeyPrefix(prefix)
}

// Valid reports whether h has the form of the hint of a key.
func (h Hint) Valid() bool {
	p := h.Prefix()
	return p.Valid() && len(h) == len(p)+len(hintGap)+hintLength
}

package token

import (
	"fmt"
	"io"
	"strings"
)

// When a key rotates itself, the new key inherits its Lineage. The new key ends with that lineage
// in masked form, followed only by the checksum if it has one:
//
//	prefix | 20 random characters | 12 masked characters | checksum
//	hvs.   | 24 random characters | 12 masked characters
//
// Every earlier key of a lineage therefore identifies its token, although the state holds only the
// first key and the last two. The mask is an HMAC of all characters before the masked ones, so the
// keys of one lineage look unrelated and wholly random to anyone without the salt.
const lineageLength = 12

// Lineage names the keys that descend from one key through rotations of their own. It holds digits
// of base 62. A lineage lets its holder revoke the token, and nothing else.
type Lineage [lineageLength]byte

// LineageOf returns the lineage that begins with a key.
func LineageOf(first Hash) (l Lineage) {
	for i := range l {
		l[i] = first[i] % 62
	}
	return l
}

func (s Salt) lineageMask(start string) Lineage { return LineageOf(s.Hash(ID("lineage\x00" + start))) }

// NewSuccessor is NewID for a key of the lineage l.
func (p KeyPrefix) NewSuccessor(r io.Reader, l Lineage, salt Salt) (ID, error) {
	text, length := string(p), keyRandomLength-lineageLength
	if p == "" {
		text, length = ServicePrefix, idLength
	}
	random, err := randomBase62(r, length)
	if err != nil {
		return "", fmt.Errorf("minting a key: %w", err)
	}
	text += random
	for i, mask := range salt.lineageMask(text) {
		l[i] = base62[(l[i]+mask)%62]
	}
	text += string(l[:])
	if p == "" {
		return ID(text), nil
	}
	sum := keyChecksum(text)
	return ID(text + string(sum[:])), nil
}

// Lineage returns the lineage of a key that NewSuccessor has made. For another ID of the same form,
// the result is a random one. ok is false for all other forms.
func (id ID) Lineage(salt Salt) (l Lineage, ok bool) {
	text := string(id)
	if _, intact := id.KeyPrefix(); intact {
		text = text[:len(text)-keyChecksumLength]
	} else if !strings.HasPrefix(text, ServicePrefix) || len(text) != len(ServicePrefix)+idLength+lineageLength {
		return l, false
	}
	start := len(text) - lineageLength
	for i, mask := range salt.lineageMask(text[:start]) {
		digit := strings.IndexByte(base62, text[start+i])
		if digit < 0 {
			return l, false
		}
		l[i] = (byte(digit) + 62 - mask) % 62
	}
	return l, true
}

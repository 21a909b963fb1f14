package engine

import (
	"crypto/sha256"
	"strings"
)

// LoginBar says as whom a credential that Grove signs must not log in at Grove. It is NoBar, BarAll, or
// the ID of one entity.
//
// A certificate has its bar as a mark at the end of its serial number. The issuer chooses and signs that
// number, so the bar holds without a stored certificate, after any restore, and in other clusters.
type LoginBar string

// The bars that name no entity.
const (
	NoBar  LoginBar = ""
	BarAll LoginBar = "*"
)

const markOfAll = "\x9e\x0b\x6c\xd1\x47\xa3"

// ErrLoginBarred refuses the login of a certificate with a LoginBar.
var ErrLoginBarred = Invalid("this certificate cannot log in, because the login would escape the limits " +
	"of the token that has obtained the certificate or its authority: request it with the token of a login")

// mark returns the end of a serial number with the bar. The mark of an entity depends on the rest of the
// number, so that strangers cannot link the certificates of one requester.
func (b LoginBar) mark(s Serial) string {
	if b == BarAll {
		return markOfAll
	}
	digest := sha256.Sum256([]byte(string(s[:max(0, len(s)-len(markOfAll))]) + string(b)))
	return string(digest[:len(markOfAll)])
}

// Mark replaces the last six bytes of a new serial number, unless b is NoBar.
func (b LoginBar) Mark(serial []byte) {
	if b != NoBar {
		copy(serial[len(serial)-len(markOfAll):], b.mark(Serial(serial)))
	}
}

// HasBar reports whether the number has the mark of b.
func (s Serial) HasBar(b LoginBar) bool { return strings.HasSuffix(string(s), b.mark(s)) }

package gatewayapi

import (
	"crypto/sha256"
	"strconv"

	"github.com/tokengrove/grove/fsm/receipt"
	"github.com/tokengrove/grove/fsm/token"
)

// receiptKey covers the questions, so that a request ID pays for nothing else. With a budget, it also covers
// the cost, and the hash of the token, because a batch token has no accessor. Nodes of all releases must
// compute the same key, or a repeat at another node would be charged again.
func (c *Check) receiptKey(rec *token.Record) receipt.Key {
	b := appendQuoted(make([]byte, 0, 256), string(rec.Accessor))
	b = appendQuoted(append(b, ' '), c.gatewayName)
	b = appendQuoted(append(b, ' '), c.requestID)
	for _, q := range c.questions {
		b = append(append(b, ' '), q.Capability...)
		b = appendQuoted(append(b, ' '), q.Path)
	}
	key := sha256.Sum256(b)
	if rec.Budget == 0 {
		return key
	}
	b = append(append(b[:0], key[:]...), ' ')
	b = append(append(b, rec.Hash[:]...), ' ')
	return sha256.Sum256(strconv.AppendUint(b, c.cost, 10))
}

// appendQuoted is strconv.AppendQuote, but faster for a text that needs no escapes.
func appendQuoted(b []byte, text string) []byte {
	for _, c := range []byte(text) {
		if c < ' ' || c > '~' || c == '"' || c == '\\' {
			return strconv.AppendQuote(b, text)
		}
	}
	return append(append(append(b, '"'), text...), '"')
}

// Package idempotency parses the Idempotency-Key header, and derives the keys, IDs and encrypted
// memo that let a retried request receive its original response.
package idempotency

import (
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm"
	book "github.com/tokengrove/grove/fsm/idempotency"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/tokencrypto"
)

// Request holds the extra state of a request with an Idempotency-Key header. Every value that
// leaves this node is keyed with the caller's token ID. Each request carries that ID; it is never
// stored.
type Request struct {
	Header   string      // the key as the client sent it
	Key      book.Key    // keyed hash of Header
	Digest   book.Digest // keyed hash of operation, wrap TTL, path and body
	Memo     Memo
	Replayed bool // the response is that of an earlier request

	nonce  [nonceLength]byte // of this attempt, or of the request that is replayed
	secret []byte            // derived from the caller's ID and salt
	salt   token.Salt
}

const nonceLength = 16

// Input is the part of a request that a retry must repeat exactly.
type Input struct {
	Op      acl.Operation
	WrapTTL time.Duration
	Path    string
	Data    map[string]any
}

// HasKeysFor reports whether Key and Digest were derived with the salt.
func (k *Request) HasKeysFor(salt token.Salt) bool { return k.secret != nil && k.salt == salt }

// DeriveKeys computes Key and Digest. It recomputes them if the salt has changed, because a node
// that has just started may not have had the salt at the previous attempt.
func (k *Request) DeriveKeys(caller token.ID, salt token.Salt, in Input) error {
	if k.HasKeysFor(salt) {
		return nil
	}
	var err error
	if k.secret, err = tokencrypto.DeriveSecret(caller, salt, "idempotency"); err != nil {
		return fmt.Errorf("deriving an idempotency key: %w", err)
	}
	k.salt = salt
	body, err := json.Marshal(in.Data) // its keys are sorted
	if err != nil {
		return fmt.Errorf("hashing a request: %w", err)
	}
	k.Key = k.mac("key", []byte(k.Header))
	k.Digest = k.mac("request", fmt.Appendf(nil, "%d %d %q %s", in.Op, in.WrapTTL, in.Path, body))
	return nil
}

// Reset starts an attempt with an empty memo and a new nonce. The old nonce must not be reused,
// because a memo sealed with it may already be in the log.
func (k *Request) Reset(rand io.Reader) error {
	k.Memo = Memo{}
	if _, err := io.ReadFull(rand, k.nonce[:]); err != nil {
		return fmt.Errorf("generating a nonce for an idempotency key: %w", err)
	}
	return nil
}

// mac is a keyed hash of data for one purpose.
func (k *Request) mac(purpose string, data []byte) (sum [32]byte) {
	m := hmac.New(sha256.New, k.secret)
	io.WriteString(m, "grove idempotency "+purpose+"\x00")
	m.Write(data)
	m.Sum(sum[:0])
	return sum
}

// requestMAC is a keyed hash of the nonce and key of this request.
func (k *Request) requestMAC(purpose string) [32]byte {
	return k.mac(purpose, append(k.nonce[:], k.Key[:]...))
}

// NewTokenID derives the ID of the token that the request creates. It depends on the nonce, so
// reusing an expired key yields a new ID and cannot revive the first token.
func (k *Request) NewTokenID(prefix token.KeyPrefix) (token.ID, error) {
	sum := k.requestMAC("token")
	stream, err := hkdf.Expand(sha256.New, sum[:], "grove token id", 1024)
	if err != nil {
		return "", fmt.Errorf("deriving a token's ID: %w", err)
	}
	return prefix.NewID(strings.NewReader(string(stream)))
}

// RequestID derives a request ID that is the same for every retry. It is "" before DeriveKeys.
func (k *Request) RequestID() string {
	if k.secret == nil {
		return ""
	}
	sum := k.mac("answer", append(k.Key[:], k.Digest[:]...))
	return tokencrypto.FormatUUID([16]byte(sum[:16]))
}

// KeyError returns an error if apply rejected a command because of its key. Such a command has no
// effect and is not charged.
func (k *Request) KeyError(r *fsm.Result) error {
	switch r.Code {
	case fsm.Replayed:
		return apierror.ErrStale // the next attempt finds the stored response
	case fsm.KeyReused:
		return apierror.New(http.StatusUnprocessableEntity, r.Message)
	case fsm.TooMany:
		return apierror.New(http.StatusTooManyRequests, r.Message)
	}
	return nil
}

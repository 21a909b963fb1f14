package jwt

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

// attemptTTL is how long a user has to log in at the provider.
const attemptTTL = 10 * time.Minute

// attempt is a browser login between auth_url and the callback. It is not stored: the state
// parameter is the sealed attempt. So any node can complete it, and starting logins consumes no
// storage. The nonce, the PKCE verifier and the storage key are derived from Seed.
type attempt struct {
	Seed     []byte        `json:"s"` // 32 random bytes
	Role     string        `json:"r"`
	Redirect string        `json:"u"`
	Deadline token.Instant `json:"d"`
	Resumed  token.Instant `json:"t,omitempty"` // see engine.Request.NoteDeadline
	// Client is the SHA-256 of client_nonce, or empty if the client sent none.
	Client []byte `json:"c,omitempty"`
}

// derive returns a 43-character secret that is specific to the attempt and the purpose.
func (a *attempt) derive(purpose string) string {
	h := hmac.New(sha256.New, a.Seed)
	io.WriteString(h, purpose)
	return base64.RawURLEncoding.EncodeToString(h.Sum(nil))
}

func (a *attempt) nonce() string    { return a.derive("nonce") }
func (a *attempt) verifier() string { return a.derive("PKCE verifier") }

// key returns the attempt's storage key below prefix. Keys sort by deadline, so expired attempts
// come first.
func (a *attempt) key(prefix string) string {
	return fmt.Sprintf("%s%011d-%s", prefix, a.Deadline/token.Instant(time.Second), a.derive("key"))
}

func newAttempt(rq *engine.Request, role, redirect, clientNonce string) (*attempt, error) {
	a := &attempt{Seed: make([]byte, 32), Role: role, Redirect: redirect, Deadline: rq.Now.Add(attemptTTL)}
	a.Resumed = rq.NoteDeadline(a.Deadline)
	if _, err := io.ReadFull(rq.Rand, a.Seed); err != nil {
		return nil, fmt.Errorf("reading random bytes: %w", err)
	}
	if clientNonce != "" {
		sum := sha256.Sum256([]byte(clientNonce))
		a.Client = sum[:]
	}
	return a, nil
}

// state seals the attempt into an OAuth state parameter.
func (a *attempt) state(rq *engine.Request) (string, error) {
	plain, err := json.Marshal(a)
	if err != nil {
		return "", fmt.Errorf("encoding a state: %w", err)
	}
	sealed, err := rq.Seal(stateLabel, plain)
	return base64.RawURLEncoding.EncodeToString(sealed), err
}

// errState is the error for a missing, forged, expired or already used state.
var errState = engine.Invalid(loginFailed + " Expired or missing OAuth state.")

// loginFailed is the error prefix that Vault clients match.
const loginFailed = "Vault login failed."

// namespaceMark separates a state from the namespace appended to it.
const namespaceMark = ",ns="

// openAttempt unseals the request's state. It fails if the attempt has expired or is finished.
func openAttempt(rq *engine.Request) (*attempt, error) {
	text, _, _ := strings.Cut(rq.Text("state"), namespaceMark)
	sealed, err := base64.RawURLEncoding.Strict().DecodeString(text)
	if err != nil || len(sealed) == 0 {
		return nil, errState
	}
	plain, err := rq.Open(stateLabel, sealed)
	var coded *fsm.Error
	switch {
	case errors.As(err, &coded):
		return nil, err // the seal key is unavailable
	case err != nil:
		return nil, errState
	}
	a := new(attempt)
	if err := json.Unmarshal(plain, a); err != nil {
		return nil, fmt.Errorf("decoding a state: %w", err)
	}
	if a.Deadline <= rq.Now {
		return nil, errState
	}
	if _, done := rq.Storage.Find(a.key(donePrefix)); done {
		return nil, errState
	}
	if err := rq.CheckDeadline(a.Resumed, a.Deadline); err != nil {
		return nil, err
	}
	return a, nil
}

// matchesClientNonce reports whether clientNonce equals the nonce sent to auth_url. It is always
// true if none was sent.
func (a *attempt) matchesClientNonce(clientNonce string) bool {
	if len(a.Client) == 0 {
		return true
	}
	sum := sha256.Sum256([]byte(clientNonce))
	return subtle.ConstantTimeCompare(sum[:], a.Client) == 1
}

// Storage prefixes of attempts.
const (
	donePrefix   = "done/"
	postedPrefix = "posted/"
)

// tidyBatch is the number of entries per prefix that a write examines. It is more than a write
// adds, so expired entries do not accumulate.
const tidyBatch = 8

// finish marks the attempt as used. The mark commits together with the token, or before a rejection
// is sent.
func (a *attempt) finish(tx *engine.Tx) {
	tx.Put(a.key(donePrefix), nil)
	tx.Delete(a.key(postedPrefix))
}

// tidy deletes a batch of entries of expired attempts.
func tidy(rq *engine.Request) {
	now := fmt.Sprintf("%011d", rq.Now/token.Instant(time.Second))
	for _, prefix := range []string{donePrefix, postedPrefix} {
		for _, name := range rq.Storage.Names(prefix, "", tidyBatch) {
			if name < now {
				rq.Storage.Delete(prefix + name)
			}
		}
	}
}

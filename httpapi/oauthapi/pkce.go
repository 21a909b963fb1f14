package oauthapi

import (
	"cmp"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/internal/lazyregexp"
)

// challengeMethod tells how a challenge follows from its verifier.
type challengeMethod string

const (
	plainChallenge  challengeMethod = "plain"
	hashedChallenge challengeMethod = "S256"
)

// challenge binds a code to the client that has asked for it (RFC 7636). The zero value is none.
type challenge struct {
	Value  string          `json:"value"`
	Method challengeMethod `json:"method"`
}

var validChallenge = lazyregexp.New(`^[\w.~-]{43,128}$`)

// parseChallenge returns the challenge of an authorization request.
func parseChallenge(f engine.Values) (challenge, error) {
	value, method := f.Text("code_challenge"), challengeMethod(f.Text("code_challenge_method"))
	switch {
	case value == "" && method == "":
		return challenge{}, nil
	case method != "" && method != plainChallenge && method != hashedChallenge:
		return challenge{}, badRequest("invalid_request", "invalid code_challenge_method: use S256 or plain")
	case !validChallenge.MatchString(value):
		return challenge{}, badRequest("invalid_request",
			"invalid code_challenge: send 43 to 128 letters, digits and characters of -._~")
	}
	return challenge{value, cmp.Or(method, plainChallenge)}, nil
}

// verify checks the verifier of a token request. A verifier without a challenge shows that somebody has
// removed the challenge from the authorization request (RFC 9700, 4.8).
func (c challenge) verify(verifier string) error {
	switch {
	case c.Value == "" && verifier == "":
		return nil
	case c.Value == "":
		return badRequest("invalid_request", "unexpected code_verifier: the code has no code_challenge")
	case verifier == "":
		return badRequest("invalid_request", "expected a code_verifier: the code has a code_challenge")
	}
	derived := verifier
	if c.Method == hashedChallenge {
		sum := sha256.Sum256([]byte(verifier))
		derived = base64.RawURLEncoding.EncodeToString(sum[:])
	}
	if subtle.ConstantTimeCompare([]byte(derived), []byte(c.Value)) != 1 {
		return badRequest("invalid_grant", "the code_verifier does not match the code_challenge")
	}
	return nil
}

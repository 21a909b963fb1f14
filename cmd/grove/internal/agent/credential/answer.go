package credential

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"io"
	"math"
	"net/http"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"
	"golang.org/x/crypto/ssh"

	"github.com/tokengrove/grove/cmd/grove/internal/keepalive"
)

// tiedField marks a certificate that ends with its token.
const tiedField = "revoke_with_token"

// Details holds the parts of a response that api.Secret lacks.
type Details struct {
	Metered bool          // it describes a token with limited uses or a budget
	Skew    time.Duration // how far the server's clock is ahead; 0 if the clocks agree
}

// Observe returns a client that stores the details of each response in d.
func (d *Details) Observe(client *api.Client) *api.Client {
	return client.WithResponseCallbacks(func(r *api.Response) {
		body, err := io.ReadAll(r.Body)
		r.Body.Close()
		if r.Body = io.NopCloser(bytes.NewReader(body)); err != nil {
			r.Body = io.NopCloser(io.MultiReader(r.Body, failedReader{err}))
		}
		*d = Details{Metered: IsMetered(body)}
		if date, err := http.ParseTime(r.Header.Get("Date")); err == nil && time.Until(date).Abs() > 3*time.Second {
			d.Skew = time.Until(date) + time.Second
		}
	})
}

type failedReader struct{ err error }

func (r failedReader) Read([]byte) (int, error) { return 0, r.err }

// IsMetered reports whether the response to a login, a creation or a lookup shows limited uses or a budget.
func IsMetered(body []byte) bool {
	var response struct {
		Auth, Data struct {
			Uses   int `json:"num_uses"`
			Budget any `json:"budget"`
		}
	}
	_ = json.Unmarshal(body, &response) // other responses may use these names differently
	return response.Auth.Uses > 0 || response.Data.Uses > 0 || response.Data.Budget != nil
}

func parseSecret(body []byte) (*api.Secret, error) {
	secret, err := api.ParseSecret(bytes.NewReader(body))
	if err == nil && secret == nil {
		err = errors.New("the response is empty")
	}
	return secret, err
}

// Terms describes how a credential ends.
type Terms struct {
	TTL       time.Duration // 0: none is known
	Renewable bool
	Tied      bool // to the token of the request
}

// TermsOf returns the terms of the credential in a fresh response, and false if it has none. Without a
// lease, only a request that issues can have one: a stored secret may hold any text.
func TermsOf(s *api.Secret, issues bool, skew time.Duration) (Terms, bool) {
	ttl, renewable := keepalive.Terms(s)
	until := func(end int64) time.Duration {
		left := time.Until(time.Unix(min(end, math.MaxUint32*2), 0)) - skew
		if left < -5*time.Second {
			return 0 // a dead credential is no reason to repeat the request every second
		}
		return max(left, time.Second)
	}
	switch {
	case s.Auth != nil:
		return Terms{TTL: ttl, Renewable: renewable, Tied: !s.Auth.Orphan}, true
	case s.LeaseID != "":
		return Terms{TTL: ttl, Renewable: renewable, Tied: true}, true
	case s.WrapInfo != nil:
		return Terms{TTL: time.Duration(s.WrapInfo.TTL) * time.Second}, true
	case !issues:
		return Terms{}, false
	case s.Data["certificate"] != nil && number(s.Data, "expiration") > 0:
		return Terms{TTL: until(number(s.Data, "expiration")), Tied: s.Data[tiedField] == true}, true
	case s.Data["secret_id"] != nil:
		return Terms{TTL: seconds(s.Data, "secret_id_ttl")}, true
	}
	if c := parseSSHCertificate(s.Data); c != nil {
		return Terms{TTL: until(int64(min(c.ValidBefore, math.MaxInt64))), Tied: s.Data[tiedField] == true}, true
	}
	for _, field := range []string{"token", "access_token", "id_token", "jwt"} {
		if text, _ := s.Data[field].(string); expiryOfJWT(text) > 0 {
			return Terms{TTL: until(expiryOfJWT(text)), Tied: true}, true // introspection follows the token
		}
	}
	return Terms{}, false
}

// Lifetime returns the schedule of the terms. A credential that cannot be renewed is replaced after
// a share of its TTL, but early enough for an expiry in whole seconds.
func (t Terms) Lifetime(share float64) keepalive.Lifetime {
	life := keepalive.NewLifetime(t.TTL, t.Renewable)
	if !t.Renewable {
		life.Reserve = max(time.Duration(float64(t.TTL)*(1-share)), min(1500*time.Millisecond, t.TTL/3))
	}
	return life
}

func parseSSHCertificate(data map[string]any) *ssh.Certificate {
	text, _ := data["signed_key"].(string)
	key, _, _, _, _ := ssh.ParseAuthorizedKey([]byte(text))
	certificate, _ := key.(*ssh.Certificate)
	return certificate
}

func expiryOfJWT(text string) int64 {
	var claims struct{ Exp float64 }
	decodeClaims(text, &claims)
	return int64(min(claims.Exp, math.MaxUint32*2))
}

// decodeClaims leaves claims as they are unless the text is a JWT. It verifies nothing.
func decodeClaims(text string, claims any) {
	if parts := strings.Split(text, "."); len(parts) == 3 {
		payload, _ := base64.RawURLEncoding.DecodeString(parts[1])
		_ = json.Unmarshal(payload, claims)
	}
}

func number(data map[string]any, field string) int64 {
	text, _ := data[field].(json.Number)
	n, _ := text.Int64()
	return n
}

func seconds(data map[string]any, field string) time.Duration {
	return time.Duration(min(number(data, field), math.MaxUint32)) * time.Second
}

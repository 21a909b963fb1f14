// Package adoption asks the old server of a migration about tokens, and makes adopted tokens follow
// their revocations and renewals there.
//
// Contract: only an explicit answer of the old server means that a token is gone. Any other
// failure is an error and revokes nothing. No error contains a token.
package adoption

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

// Header marks the requests of this package. Grove adopts no token for such a request, so an
// address that leads back to the cluster causes no loop.
const Header = "X-Grove-Adoption"

// SealContext is the associated data of fsm.AdoptionConfig.SealedToken.
const SealContext = "adoption token"

const (
	requestTimeout = 5 * time.Second
	maxAnswer      = 1 << 20
)

// ErrUnknownToken is the answer that the old server has no such living token.
var ErrUnknownToken = errors.New("the old server does not know the token")

// errNotFound is the answer to a read of an object that the old server lacks.
var errNotFound = errors.New("the old server does not have the object")

// Opener decrypts data with the cluster's keyring.
type Opener interface {
	Open(sealed, context []byte) ([]byte, error)
}

// OldServer is a client of the old server. It is safe for concurrent use.
type OldServer struct {
	address, token string
	http           *http.Client
	now            func() time.Time
}

// NewOldServer returns a client that authenticates with token. It follows no redirect, because its
// requests contain tokens.
func NewOldServer(address, caCert, token string, now func() time.Time) (*OldServer, error) {
	noRedirect := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	c, err := remote.NewClient(caCert, remote.Bounds{Timeout: requestTimeout, MaxBody: maxAnswer, Redirect: noRedirect})
	if err != nil {
		return nil, fmt.Errorf("ca_cert: %w", err)
	}
	return &OldServer{address: address, token: token, http: c, now: now}, nil
}

// Open returns the client for a stored configuration.
func Open(c fsm.AdoptionConfig, keys Opener, now func() time.Time) (*OldServer, error) {
	plain, err := keys.Open([]byte(c.SealedToken), []byte(SealContext))
	if err != nil {
		return nil, fmt.Errorf("decrypting the token for the old server: %w", err)
	}
	return NewOldServer(c.Address, c.CACert, string(plain), now)
}

// Close closes the idle connections.
func (s *OldServer) Close() { s.http.CloseIdleConnections() }

// Lookup describes a token. It consumes none of its uses.
func (s *OldServer) Lookup(ctx context.Context, id token.ID) (*Token, error) {
	return s.lookup(ctx, "auth/token/lookup", map[string]string{"token": string(id)})
}

// LookupForAdoption is like Lookup, but also asks about the token's entity. A lookup alone succeeds
// for a token that the old server refuses because its entity is disabled or deleted.
func (s *OldServer) LookupForAdoption(ctx context.Context, id token.ID) (*Token, error) {
	t, err := s.Lookup(ctx, id)
	if err != nil || t.Entity == "" {
		return t, err
	}
	answer, err := s.send(ctx, http.MethodGet, "identity/entity/id/"+url.PathEscape(t.Entity), nil)
	if errors.Is(err, errNotFound) {
		t.entityInactive = true
		return t, nil
	}
	if err != nil {
		return nil, err
	}
	var body struct{ Data *struct{ Disabled bool } }
	if json.Unmarshal(answer, &body) != nil || body.Data == nil {
		return nil, errors.New("the answer of the old server describes no entity")
	}
	t.entityInactive = body.Data.Disabled
	return t, nil
}

// LookupSelf describes the token of the client.
func (s *OldServer) LookupSelf(ctx context.Context) (*Token, error) {
	return s.Lookup(ctx, token.ID(s.token))
}

// LookupAccessor describes the token with an accessor.
func (s *OldServer) LookupAccessor(ctx context.Context, a token.Accessor) (*Token, error) {
	return s.lookup(ctx, "auth/token/lookup-accessor", map[string]string{"accessor": string(a)})
}

// Renew renews a token by the old server's rules, and describes it afterwards.
func (s *OldServer) Renew(ctx context.Context, a token.Accessor, increment time.Duration) (*Token, error) {
	body := map[string]string{"accessor": string(a), "increment": fmt.Sprintf("%ds", increment/time.Second)}
	if _, err := s.post(ctx, "auth/token/renew-accessor", body); err != nil {
		return nil, err
	}
	return s.LookupAccessor(ctx, a)
}

func (s *OldServer) lookup(ctx context.Context, path string, body map[string]string) (*Token, error) {
	asked := s.now()
	answer, err := s.post(ctx, path, body)
	if err != nil {
		return nil, err
	}
	return parseToken(answer, asked)
}

func (s *OldServer) post(ctx context.Context, path string, body map[string]string) ([]byte, error) {
	payload, err := json.Marshal(body)
	if err != nil {
		return nil, err
	}
	return s.send(ctx, http.MethodPost, path, payload)
}

func (s *OldServer) send(ctx context.Context, method, path string, payload []byte) ([]byte, error) {
	rq, err := http.NewRequestWithContext(ctx, method, s.address+"/v1/"+path, bytes.NewReader(payload))
	if err != nil {
		return nil, err
	}
	rq.Header = http.Header{"X-Vault-Token": {s.token}, "X-Vault-Request": {"true"}, "Content-Type": {"application/json"}, Header: {"true"}}
	rs, err := s.http.Do(rq)
	if err != nil {
		return nil, fmt.Errorf("cannot reach the old server: %w", err)
	}
	defer rs.Body.Close()
	answer, err := io.ReadAll(rs.Body)
	switch {
	case err != nil:
		return nil, fmt.Errorf("reading the answer of the old server: %w", err)
	case rs.StatusCode == http.StatusOK:
		return answer, nil
	case saysUnknown(rs.StatusCode, answer):
		return nil, ErrUnknownToken
	case rs.StatusCode == http.StatusNotFound && method == http.MethodGet:
		return nil, errNotFound
	case rs.StatusCode == http.StatusForbidden:
		return nil, fmt.Errorf("the old server refuses %s: Grove's token for it must be alive and have access to this path", path)
	}
	return nil, fmt.Errorf("the old server answers %s with status %d", path, rs.StatusCode)
}

// saysUnknown tells a missing token from a refusal of the caller, which has the same status.
func saysUnknown(status int, answer []byte) bool {
	var body struct{ Errors []string }
	if status != http.StatusForbidden && status != http.StatusBadRequest || json.Unmarshal(answer, &body) != nil {
		return false
	}
	text := strings.Join(body.Errors, " ")
	return strings.Contains(text, "bad token") || strings.Contains(text, "invalid accessor")
}

// Package adoption asks the old server of a migration about tokens, passwords and secret IDs, and
// makes adopted tokens follow their revocations and renewals there.
//
// Contract: only an explicit answer of the old server means that a token is gone. Any other
// failure is an error and revokes nothing. No error contains a credential.
package adoption

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

// Header marks the requests of this package. Grove adopts no token for such a request, so an
// address that leads back to the cluster causes no loop.
const Header = "X-Grove-Adoption"

// The associated data of the sealed fields of fsm.AdoptionConfig.
const (
	tokenContext = "adoption token"
	keyContext   = "adoption client key"
)

const (
	maxAnswer = 1 << 20
	// A list of accessors has about 30 bytes for each token.
	listTimeout = time.Minute
	maxList     = 128 << 20
)

// ErrUnknownToken is the answer that the old server has no such living token.
var ErrUnknownToken = errors.New("the old server does not know the token")

// ErrForbidden is wrapped if the old server answers with status 403.
var ErrForbidden = errors.New("the old server refuses")

// errInvalid is wrapped if the old server answers with status 400.
var errInvalid = errors.New("the old server does not accept the request to")

// ErrInternal is wrapped if the old server answers with status 500.
var ErrInternal = errors.New("status 500")

// errNotFound is the answer about an object that the old server lacks.
var errNotFound = errors.New("the old server does not have the object or the route")

// Opener decrypts data with the cluster's keyring.
type Opener interface {
	Open(sealed, context []byte) ([]byte, error)
}

// Credentials are the secrets with which Grove authenticates at the old server.
type Credentials struct {
	Token     string
	ClientKey string // in PEM; empty without a client certificate
}

// SealInto stores the credentials in a configuration.
func (cr Credentials) SealInto(c *fsm.AdoptionConfig, keys engine.Sealer) error {
	sealed, err := keys.Seal([]byte(cr.Token), []byte(tokenContext))
	if c.SealedToken = string(sealed); err == nil && cr.ClientKey != "" {
		sealed, err = keys.Seal([]byte(cr.ClientKey), []byte(keyContext))
		c.SealedKey = string(sealed)
	}
	return err
}

// OldServer is a client of the old server. It is safe for concurrent use.
type OldServer struct {
	address, namespace, token string
	http, lists               *http.Client
	clock                     Clock
	source                    *atomic.Pointer[string] // the result of Source
}

// Clock tells the cluster time, and its relation to the real time that the old server names.
type Clock struct {
	Now   func() time.Time
	Store any // see engine.CalendarOf
}

// Calendar translates the instants of a Token to real time.
func (s *OldServer) Calendar() token.Calendar { return engine.CalendarOf(s.clock.Store) }

// now returns the cluster time, which is right for durations.
func (s *OldServer) now() time.Time { return s.clock.Now() }

func (s *OldServer) realNow() time.Time { return s.Calendar().Time(token.InstantOf(s.clock.Now())) }

// NewOldServer returns a client that follows no redirect, because its requests contain credentials.
func NewOldServer(c fsm.AdoptionConfig, cr Credentials, clock Clock) (*OldServer, error) {
	noRedirect := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	bounds := remote.Bounds{MaxBody: maxAnswer, Redirect: noRedirect}
	if c.ClientCert != "" || cr.ClientKey != "" {
		pair, err := tls.X509KeyPair([]byte(c.ClientCert), []byte(cr.ClientKey))
		if err != nil {
			return nil, fmt.Errorf("client_cert and client_key: %w", err)
		}
		bounds.Certificates = []tls.Certificate{pair}
	}
	client, err := remote.NewClient(c.CACert, bounds)
	if err != nil {
		return nil, fmt.Errorf("ca_cert: %w", err)
	}
	bounds.Timeout, bounds.MaxBody = listTimeout, maxList
	lists, err := remote.NewClient(c.CACert, bounds)
	if err != nil {
		return nil, fmt.Errorf("ca_cert: %w", err)
	}
	return &OldServer{
		address: c.Address, namespace: c.Namespace, token: cr.Token, http: client, lists: lists, clock: clock,
		source: new(atomic.Pointer[string]),
	}, nil
}

// Open returns the client for a stored configuration.
func Open(c fsm.AdoptionConfig, keys Opener, clock Clock) (*OldServer, error) {
	var key []byte
	token, err := keys.Open([]byte(c.SealedToken), []byte(tokenContext))
	if err == nil && c.SealedKey != "" {
		key, err = keys.Open([]byte(c.SealedKey), []byte(keyContext))
	}
	if err != nil {
		return nil, fmt.Errorf("decrypting the credentials for the old server: %w", err)
	}
	return NewOldServer(c, Credentials{string(token), string(key)}, clock)
}

// Close closes the idle connections.
func (s *OldServer) Close() {
	s.http.CloseIdleConnections()
	s.lists.CloseIdleConnections()
}

// Lookup describes a token. It consumes none of its uses.
func (s *OldServer) Lookup(ctx context.Context, id token.ID) (*Token, error) {
	return s.lookup(ctx, "auth/token/lookup", map[string]string{"token": string(id)})
}

// LookupForAdoption is like Lookup, but also asks about the token's entity. A lookup alone succeeds
// for a token that the old server refuses because its entity is disabled or deleted.
func (s *OldServer) LookupForAdoption(ctx context.Context, id token.ID) (*Token, error) {
	t, err := s.Lookup(ctx, id)
	if err != nil {
		return nil, err
	}
	if t.otherNamespace = strings.Trim(t.Namespace, "/") != s.namespace; t.otherNamespace || t.Entity == "" {
		return t, nil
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

// Policy returns the text of a policy, and whether the old server has it.
func (s *OldServer) Policy(ctx context.Context, name string) (text string, exists bool, err error) {
	var data struct{ Policy string }
	err = s.get(ctx, "sys/policies/acl/"+escapePath(name), &data)
	if errors.Is(err, errNotFound) {
		return "", false, nil
	}
	return data.Policy, err == nil, err
}

// Source returns the accessor of the token store, by which the inventory of a migration names the old server and
// its namespace. It is "" if the old server does not tell.
func (s *OldServer) Source(ctx context.Context) (string, error) {
	if known := s.source.Load(); known != nil {
		return *known, nil
	}
	var data struct {
		Accessor string
		Store    struct{ Accessor string } `json:"token/"`
	}
	var failure error // of a server that is sealed or overloaded, and may tell later
	// The first path answers every token that may use the token store.
	for _, path := range []string{"sys/internal/ui/mounts/auth/token/", "sys/auth"} {
		err := s.get(ctx, path, &data)
		if source := cmp.Or(data.Accessor, data.Store.Accessor); source != "" {
			s.source.Store(&source)
			return source, nil
		}
		if _, unreachable := errors.AsType[unreachableError](err); unreachable {
			return "", err
		}
		if err != nil && !errors.Is(err, ErrForbidden) && !isMissing(err) {
			failure = err
		}
	}
	return "", failure
}

// Accessors lists the accessors of all tokens.
func (s *OldServer) Accessors(ctx context.Context) ([]string, error) {
	patient := *s
	patient.http = s.lists
	var data struct{ Keys []string }
	err := patient.get(ctx, "auth/token/accessors?list=true", &data) // never empty: it has Grove's token
	return data.Keys, err
}

func (s *OldServer) list(ctx context.Context, path string) ([]string, error) {
	var data struct{ Keys []string }
	if err := s.get(ctx, path+"?list=true", &data); err != nil && !errors.Is(err, errNotFound) {
		return nil, err
	}
	return data.Keys, nil
}

// get decodes the data of a read into the value that data points to.
func (s *OldServer) get(ctx context.Context, path string, data any) error {
	answer, err := s.send(ctx, http.MethodGet, path, nil)
	if err == nil && json.Unmarshal(answer, &struct{ Data any }{data}) != nil {
		return fmt.Errorf("the answer of the old server to %s has an unknown form", path)
	}
	return err
}

func escapePath(path string) string { return (&url.URL{Path: path}).EscapedPath() }

func (s *OldServer) lookup(ctx context.Context, path string, body map[string]string) (*Token, error) {
	asked := s.realNow()
	answer, err := s.post(ctx, path, body)
	if err != nil {
		return nil, err
	}
	return parseToken(s.Calendar(), answer, asked)
}

func (s *OldServer) post(ctx context.Context, path string, body map[string]string) ([]byte, error) {
	payload, err := json.Marshal(body)
	if err != nil {
		return nil, err
	}
	return s.send(ctx, http.MethodPost, path, payload)
}

// send returns the body of a success, and also that of errInvalid.
func (s *OldServer) send(ctx context.Context, method, path string, payload []byte) ([]byte, error) {
	answer, _, err := s.exchange(ctx, method, path, payload)
	return answer, err
}

// exchange is like send, but also returns the header of the answer.
func (s *OldServer) exchange(ctx context.Context, method, path string, payload []byte) ([]byte, http.Header, error) {
	rq, err := http.NewRequestWithContext(ctx, method, s.address+"/v1/"+path, bytes.NewReader(payload))
	if err != nil {
		return nil, nil, err
	}
	rq.Header = http.Header{"X-Vault-Request": {"true"}, "Content-Type": {"application/json"}, Header: {"true"}}
	if s.namespace != "" {
		rq.Header.Set("X-Vault-Namespace", s.namespace)
	}
	if s.token != "" {
		rq.Header.Set("X-Vault-Token", s.token)
	}
	rs, err := s.http.Do(rq)
	if err != nil {
		return nil, nil, unreachableError{err}
	}
	defer rs.Body.Close()
	answer, err := readAnswer(rs, path)
	return answer, rs.Header, err
}

// unreachableError shows an operator the cause of a failure, and tells the gate that the old server has not answered.
type unreachableError struct{ cause error }

func (e unreachableError) Error() string { return "cannot reach the old server: " + e.cause.Error() }
func (e unreachableError) Unwrap() []error {
	return []error{e.cause, remote.Failure("the old server", e.cause)}
}

func readAnswer(rs *http.Response, path string) ([]byte, error) {
	answer, err := io.ReadAll(rs.Body)
	switch {
	case err != nil:
		return nil, fmt.Errorf("reading the answer of the old server: %w", err)
	case rs.StatusCode == http.StatusOK || rs.StatusCode == http.StatusNoContent:
		return answer, nil
	case saysUnknown(rs.StatusCode, answer):
		return nil, ErrUnknownToken
	case rs.StatusCode == http.StatusInternalServerError:
		return nil, fmt.Errorf("the old server answers %s with %w", path, ErrInternal)
	case rs.StatusCode == http.StatusNotFound:
		return nil, errNotFound
	case rs.StatusCode == http.StatusForbidden:
		return nil, fmt.Errorf("%w %s: Grove's token for it must be alive and have access to this path",
			ErrForbidden, path)
	case rs.StatusCode == http.StatusBadRequest:
		return answer, fmt.Errorf("%w %s", errInvalid, path)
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

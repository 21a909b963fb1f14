package clusterapi

import (
	"cmp"
	"crypto/subtle"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/tokencrypto"
	"github.com/tokengrove/grove/httpapi/wire"
)

const (
	// rootGenerationLife is how long the key in the data directory is valid. An attempt of a cluster
	// without unseal keys ends with it.
	rootGenerationLife = 10 * time.Minute
	// Default and maximum TTL of a generated root token.
	defaultRootTTL = time.Hour
	maxRootTTL     = 24 * time.Hour
)

// RootGeneration issues a root token to the holders of enough unseal keys, or to an operator with
// access to this node's disk, to which the node writes a random one-time key.
//
// As in Vault, starting and canceling an attempt needs no token. Only one attempt exists at a time,
// which bounds memory and disk use. A listener that closes these routes still serves the operator with
// the disk, who has no token. Its requests without a token cannot read, cancel or delay any other attempt.
type RootGeneration struct {
	KeyFile string // receives the key; "" disables root generation
	// SealKey, if set, encrypts the content of KeyFile, so that reading the disk does not suffice.
	SealKey func([]byte) ([]byte, error)

	mu            sync.Mutex
	nonce         string // identifies the current attempt; "" if there is none
	key           string
	otp           string    // one-time pad that encodes the token
	keyEnd, end   time.Time // of key, and of the attempt
	proof         keyProof
	atClosedRoute bool          // the attempt has started there
	ttl           time.Duration // the shortest that a step has named; 0 if none has
}

// rootGrant describes the token of a completed attempt.
type rootGrant struct {
	otp string
	ttl time.Duration // 0 if no step has named one
}

// rootStatus is the response of the sys/generate-root routes.
type rootStatus struct {
	Nonce            string `json:"nonce"`
	Started          bool   `json:"started"`
	Progress         int    `json:"progress"`
	Required         int    `json:"required"`
	Complete         bool   `json:"complete"`
	EncodedToken     string `json:"encoded_token"`
	EncodedRootToken string `json:"encoded_root_token"`
	PGPFingerprint   string `json:"pgp_fingerprint"`
	OTP              string `json:"otp"`
	OTPLength        int    `json:"otp_length"`
	// Warnings tell how a token of a site that does not serve differs.
	Warnings []string `json:"warnings,omitempty"`
}

var (
	startRootFields  = engine.Fields{"otp": engine.Text, "pgp_key": engine.Text, "ttl": engine.Seconds}
	updateRootFields = engine.Fields{"nonce": engine.Text, "key": engine.Text, "ttl": engine.Seconds}
)

func (a *API) readRootGeneration(rq *request.Context, g *RootGeneration) (*wire.Response, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if err := g.admit(rq); err != nil {
		return nil, err
	}
	return &wire.Response{PlainBody: g.status(a.provableKeys(rq))}, nil
}

var errRootRoutesClosed = errDisabled("disable_unauthed_generate_root_endpoints", "sys/generate-root-token")

// isAtClosedRoute reports whether a request uses a route without a token, although its listener closes those.
func isAtClosedRoute(rq *request.Context) bool {
	return request.ListenerOf(rq.Ctx).NoRootByKeys && strings.HasPrefix(rq.Path, "sys/generate-root/")
}

// admit ends an attempt that takes too long, and refuses a request that must not touch the present one.
// g.mu is held.
func (g *RootGeneration) admit(rq *request.Context) error {
	if rq.Node.Now().After(g.end) {
		g.cancel()
	}
	if g.nonce != "" && !g.atClosedRoute && isAtClosedRoute(rq) {
		return errRootRoutesClosed
	}
	return nil
}

// status describes the attempt. g.mu is held.
func (g *RootGeneration) status(keys fsm.UnsealKeySet) rootStatus {
	return rootStatus{
		Nonce: g.nonce, Started: g.nonce != "", Progress: g.proof.progress(keys), Required: max(1, int(keys.Threshold)),
		OTPLength: token.IDLength,
	}
}

func (a *API) startRootGeneration(rq *request.Context, g *RootGeneration) (*wire.Response, error) {
	ttl, err := parseRootTTL(rq)
	if err != nil {
		return nil, err
	}
	if err := rq.Barrier(); err != nil { // fail early if there is no quorum
		return nil, err
	}
	m := tokencrypto.Random{Source: rq.Node.Rand}
	otp, shown := rq.Fields.Text("otp"), ""
	switch {
	case rq.Fields.Text("pgp_key") != "":
		return nil, apierror.BadRequest("PGP keys are not supported: use an OTP")
	case !rq.Node.SupportsVersion(1):
		return nil, apierror.BadRequest("a root token can be generated once all servers run this release")
	case otp == "":
		otp = fmt.Sprintf("%.*s", token.IDLength, m.Accessor()+m.Accessor())
		shown = otp
	case len(otp) != token.IDLength:
		return nil, apierror.BadRequest("OTP string is wrong length: it has %d bytes, want %d",
			len(otp), token.IDLength)
	}
	status, err := g.start(rq, otp, ttl, &m, a.provableKeys(rq))
	if err != nil {
		return nil, err
	}
	status.OTP = shown
	return &wire.Response{PlainBody: status}, nil
}

// parseRootTTL returns the TTL that a step names, or 0.
func parseRootTTL(rq *request.Context) (time.Duration, error) {
	ttl := rq.Fields.Seconds("ttl")
	if rq.Fields.Has("ttl") && (ttl <= 0 || ttl > maxRootTTL) {
		return 0, apierror.BadRequest("the TTL of a generated root token must be positive and at most %s",
			wire.FormatDuration(maxRootTTL))
	}
	return ttl, nil
}

func (a *API) cancelRootGeneration(rq *request.Context, g *RootGeneration) (*wire.Response, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if err := g.admit(rq); err != nil {
		return nil, err
	}
	g.cancel()
	return nil, nil
}

// updateRootGeneration creates the root token once the client has presented the key of the data
// directory, or enough unseal keys.
func (a *API) updateRootGeneration(rq *request.Context, g *RootGeneration) (*wire.Response, error) {
	ttl, err := parseRootTTL(rq)
	if err != nil {
		return nil, err
	}
	if err := rq.Barrier(); err != nil {
		return nil, err
	}
	key, keys := strings.TrimSpace(rq.Fields.Text("key")), a.provableKeys(rq)
	share, isShare := a.asUnsealKey(key, keys)
	if isShare && isAtClosedRoute(rq) {
		return nil, errRootRoutesClosed
	}
	out, grant, err := g.submit(rq, key, share, keys, ttl)
	if err != nil || !out.Complete {
		return &wire.Response{PlainBody: out}, err
	}
	with, ttl := "the key in the data directory of this node", cmp.Or(grant.ttl, defaultRootTTL)
	if isShare {
		with, ttl = "unseal keys", grant.ttl // as in Vault, the token does not expire by default
	}
	id, rec, err := createRoot(rq, ttl)
	if err != nil {
		return nil, err
	}
	rq.Node.Log.Warn("a root token was generated with "+with, "accessor", rec.Accessor, "ttl", rec.TTL,
		"client", rq.Input.HTTP.RemoteAddr)
	encoded := make([]byte, token.IDLength)
	subtle.XORBytes(encoded, []byte(id), []byte(grant.otp))
	out.EncodedToken = base64.RawStdEncoding.EncodeToString(encoded)
	out.EncodedRootToken, out.Warnings = out.EncodedToken, siteRootWarnings(rq, rec)
	// Auth is only for the audit record.
	return &wire.Response{PlainBody: out, Auth: wire.NewAuth(id, rec, rec.TTL)}, nil
}

// asUnsealKey returns the fingerprint of key, if the cluster has keys and key has their form.
func (a *API) asUnsealKey(key string, keys fsm.UnsealKeySet) (f fsm.ShareFingerprint, ok bool) {
	if keys.IsZero() {
		return f, false
	}
	f, err := a.UnsealKeys.Fingerprint(key)
	return f, err == nil
}

var decodeFields = engine.Fields{"encoded_token": engine.Text, "otp": engine.Text}

// decodeToken reverses the encoding of a generated root token, for clients that cannot.
func decodeToken(rq *request.Context) (*wire.Response, error) {
	otp := rq.Fields.Text("otp")
	b, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(rq.Fields.Text("encoded_token"), "="))
	if err != nil || len(b) == 0 || len(b) != len(otp) {
		return nil, apierror.BadRequest("encoded_token and otp must be those of one root generation")
	}
	subtle.XORBytes(b, b, []byte(otp))
	return wire.System(map[string]any{"token": string(b)}), nil
}

// admitRootGeneration checks that root generation is available and applies the rate limit.
func (a *API) admitRootGeneration(rq *request.Context) (*RootGeneration, error) {
	switch {
	case a.RootGeneration.KeyFile == "":
		return nil, apierror.ErrUnsupportedPath
	case !a.LoginRates.Allow("sys/generate-root/", rq.Input.HTTP.RemoteAddr, rq.Node.Now()):
		return nil, apierror.New(http.StatusTooManyRequests, "too many requests from this address: try again later")
	case !a.Cluster.Status().Initialized:
		return nil, apierror.BadRequest("server is not yet initialized")
	}
	return &a.RootGeneration, nil
}

// createRoot creates a root token that has no parent and cannot be renewed.
func createRoot(rq *request.Context, ttl time.Duration) (token.ID, *token.Record, error) {
	m := tokencrypto.Random{Source: rq.Node.Rand}
	id, accessor := m.TokenID(), m.Accessor()
	if m.Err != nil {
		return "", nil, m.Err
	}
	path := rq.Path
	if isEmergency(rq) { // the token ends with a promotion, so nothing must depend on it for long
		path, ttl = fsm.EmergencyRootPath, cmp.Or(ttl, defaultRootTTL)
	}
	rq.State.Cluster = rq.Node.ClusterIdentity()
	// The keys permit the token, so the command carries nothing of a caller that has sent them.
	r, err := rq.Node.Store.Propose(rq.Ctx, &fsm.CreateToken{Elevated: true, Token: token.Record{
		Hash: rq.KeyResolver().TokenHash(id), Accessor: accessor, Type: token.Service, DisplayName: "generate-root",
		Policies: []string{policy.Root},
		Path:     path, TTL: ttl, ExplicitMax: ttl,
	}})
	if err != nil {
		return "", nil, err
	}
	rq.Outcome.Decided, rq.Outcome.Index = true, r.Index
	if r.Err() == nil && path == fsm.EmergencyRootPath {
		rq.Node.NoteEmergencyRoot(r.Token.Hash)
	}
	return id, r.Token, r.Err()
}

// isEmergency reports whether this node refuses clients although its cluster writes an archive.
func isEmergency(rq *request.Context) bool {
	stopped, c := rq.Node.CheckServing(rq.Ctx) != nil, archiveConfig(rq.Node)
	return stopped && c.Enabled() && !c.Role.Follows()
}

// start begins an attempt.
func (g *RootGeneration) start(
	rq *request.Context, otp string, ttl time.Duration, m *tokencrypto.Random, keys fsm.UnsealKeySet,
) (rootStatus, error) {
	var key [32]byte
	m.Fill(key[:])
	nonce := m.UUID()
	if m.Err != nil {
		return rootStatus{}, m.Err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if err := g.admit(rq); err != nil {
		return rootStatus{}, err
	}
	if g.atClosedRoute && !isAtClosedRoute(rq) {
		g.cancel()
	}
	if g.nonce != "" {
		return rootStatus{}, apierror.BadRequest("root generation already in progress")
	}
	text := hex.EncodeToString(key[:])
	if err := g.writeKey([]byte(text + "\n")); err != nil {
		return rootStatus{}, fmt.Errorf("writing the key of a root generation: %w", err)
	}
	now := rq.Node.Now()
	g.atClosedRoute = isAtClosedRoute(rq)
	g.nonce, g.key, g.otp, g.ttl, g.keyEnd = nonce, text, otp, ttl, now.Add(rootGenerationLife)
	if g.end = g.keyEnd; !keys.IsZero() {
		g.end = now.Add(ceremonyLife)
	}
	return g.status(keys), nil
}

func (g *RootGeneration) writeKey(content []byte) (err error) {
	if g.SealKey != nil {
		if content, err = g.SealKey(content); err != nil {
			return err
		}
	}
	return os.WriteFile(g.KeyFile, content, 0o600)
}

// submit takes a key, whose fingerprint is share if it has the form of an unseal key. The last required
// one ends the attempt, and returns its grant. A wrong key does not change the attempt, because any
// client could send one.
func (g *RootGeneration) submit(
	rq *request.Context, key string, share fsm.ShareFingerprint, keys fsm.UnsealKeySet, ttl time.Duration,
) (status rootStatus, grant rootGrant, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if err := g.admit(rq); err != nil {
		return status, grant, err
	}
	nonce, now := rq.Fields.Text("nonce"), rq.Node.Now()
	fromDisk := subtle.ConstantTimeCompare([]byte(key), []byte(g.key)) == 1 && !now.After(g.keyEnd)
	switch {
	case g.nonce == "":
		err = apierror.BadRequest("no root generation in progress: it was not started on this node, or has expired")
	case key == "":
		err = errNoKey
	case nonce != g.nonce:
		err = apierror.BadRequest("incorrect nonce supplied; nonce for this root generation operation is %q", g.nonce)
	case fromDisk:
	case keys.IsZero():
		err = apierror.BadRequest("the key is wrong: it is in the file %s in the data directory of this node",
			filepath.Base(g.KeyFile))
	default:
		err = g.proof.add(share, keys)
	}
	if err == nil && ttl > 0 {
		g.ttl = min(ttl, cmp.Or(g.ttl, ttl))
	}
	if status = g.status(keys); err != nil || !fromDisk && status.Progress < status.Required {
		return status, rootGrant{}, err
	}
	status.Progress, status.Complete, grant = status.Required, true, rootGrant{g.otp, g.ttl}
	g.cancel()
	return status, grant, nil
}

// cancel ends the current attempt, if any, and invalidates its key. g.mu is held.
func (g *RootGeneration) cancel() {
	if g.nonce == "" {
		return
	}
	g.nonce, g.key, g.otp, g.proof = "", "", "", nil
	os.Remove(g.KeyFile)
}

package clusterapi

import (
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
	// rootGenerationLife is how long an attempt may take.
	rootGenerationLife = 10 * time.Minute
	// Default and maximum TTL of a generated root token.
	defaultRootTTL = time.Hour
	maxRootTTL     = 24 * time.Hour
)

// RootGeneration issues a root token to an operator with access to this node's disk. In place of
// Vault's unseal keys, the node writes a random one-time key to its data directory.
//
// As in Vault, starting and canceling an attempt needs no token. Only one attempt exists at a time,
// which bounds memory and disk use.
type RootGeneration struct {
	KeyFile string // receives the key; "" disables root generation
	// SealKey, if set, encrypts the content of KeyFile, so that reading the disk does not suffice.
	SealKey func([]byte) ([]byte, error)

	mu    sync.Mutex
	nonce string // identifies the current attempt; "" if there is none
	key   string
	otp   string // one-time pad that encodes the token
	end   time.Time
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
}

var (
	startRootFields  = engine.Fields{"otp": engine.Text, "pgp_key": engine.Text}
	updateRootFields = engine.Fields{"nonce": engine.Text, "key": engine.Text, "ttl": engine.Seconds}
)

func (a *API) readRootGeneration(rq *request.Context) (*wire.Response, error) {
	g, err := a.admitRootGeneration(rq)
	if err != nil {
		return nil, err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.expire(rq.Node.Now())
	return &wire.Response{PlainBody: rootStatus{Nonce: g.nonce, Started: g.nonce != "", Required: 1, OTPLength: token.IDLength}}, nil
}

func (a *API) startRootGeneration(rq *request.Context) (*wire.Response, error) {
	g, err := a.admitRootGeneration(rq)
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
		return nil, apierror.BadRequest("OTP string is wrong length: it has %d bytes, want %d", len(otp), token.IDLength)
	}
	nonce, err := g.start(otp, &m, rq.Node.Now())
	if err != nil {
		return nil, err
	}
	return &wire.Response{PlainBody: rootStatus{Nonce: nonce, Started: true, Required: 1, OTP: shown, OTPLength: token.IDLength}}, nil
}

func (a *API) cancelRootGeneration(rq *request.Context) (*wire.Response, error) {
	g, err := a.admitRootGeneration(rq)
	if err != nil {
		return nil, err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.cancel()
	return nil, nil
}

// updateRootGeneration creates the root token if the client presents the key.
func (a *API) updateRootGeneration(rq *request.Context) (*wire.Response, error) {
	g, err := a.admitRootGeneration(rq)
	if err != nil {
		return nil, err
	}
	ttl := defaultRootTTL
	if rq.Fields.Has("ttl") {
		ttl = rq.Fields.Seconds("ttl")
	}
	if ttl <= 0 || ttl > maxRootTTL {
		return nil, apierror.BadRequest("the TTL of a generated root token must be positive and at most %s", wire.FormatDuration(maxRootTTL))
	}
	if err := rq.Barrier(); err != nil {
		return nil, err
	}
	otp, err := g.finish(rq.Fields.Text("nonce"), strings.TrimSpace(rq.Fields.Text("key")), rq.Node.Now())
	if err != nil {
		return nil, err
	}
	id, rec, err := createRoot(rq, ttl)
	if err != nil {
		return nil, err
	}
	rq.Node.Log.Warn("a root token was generated with the key in the data directory of this node", "accessor", rec.Accessor, "ttl", ttl, "client", rq.Input.HTTP.RemoteAddr)
	encoded := make([]byte, token.IDLength)
	subtle.XORBytes(encoded, []byte(id), []byte(otp))
	out := rootStatus{
		Nonce: rq.Fields.Text("nonce"), Started: true, Progress: 1, Required: 1, Complete: true,
		EncodedToken: base64.RawStdEncoding.EncodeToString(encoded),
	}
	out.EncodedRootToken = out.EncodedToken
	// Auth is only for the audit record.
	return &wire.Response{PlainBody: out, Auth: wire.NewAuth(id, rec, ttl)}, nil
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
	rq.Node.Store.View(func(m *fsm.Machine) { rq.State.Identity = m.Identity() })
	r, err := rq.Propose(&fsm.CreateToken{Elevated: true, Token: token.Record{
		Hash: rq.Hash(id), Accessor: accessor, Type: token.Service, DisplayName: "generate-root", Policies: []string{policy.Root},
		Path: rq.Path, TTL: ttl, ExplicitMax: ttl,
	}})
	return id, r.Token, err
}

// start begins an attempt and returns its nonce.
func (g *RootGeneration) start(otp string, m *tokencrypto.Random, now time.Time) (string, error) {
	var key [32]byte
	m.Fill(key[:])
	nonce := m.UUID()
	if m.Err != nil {
		return "", m.Err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.expire(now); g.nonce != "" {
		return "", apierror.BadRequest("root generation already in progress")
	}
	text := hex.EncodeToString(key[:])
	if err := g.writeKey([]byte(text + "\n")); err != nil {
		return "", fmt.Errorf("writing the key of a root generation: %w", err)
	}
	g.nonce, g.key, g.otp, g.end = nonce, text, otp, now.Add(rootGenerationLife)
	return nonce, nil
}

func (g *RootGeneration) writeKey(content []byte) (err error) {
	if g.SealKey != nil {
		if content, err = g.SealKey(content); err != nil {
			return err
		}
	}
	return os.WriteFile(g.KeyFile, content, 0o600)
}

// finish ends the attempt and returns its OTP if nonce and key are correct. A wrong key does not
// end the attempt, because any client could send one.
func (g *RootGeneration) finish(nonce, key string, now time.Time) (string, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.expire(now)
	switch {
	case g.nonce == "":
		return "", apierror.BadRequest("no root generation in progress: it was not started, or more than %s ago", wire.FormatDuration(rootGenerationLife))
	case key == "":
		return "", apierror.BadRequest("'key' must be specified in request body as JSON")
	case nonce != g.nonce:
		return "", apierror.BadRequest("incorrect nonce supplied; nonce for this root generation operation is %q", g.nonce)
	case subtle.ConstantTimeCompare([]byte(key), []byte(g.key)) != 1:
		return "", apierror.BadRequest("the key is wrong: it is in the file %s in the data directory of this node", filepath.Base(g.KeyFile))
	}
	otp := g.otp
	g.cancel()
	return otp, nil
}

// expire ends an attempt that takes too long. g.mu is held.
func (g *RootGeneration) expire(now time.Time) {
	if g.nonce != "" && now.After(g.end) {
		g.cancel()
	}
}

// cancel ends the current attempt, if any, and invalidates its key. g.mu is held.
func (g *RootGeneration) cancel() {
	if g.nonce == "" {
		return
	}
	g.nonce, g.key, g.otp = "", "", ""
	os.Remove(g.KeyFile)
}

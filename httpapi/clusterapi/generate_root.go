package clusterapi

import (
	"cmp"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/tokencrypto"
	"github.com/tokengrove/grove/httpapi/wire"
	"github.com/tokengrove/grove/internal/pgpkey"
)

// Default and maximum TTL of a generated root token.
const (
	defaultRootTTL = time.Hour
	maxRootTTL     = 24 * time.Hour
)

// rootAttempt issues a root token to the holders of enough unseal keys, or to an operator with access to
// the disk of the node at which it has begun.
//
// As in Vault, starting and canceling an attempt needs no token. The cluster has at most one, and so has
// each node, which bounds memory and disk use.
type rootAttempt struct {
	attempt
	OTP []byte        // one-time pad that encodes the token
	TTL time.Duration // the shortest that a step has named; 0 if none has
	// Holder is the PGP key that encrypts the token. An attempt has either that or OTP.
	Holder *pgpkey.Recipient `json:",omitempty"`
	// Local marks the attempt of an operator with the disk, which neither blocks nor hides another one. It
	// takes no unseal keys, because their holders can neither see nor cancel it.
	Local bool
	// Emergency marks an attempt that stays with its node only because that refuses clients.
	Emergency bool

	// These describe the key in the data directory.
	Node    string
	KeyHash [sha256.Size]byte
	KeyEnd  time.Time
}

// rootCeremony is the place of a root generation.
type rootCeremony = ceremony[rootAttempt]

const rootCeremonyName = "generate-root"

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
	findRootFields   = engine.Fields{"local": engine.Boolean}
	startRootFields  = engine.Fields{"otp": engine.Text, "pgp_key": engine.Text, "ttl": engine.Seconds, "local": engine.Boolean}
	updateRootFields = engine.Fields{"nonce": engine.Text, "key": engine.Text, "ttl": engine.Seconds}

	errRootRoutesClosed = errDisabled("disable_unauthed_generate_root_endpoints", "sys/generate-root-token")
	errNoRootGeneration = apierror.BadRequest("no root generation in progress: it was canceled, has ended with a " +
		"restart, belongs to another node, or has expired")
)

// admitRootGeneration checks that root generation is available, applies the rate limit, and returns the
// place of the attempt that the request means.
func (a *API) admitRootGeneration(rq *request.Context) (c rootCeremony, err error) {
	switch {
	case a.RootGeneration.KeyFile == "":
		return c, apierror.ErrUnsupportedPath
	case !a.LoginRates.Allow("sys/generate-root/", rq.Input.HTTP.RemoteAddr, rq.Node.SteadyNow()):
		return c, apierror.New(http.StatusTooManyRequests, "too many requests from this address: try again later")
	case !a.Cluster.Status().Initialized:
		return c, apierror.BadRequest("server is not yet initialized")
	}
	a.RootGeneration.removeKey("", rq.Node.Now())
	if err := a.awaitCurrentKeys(rq); err != nil {
		return c, err
	}
	if err := a.endPastEmergency(rq); err != nil {
		return c, err
	}
	return a.findRootCeremony(rq)
}

// endPastEmergency ends an emergency attempt if the node serves again. It would hide that of the cluster.
func (a *API) endPastEmergency(rq *request.Context) error {
	own := a.ownRootCeremony()
	at, err := own.read(rq)
	if err != nil || !at.Emergency || isEmergency(rq) {
		return err
	}
	a.RootGeneration.removeKey(at.Nonce, rq.Node.Now())
	return own.replace(rq.Ctx, at, rootAttempt{})
}

func (a *API) ownRootCeremony() rootCeremony { return rootCeremony{&a.ownCeremonies, rootCeremonyName} }

// findRootCeremony chooses between the attempt of this node and that of the cluster.
func (a *API) findRootCeremony(rq *request.Context) (rootCeremony, error) {
	own, shared := a.ownRootCeremony(), rootCeremony{a.sharedCeremonies(rq), rootCeremonyName}
	switch at, err := own.read(rq); {
	case err != nil, rq.Fields.Boolean("local"):
		return own, err
	case at.exists() && (!at.Local || isAtClosedRoute(rq) || at.Nonce == rq.Fields.Text("nonce")):
		return own, nil
	case !isAtClosedRoute(rq):
		return shared, nil
	}
	at, err := shared.read(rq)
	return own, cmp.Or(err, at.admit(rq))
}

// isAtClosedRoute reports whether a request uses a route without a token, although its listener closes those.
// They still serve the operator with the disk, who has no token.
func isAtClosedRoute(rq *request.Context) bool {
	return request.ListenerOf(rq.Ctx).NoRootByKeys && strings.HasPrefix(rq.Path, "sys/generate-root/")
}

// admit keeps a request at a closed route from all but local attempts.
func (at *rootAttempt) admit(rq *request.Context) error {
	if at.exists() && (!at.Local || at.NeedsToken) && isAtClosedRoute(rq) {
		return errRootRoutesClosed
	}
	return nil
}

// admitControl refuses a request that may neither read nor cancel the attempt.
func (at *rootAttempt) admitControl(rq *request.Context) error {
	if err := at.admit(rq); err != nil {
		return err
	}
	return at.attempt.admitControl(rq)
}

func (at *rootAttempt) status(keys fsm.UnsealKeySet) rootStatus {
	status := rootStatus{
		Nonce: at.Nonce, Started: at.exists(), Progress: at.Proof.progress(keys), Required: max(1, int(keys.Threshold)),
		OTPLength: token.IDLength,
	}
	if at.Holder != nil {
		status.PGPFingerprint = at.Holder.Fingerprint
	}
	return status
}

// encodeToken hides the token from all but the client that has begun the attempt, or the owner of its PGP key.
func (at *rootAttempt) encodeToken(id token.ID) (string, error) {
	if at.Holder != nil {
		return encryptToken(at.Holder, string(id))
	}
	encoded := make([]byte, token.IDLength)
	subtle.XORBytes(encoded, []byte(id), at.OTP)
	return base64.RawStdEncoding.EncodeToString(encoded), nil
}

func (a *API) readRootGeneration(rq *request.Context, c rootCeremony) (*wire.Response, error) {
	at, err := c.read(rq)
	if err := cmp.Or(err, at.admitControl(rq)); err != nil {
		return nil, err
	}
	return &wire.Response{PlainBody: at.status(a.provableKeys(rq))}, nil
}

func (a *API) startRootGeneration(rq *request.Context, c rootCeremony) (*wire.Response, error) {
	keys := a.provableKeys(rq)
	next, key, err := a.newRootAttempt(rq, keys)
	if err != nil {
		return nil, err
	}
	switch own := a.ownRootCeremony(); {
	case keys.IsZero(): // only this node has the key
		c = own
	case c != own && isEmergency(rq): // only this node takes the token
		c, next.Emergency = own, true
	}
	if _, err := c.change(rq, func(at *rootAttempt) error {
		if err := at.admit(rq); err != nil {
			return err
		} else if at.exists() && (!at.Local || next.Local || at.isHiddenFrom(rq)) {
			return apierror.BadRequest("root generation already in progress")
		}
		*at = next
		return nil
	}); err != nil {
		return nil, err
	}
	if err := a.RootGeneration.writeKey(next, key); err != nil {
		return nil, cmp.Or(c.replace(rq.Ctx, next, rootAttempt{}), fmt.Errorf("writing the key of a root generation: %w", err))
	}
	status := next.status(keys)
	if rq.Fields.Text("otp") == "" {
		status.OTP = string(next.OTP)
	}
	return &wire.Response{PlainBody: status}, nil
}

// newRootAttempt returns the attempt that a request asks for, and its key for the data directory.
func (a *API) newRootAttempt(rq *request.Context, keys fsm.UnsealKeySet) (at rootAttempt, key string, err error) {
	if at.TTL, err = parseRootTTL(rq); err != nil {
		return at, "", err
	}
	if at.Holder, err = parseTokenHolder(rq, "pgp_key"); err != nil {
		return at, "", err
	}
	m := tokencrypto.Random{Source: rq.Node.Rand}
	switch at.OTP = []byte(rq.Fields.Text("otp")); {
	case at.Holder != nil && len(at.OTP) > 0:
		return at, "", apierror.BadRequest(`only one of "otp" and "pgp_key" must be specified`)
	case !rq.Node.SupportsVersion(1):
		return at, "", apierror.BadRequest("a root token can be generated once all servers run this release")
	case at.Holder != nil: // it needs no pad
	case len(at.OTP) == 0:
		at.OTP = fmt.Appendf(nil, "%.*s", token.IDLength, m.Accessor()+m.Accessor())
	case len(at.OTP) != token.IDLength:
		return at, "", apierror.BadRequest("OTP string is wrong length: it has %d bytes, want %d",
			len(at.OTP), token.IDLength)
	}
	var random [32]byte
	m.Fill(random[:])
	key = hex.EncodeToString(random[:])
	at.Node, at.KeyHash, at.KeyEnd = a.Cluster.Status().NodeID, sha256.Sum256([]byte(key)), rq.Node.Now().Add(rootKeyLife)
	at.Local = rq.Fields.Boolean("local") || isAtClosedRoute(rq)
	if at.attempt, err = newAttempt(rq, ceremonyLife); keys.IsZero() || at.Local {
		at.End = at.KeyEnd
	}
	return at, key, cmp.Or(err, m.Err)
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

func (a *API) cancelRootGeneration(rq *request.Context, c rootCeremony) (*wire.Response, error) {
	var nonce string
	if _, err := c.change(rq, func(at *rootAttempt) error {
		err := at.admitControl(rq)
		nonce, *at = at.Nonce, rootAttempt{}
		return err
	}); err != nil {
		return nil, err
	}
	a.RootGeneration.removeKey(nonce, rq.Node.Now())
	return nil, nil
}

// updateRootGeneration creates the root token once the client has presented the key of the data
// directory, or enough unseal keys. The attempt ends first, so that it yields at most one token.
func (a *API) updateRootGeneration(rq *request.Context, c rootCeremony) (*wire.Response, error) {
	ttl, err := parseRootTTL(rq)
	if err != nil {
		return nil, err
	}
	key, keys := strings.TrimSpace(rq.Fields.Text("key")), a.provableKeys(rq)
	share, isShare := a.asUnsealKey(key, keys)
	if isShare && isAtClosedRoute(rq) {
		return nil, errRootRoutesClosed
	}
	var last rootAttempt
	left, err := c.change(rq, func(at *rootAttempt) error {
		complete, err := a.submitRootKey(rq, at, key, share, keys)
		if ttl > 0 {
			at.TTL = min(ttl, cmp.Or(at.TTL, ttl))
		}
		if last = *at; complete {
			*at = rootAttempt{}
		}
		return err
	})
	if err != nil || left.exists() {
		return &wire.Response{PlainBody: left.status(keys)}, err
	}
	a.RootGeneration.removeKey(last.Nonce, rq.Node.Now())
	return grantRoot(rq, last, last.status(keys), isShare)
}

// submitRootKey takes a key, whose fingerprint is share if it has the form of an unseal key, and reports
// whether it completes the attempt. A wrong key does not end the attempt, because any client could send one.
func (a *API) submitRootKey(
	rq *request.Context, at *rootAttempt, key string, share fsm.ShareFingerprint, keys fsm.UnsealKeySet,
) (complete bool, err error) {
	switch {
	case !at.exists():
		return false, errNoRootGeneration
	case key == "":
		return false, cmp.Or(at.admit(rq), error(errNoKey))
	}
	if err := cmp.Or(at.admit(rq), at.checkNonce(rq, "root generation", at.Nonce)); err != nil {
		return false, err
	}
	switch fromDisk := sha256.Sum256([]byte(key)) == at.KeyHash && !rq.Node.Now().After(at.KeyEnd); {
	case fromDisk && at.Node != a.Cluster.Status().NodeID:
		return false, apierror.BadRequest("this key is from the data directory of node %s: send it to that node", at.Node)
	case fromDisk:
		return true, nil
	case keys.IsZero():
		return false, apierror.BadRequest("the key is wrong: it is in the file %s in the data directory of this node",
			filepath.Base(a.RootGeneration.KeyFile))
	case at.Local:
		return false, apierror.BadRequest("the key is wrong: this attempt is local, and takes only the key in the file "+
			"%s in the data directory of this node. For unseal keys, start an attempt of the cluster, "+
			"at sys/generate-root-token if this listener has disable_unauthed_generate_root_endpoints",
			filepath.Base(a.RootGeneration.KeyFile))
	}
	err = at.Proof.add(share, keys)
	return at.Proof.complete(keys), err
}

// grantRoot creates the token of a completed attempt.
func grantRoot(rq *request.Context, at rootAttempt, out rootStatus, byUnsealKeys bool) (*wire.Response, error) {
	with, ttl := "the key in the data directory of this node", cmp.Or(at.TTL, defaultRootTTL)
	if byUnsealKeys {
		with, ttl = "unseal keys", at.TTL // as in Vault, the token does not expire by default
	}
	id, rec, err := createRoot(rq, ttl)
	if err != nil {
		return nil, err
	}
	rq.Node.Log.Warn("a root token was generated with "+with, "accessor", rec.Accessor, "ttl", rec.TTL,
		"client", rq.Input.HTTP.RemoteAddr)
	if out.EncodedToken, err = at.encodeToken(id); err != nil {
		return nil, err
	}
	out.Progress, out.Complete = out.Required, true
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
	r, err := rq.ProposeAside(rq.Ctx, &fsm.CreateToken{Elevated: true, Token: token.Record{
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
	stopped, c := rq.Node.CheckServing(rq.Ctx) != nil, archiveConfig(rq.Cluster())
	return stopped && c.Enabled() && !c.Role.Follows()
}

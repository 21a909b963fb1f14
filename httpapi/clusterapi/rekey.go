package clusterapi

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/tokencrypto"
	"github.com/tokengrove/grove/httpapi/wire"
)

// activationTimeout bounds the last step of a rekey, which follows its response.
const activationTimeout = 10 * time.Second

var (
	startRekeyFields = engine.Fields{
		"secret_shares": engine.Integer, "secret_threshold": engine.Integer, "stored_shares": engine.Integer,
		"pgp_keys": engine.Strings, "backup": engine.Boolean, "require_verification": engine.Boolean,
	}
	rekeyKeyFields = engine.Fields{"key": engine.Text, "nonce": engine.Text, ignoreArchive: engine.Boolean}

	errNoRekey        = apierror.BadRequest("no rekey in progress: it was not started on this node, or has expired")
	errNoVerification = apierror.BadRequest("no rekey verification in progress")
	errWrappedKeys    = apierror.BadRequest("the new unseal keys cannot be wrapped, because a sealed node cannot " +
		"unwrap them. The keys have not changed: send no X-Vault-Wrap-TTL (-wrap-ttl, VAULT_WRAP_TTL)")
)

// rekey holds the one attempt of a node to replace the unseal keys. As in Vault, starting and canceling
// it needs no token, and a restart forgets it.
type rekey struct {
	mu      sync.Mutex    // held while a step is served
	attempt *rekeyAttempt // nil if there is none
	// handover is closed when the last keys that this node has sent are active, or have failed.
	handover atomic.Pointer[chan struct{}]
	// undelivered are the last staged keys that this node has failed to send.
	undelivered atomic.Pointer[fsm.UnsealKeySet]
}

// mayBeDelivered reports whether an operator may hold the staged keys.
func (r *rekey) mayBeDelivered(staged fsm.UnsealKeySet) bool {
	lost := r.undelivered.Load()
	return !staged.IsZero() && (lost == nil || !slices.Equal(lost.Fingerprints, staged.Fingerprints))
}

type rekeyAttempt struct {
	nonce  string
	split  keySplit
	verify bool
	end    time.Time
	proof  keyProof // of the present keys, and during the verification of the new ones

	// These are set during the verification.
	verificationNonce string
	replaces          fsm.JoinHash
	next              fsm.UnsealKeys
}

// rekeyStatus is the response of the steps before the new keys.
type rekeyStatus struct {
	Nonce                string   `json:"nonce"`
	Started              bool     `json:"started"`
	Threshold            int      `json:"t"`
	Shares               int      `json:"n"`
	Progress             int      `json:"progress"`
	Required             int      `json:"required"`
	PGPFingerprints      []string `json:"pgp_fingerprints"`
	Backup               bool     `json:"backup"`
	VerificationRequired bool     `json:"verification_required"`
	VerificationNonce    string   `json:"verification_nonce,omitempty"`
}

// rekeyResult is the response with the new keys.
type rekeyResult struct {
	Nonce                string   `json:"nonce"`
	Complete             bool     `json:"complete"`
	Keys                 []string `json:"keys"`
	KeysBase64           []string `json:"keys_base64"`
	PGPFingerprints      []string `json:"pgp_fingerprints"`
	Backup               bool     `json:"backup"`
	VerificationRequired bool     `json:"verification_required"`
	VerificationNonce    string   `json:"verification_nonce,omitempty"`
}

// verificationStatus is the response of the steps of a verification.
type verificationStatus struct {
	Nonce     string `json:"nonce"`
	Started   bool   `json:"started"`
	Threshold int    `json:"t"`
	Shares    int    `json:"n"`
	Progress  int    `json:"progress"`
	Complete  bool   `json:"complete,omitempty"`
}

// refuseIfDisabled guards the routes that need no token.
func refuseIfDisabled(h handler) handler {
	return func(rq *request.Context) (*wire.Response, error) {
		if request.ListenerOf(rq.Ctx).NoRekey {
			return nil, errDisabled("disable_unauthed_rekey_endpoints", "sys/rotate/root")
		}
		return h(rq)
	}
}

// admitRekey runs one step at a time, on a current replica.
func (a *API) admitRekey(step handler) handler {
	return func(rq *request.Context) (*wire.Response, error) {
		switch {
		case a.UnsealKeys == nil:
			return nil, apierror.ErrUnsupportedPath
		case !a.LoginRates.Allow("sys/rekey/", rq.Input.HTTP.RemoteAddr, rq.Node.Now()):
			return nil, apierror.New(http.StatusTooManyRequests, "too many requests from this address: try again later")
		case !a.Cluster.Status().Initialized:
			return nil, apierror.BadRequest("server is not yet initialized")
		}
		a.rekey.awaitHandover(rq.Ctx)
		if err := rq.Barrier(); err != nil {
			return nil, err
		}
		a.rekey.mu.Lock()
		defer a.rekey.mu.Unlock()
		if at := a.rekey.attempt; at != nil && rq.Node.Now().After(at.end) {
			a.rekey.attempt = nil
		}
		return step(rq)
	}
}

func (a *API) readRekey(rq *request.Context) (*wire.Response, error) {
	keys := a.provableKeys(rq)
	status := rekeyStatus{Required: int(keys.Threshold)}
	if at := a.rekey.attempt; at != nil {
		status.Nonce, status.Started, status.Progress = at.nonce, true, at.proof.progress(keys)
		status.Threshold, status.Shares = at.split.threshold, at.split.shares
		status.VerificationRequired, status.VerificationNonce = at.verify, at.verificationNonce
	}
	return &wire.Response{PlainBody: status}, nil
}

func (a *API) startRekey(rq *request.Context) (*wire.Response, error) {
	split, err := parseKeySplit(rq, "secret")
	switch {
	case err != nil:
		return nil, err
	case split.shares == 0:
		return nil, apierror.BadRequest("secret_shares is required: want 1 to %d", fsm.MaxUnsealKeys)
	case len(rq.Fields.Strings("pgp_keys")) > 0:
		return nil, errNoPGP
	case rq.Fields.Boolean("backup"):
		return nil, apierror.BadRequest("a backup of the new keys needs PGP keys, which are not supported: use " +
			"require_verification")
	case a.provableKeys(rq).IsZero():
		return nil, apierror.BadRequest("the cluster has no unseal keys, or only keys that admit nodes: " +
			"create new ones with `grove operator rekey` and a root token")
	case a.rekey.attempt != nil:
		return nil, apierror.BadRequest("rekey already in progress")
	}
	nonce, err := newNonce(rq)
	if err != nil {
		return nil, err
	}
	a.rekey.attempt = &rekeyAttempt{
		nonce: nonce, split: split, verify: rq.Fields.Boolean("require_verification"),
		end: rq.Node.Now().Add(ceremonyLife),
	}
	return a.readRekey(rq)
}

func newNonce(rq *request.Context) (string, error) {
	random := tokencrypto.Random{Source: rq.Node.Rand}
	nonce := random.UUID()
	return nonce, random.Err
}

func (a *API) cancelRekey(rq *request.Context) (*wire.Response, error) {
	if at := a.rekey.attempt; at != nil && at.verificationNonce != "" &&
		slices.Equal(presentKeys(rq).Next.Fingerprints, at.next.Fingerprints) {
		return nil, apierror.BadRequest("the new keys are verified, and valid already: send the last one again to " +
			"finish the rekey. To end them, then rekey once more and rotate the seal key")
	}
	if !presentKeys(rq).Next.IsZero() {
		rq.Advise("%s", unfinishedRekeyWarning)
	}
	a.rekey.attempt = nil
	return nil, nil
}

// updateRekey takes one of the present keys. The last required one gets the new keys.
func (a *API) updateRekey(rq *request.Context) (*wire.Response, error) {
	at, replaces := a.rekey.attempt, presentKeys(rq).Applicant
	present := a.provableKeys(rq)
	switch {
	case at == nil || present.IsZero():
		return nil, errNoRekey
	case at.verificationNonce != "":
		return nil, apierror.BadRequest("rekey operation already finished; verification must be performed; "+
			"nonce for the verification operation is %q", at.verificationNonce)
	}
	if err := a.addRekeyKey(rq, "rekey", at.nonce, present); err != nil {
		return nil, err
	}
	if !at.proof.complete(present) {
		return a.readRekey(rq)
	}
	return a.issueKeys(rq, at, replaces)
}

// addRekeyKey counts the key of a request, which must name the nonce of its step.
func (a *API) addRekeyKey(rq *request.Context, step, nonce string, keys fsm.UnsealKeySet) error {
	key := strings.TrimSpace(rq.Fields.Text("key"))
	switch {
	case key == "":
		return errNoKey
	case rq.Fields.Text("nonce") != nonce:
		return apierror.BadRequest("incorrect nonce supplied; nonce for this %s operation is %q", step, nonce)
	}
	f, err := a.UnsealKeys.Fingerprint(key)
	if err != nil {
		return err
	}
	return a.rekey.attempt.proof.add(f, keys)
}

// issueKeys makes the new keys. If they are to be verified, the cluster does not learn of them yet.
func (a *API) issueKeys(rq *request.Context, at *rekeyAttempt, replaces fsm.JoinHash) (*wire.Response, error) {
	keys, next, err := a.Admission.MintUnsealKeys(at.split.shares, at.split.threshold)
	if err != nil {
		return nil, err
	}
	if at.verify {
		nonce, err := newNonce(rq)
		if err != nil {
			return nil, err
		}
		at.verificationNonce, at.replaces, at.next, at.proof = nonce, replaces, next, nil
	} else {
		if err := a.handOver(rq, replaces, next); err != nil {
			return nil, err
		}
		a.rekey.attempt = nil
	}
	result := rekeyResult{
		Nonce: at.nonce, Complete: true, VerificationRequired: at.verify, VerificationNonce: at.verificationNonce,
	}
	result.Keys, result.KeysBase64 = encodeKeys(keys)
	return &wire.Response{PlainBody: result}, nil
}

// handOver lets the new keys unseal the nodes now, and ends the present ones after the response. So the
// client holds keys that work, whenever the node dies.
func (a *API) handOver(rq *request.Context, replaces fsm.JoinHash, next fsm.UnsealKeys) error {
	if rq.Input.WrapTTL > 0 {
		return errWrappedKeys
	}
	if err := a.requireArchiveForKeys(rq); err != nil {
		return err
	}
	lagging, err := a.UnsealKeys.StageUnsealKeys(rq.Ctx, replaces, next)
	if err == nil {
		err = a.archiveStagedKeys(rq, replaces, next)
	}
	if err != nil {
		return err
	}
	warnOfLagging(rq, lagging)
	a.activateAfterResponse(rq, replaces, next)
	return nil
}

// archiveVerifiedKeys lets the new keys open the archive before the present ones end. After a failure they
// stay staged, because people hold them and the store may have taken their key file.
func (a *API) archiveVerifiedKeys(rq *request.Context, at *rekeyAttempt) error {
	if err := a.requireArchiveForKeys(rq); err != nil || !rq.Node.Archives() {
		return err
	}
	if _, err := a.UnsealKeys.StageUnsealKeys(rq.Ctx, at.replaces, at.next); err != nil {
		return err
	}
	if err := awaitArchive(rq, riskOfKeys); err != nil {
		return errNotArchived(rq, err, "the new keys are valid besides the old ones",
			"keep both sets, and send the last key again to finish the rekey, which can no longer be canceled")
	}
	return nil
}

// activateAfterResponse ends the present keys once the client has the staged ones.
func (a *API) activateAfterResponse(rq *request.Context, replaces fsm.JoinHash, next fsm.UnsealKeys) {
	done := make(chan struct{})
	a.rekey.handover.Store(&done)
	rq.Outcome.AfterResponse = func(delivered bool) {
		defer close(done)
		if !delivered {
			a.rekey.undelivered.Store(new(next.Set()))
			rq.Node.Log.Warn("the new unseal keys have not reached the client, so the present ones stay: rekey again")
			return
		}
		ctx, cancel := context.WithTimeout(context.WithoutCancel(rq.Ctx), activationTimeout)
		defer cancel()
		if _, err := a.UnsealKeys.ActivateUnsealKeys(ctx, replaces, next); err != nil {
			rq.Node.Log.Error("failed to end the old unseal keys: finish the rekey with `grove operator unseal` and "+
				"the new keys", "error", err)
		}
	}
}

func warnOfLagging(rq *request.Context, members []string) {
	if len(members) > 0 {
		names := strings.Join(members, ", ")
		rq.Node.Log.Warn("members have not confirmed the new unseal keys", "members", names)
		rq.Advise("keep the old keys: %s did not answer. A node that they seal needs them for its next start", names)
	}
}

// awaitHandover delays a request that follows the response with new keys until those are active.
func (r *rekey) awaitHandover(ctx context.Context) {
	if done := r.handover.Load(); done != nil {
		select {
		case <-*done:
		case <-ctx.Done():
		case <-time.After(activationTimeout):
		}
	}
}

func (a *API) readVerification(*request.Context) (*wire.Response, error) {
	if a.rekey.attempt == nil {
		return nil, apierror.BadRequest("no rekey configuration found")
	}
	return &wire.Response{PlainBody: a.rekey.attempt.verification()}, nil
}

func (at *rekeyAttempt) verification() verificationStatus {
	return verificationStatus{
		Nonce: at.verificationNonce, Started: at.verificationNonce != "", Threshold: at.split.threshold,
		Shares: at.split.shares, Progress: at.proof.progress(at.next.Set()),
	}
}

// restartVerification discards the new keys that were presented. They remain the new keys.
func (a *API) restartVerification(rq *request.Context) (*wire.Response, error) {
	if at := a.rekey.attempt; at != nil && at.verificationNonce != "" {
		nonce, err := newNonce(rq)
		if err != nil {
			return nil, err
		}
		at.verificationNonce, at.proof = nonce, nil
	}
	return a.readVerification(rq)
}

// verifyRekey takes one of the new keys. The last required one ends the present keys.
func (a *API) verifyRekey(rq *request.Context) (*wire.Response, error) {
	at := a.rekey.attempt
	if at == nil || at.verificationNonce == "" {
		return nil, errNoVerification
	}
	if err := a.addRekeyKey(rq, "verify", at.verificationNonce, at.next.Set()); err != nil {
		return nil, err
	}
	status := at.verification()
	if status.Complete = at.proof.complete(at.next.Set()); !status.Complete {
		return &wire.Response{PlainBody: status}, nil
	}
	if presentKeys(rq).Applicant != at.next.Applicant { // an earlier request may have had an unknown outcome
		if err := a.archiveVerifiedKeys(rq, at); err != nil {
			return nil, err
		}
		lagging, err := a.UnsealKeys.ActivateUnsealKeys(rq.Ctx, at.replaces, at.next)
		if err != nil {
			return nil, err
		}
		warnOfLagging(rq, lagging)
	}
	a.rekey.attempt = nil
	return &wire.Response{PlainBody: status}, nil
}

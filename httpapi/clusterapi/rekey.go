package clusterapi

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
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

	errNoRekey     = apierror.BadRequest("no rekey in progress: it was canceled, has ended with a restart, or has expired")
	errWrappedKeys = apierror.BadRequest("the new unseal keys cannot be wrapped, because a sealed node cannot " +
		"unwrap them. The keys have not changed: send no X-Vault-Wrap-TTL (-wrap-ttl, VAULT_WRAP_TTL)")
)

// sentKeys holds what a node knows of the new unseal keys that it has sent.
type sentKeys struct {
	// handover is closed when the last keys that this node has sent are active, or have failed.
	handover atomic.Pointer[chan struct{}]
	// undelivered are the last staged keys that this node has failed to send.
	undelivered atomic.Pointer[fsm.UnsealKeySet]
}

// mayBeDelivered reports whether an operator may hold the staged keys.
func (r *sentKeys) mayBeDelivered(staged fsm.UnsealKeySet) bool {
	lost := r.undelivered.Load()
	return !staged.IsZero() && (lost == nil || !slices.Equal(lost.Fingerprints, staged.Fingerprints))
}

// rekeyAttempt replaces the unseal keys. As in Vault, starting and canceling it needs no token. Its Proof is
// that of the present keys, and during the verification that of the new ones.
type rekeyAttempt struct {
	attempt
	Shares, Threshold int
	Verify            bool
	Holders           shareHolders `json:",omitempty"`

	// These are set during the verification.
	VerificationNonce string
	Replaces          fsm.JoinHash
	Next              fsm.UnsealKeys
}

// rekeyCeremony is the place of a rekey.
type rekeyCeremony = ceremony[rekeyAttempt]

const rekeyCeremonyName = "rekey"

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

// refuseIfDisabled guards the routes that need no token.
func refuseIfDisabled(h handler) handler {
	return func(rq *request.Context) (*wire.Response, error) {
		if request.ListenerOf(rq.Ctx).NoRekey {
			return nil, errDisabled("disable_unauthed_rekey_endpoints", "sys/rotate/root")
		}
		return h(rq)
	}
}

// admitRekey checks that a rekey is available, applies the rate limit, and returns the place of the attempt.
func (a *API) admitRekey(rq *request.Context) (c rekeyCeremony, err error) {
	switch {
	case a.UnsealKeys == nil:
		return c, apierror.ErrUnsupportedPath
	case !a.LoginRates.Allow("sys/rekey/", rq.Input.HTTP.RemoteAddr, rq.Node.SteadyNow()):
		return c, apierror.New(http.StatusTooManyRequests, "too many requests from this address: try again later")
	case !a.Cluster.Status().Initialized:
		return c, apierror.BadRequest("server is not yet initialized")
	}
	if err := a.awaitCurrentKeys(rq); err != nil {
		return c, err
	}
	own := rekeyCeremony{&a.ownCeremonies, rekeyCeremonyName}
	if at, err := own.read(rq); err != nil || at.exists() { // it has begun before the cluster version rose
		return own, err
	}
	return rekeyCeremony{a.sharedCeremonies(rq), rekeyCeremonyName}, nil
}

// awaitCurrentKeys is a read barrier that also waits for the activation of keys that a client has just
// received, from this node or from the rekey of another one.
func (a *API) awaitCurrentKeys(rq *request.Context) error {
	a.sentKeys.awaitHandover(rq.Ctx)
	if err := rq.Barrier(); err != nil || presentKeys(rq).Next.IsZero() {
		return err
	}
	if _, err := (rekeyCeremony{a.sharedCeremonies(rq), rekeyCeremonyName}).read(rq); err != nil {
		return err
	}
	return rq.Barrier()
}

func (at *rekeyAttempt) status(keys fsm.UnsealKeySet) *wire.Response {
	return &wire.Response{PlainBody: rekeyStatus{
		Nonce: at.Nonce, Started: at.exists(), Threshold: at.Threshold, Shares: at.Shares,
		Progress: at.Proof.progress(keys), Required: int(keys.Threshold), PGPFingerprints: at.Holders.fingerprints(),
		VerificationRequired: at.Verify, VerificationNonce: at.VerificationNonce,
	}}
}

func (a *API) readRekey(rq *request.Context, c rekeyCeremony) (*wire.Response, error) {
	at, err := c.read(rq)
	if err := cmp.Or(err, at.admitControl(rq)); err != nil {
		return nil, err
	}
	return at.status(a.provableKeys(rq)), nil
}

func (a *API) startRekey(rq *request.Context, c rekeyCeremony) (*wire.Response, error) {
	split, err := parseKeySplit(rq, "secret")
	switch {
	case err != nil:
		return nil, err
	case split.shares == 0:
		return nil, apierror.BadRequest("secret_shares is required: want 1 to %d", fsm.MaxUnsealKeys)
	case rq.Fields.Boolean("backup"):
		return nil, apierror.BadRequest("backup is not supported, because Grove stores no copy of the new keys: use " +
			"require_verification, with which the present keys stay active until the new ones have arrived")
	case a.provableKeys(rq).IsZero():
		return nil, apierror.BadRequest("the cluster has no unseal keys, or only keys that admit nodes: " +
			"create new ones with `grove operator rekey` and a root token")
	}
	holders, err := parseShareHolders(rq, "pgp_keys", split.shares)
	if err != nil {
		return nil, err
	}
	at, err := c.change(rq, func(at *rekeyAttempt) (err error) {
		if at.exists() {
			return apierror.BadRequest("rekey already in progress")
		}
		at.Shares, at.Threshold, at.Verify = split.shares, split.threshold, rq.Fields.Boolean("require_verification")
		at.Holders = holders
		at.attempt, err = newAttempt(rq, ceremonyLife)
		return err
	})
	return at.status(a.provableKeys(rq)), err
}

func cancelRekey(rq *request.Context, c rekeyCeremony) (*wire.Response, error) {
	staged := presentKeys(rq).Next
	_, err := c.change(rq, func(at *rekeyAttempt) error {
		if err := at.admitControl(rq); err != nil {
			return err
		}
		if at.VerificationNonce != "" && slices.Equal(staged.Fingerprints, at.Next.Fingerprints) {
			return apierror.BadRequest("the new keys are verified, and valid already: send the last one again to " +
				"finish the rekey. To end them, then rekey once more and rotate the seal key")
		}
		*at = rekeyAttempt{}
		return nil
	})
	if err == nil && !staged.IsZero() {
		rq.Advise("%s", unfinishedRekeyWarning)
	}
	return nil, err
}

// updateRekey takes one of the present keys. The last required one gets the new keys.
func (a *API) updateRekey(rq *request.Context, c rekeyCeremony) (*wire.Response, error) {
	replaces := presentKeys(rq).Applicant
	present := a.provableKeys(rq)
	at, err := c.change(rq, func(at *rekeyAttempt) error {
		if present.IsZero() {
			return errNoRekey
		} else if err := at.checkAwaitsKeys(rq); err != nil {
			return err
		}
		return a.addRekeyKey(rq, at, "rekey", at.Nonce, present)
	})
	if err != nil || !at.Proof.complete(present) {
		return at.status(present), err
	}
	return a.issueKeys(rq, c, at, replaces)
}

// checkAwaitsKeys returns an error unless the attempt exists and has not issued the new keys yet.
func (at *rekeyAttempt) checkAwaitsKeys(rq *request.Context) error {
	const finished = "rekey operation already finished; verification must be performed"
	switch {
	case !at.exists():
		return errNoRekey
	case at.VerificationNonce == "":
		return nil
	case at.isHiddenFrom(rq):
		return apierror.BadRequest(finished)
	}
	return apierror.BadRequest(finished+"; nonce for the verification operation is %q", at.VerificationNonce)
}

// addRekeyKey counts the key of a request, which must name the nonce of its step.
func (a *API) addRekeyKey(rq *request.Context, at *rekeyAttempt, step, nonce string, keys fsm.UnsealKeySet) error {
	key := strings.TrimSpace(rq.Fields.Text("key"))
	if key == "" {
		return errNoKey
	} else if err := at.checkNonce(rq, step, nonce); err != nil {
		return err
	}
	f, err := a.UnsealKeys.Fingerprint(key)
	if err != nil {
		return err
	}
	return at.Proof.add(f, keys)
}

// issueKeys makes the new keys of a proven attempt. If they are to be verified, the state does not learn of
// them yet. Of several requests at once, only one gets keys.
func (a *API) issueKeys(
	rq *request.Context, c rekeyCeremony, proven rekeyAttempt, replaces fsm.JoinHash,
) (*wire.Response, error) {
	result := rekeyResult{
		Nonce: proven.Nonce, Complete: true, PGPFingerprints: proven.Holders.fingerprints(),
		VerificationRequired: proven.Verify,
	}
	keys, next, err := a.Admission.MintUnsealKeys(proven.Shares, proven.Threshold)
	if err == nil {
		result.Keys, result.KeysBase64, err = proven.Holders.encode(keys)
	}
	if err == nil && !proven.Verify {
		err = a.checkHandOver(rq)
	}
	if err != nil {
		return nil, err
	}
	at, err := c.change(rq, func(at *rekeyAttempt) (err error) {
		if at.Nonce != proven.Nonce {
			return errNoRekey
		} else if err := at.checkAwaitsKeys(rq); err != nil {
			return err
		}
		if at.Finishing = !at.Verify; at.Verify {
			at.Replaces, at.Next, at.Proof = replaces, next, nil
			at.VerificationNonce, err = newNonce(rq)
		}
		return err
	})
	if err == nil && at.Finishing {
		err = a.finishRekey(rq, c, at, replaces, next)
	}
	if err != nil {
		return nil, err
	}
	result.VerificationNonce = at.VerificationNonce
	return &wire.Response{PlainBody: result}, nil
}

// finishRekey hands over the keys of an attempt that this request has marked as Finishing. The attempt ends
// with their activation. After an error it takes the last key again.
func (a *API) finishRekey(
	rq *request.Context, c rekeyCeremony, at rekeyAttempt, replaces fsm.JoinHash, next fsm.UnsealKeys,
) error {
	if err := a.handOver(rq, replaces, next); err != nil {
		resumed := at
		resumed.Finishing = false
		settleRekey(rq, c, at, resumed)
		return err
	}
	activate := rq.Outcome.AfterResponse
	rq.Outcome.AfterResponse = func(delivered bool) {
		activate(delivered)
		settleRekey(rq, c, at, rekeyAttempt{})
	}
	return nil
}

// settleRekey records the outcome of a last step, even if its client has left. A failure does not change that
// outcome, so it is only logged.
func settleRekey(rq *request.Context, c rekeyCeremony, old, next rekeyAttempt) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(rq.Ctx), activationTimeout)
	defer cancel()
	if err := c.replace(ctx, old, next); err != nil {
		rq.Node.Log.Warn("failed to update the attempt of a rekey: cancel it if it still shows", "error", err)
	}
}

// checkHandOver must precede handOver.
func (a *API) checkHandOver(rq *request.Context) error {
	if rq.Input.WrapTTL > 0 {
		return errWrappedKeys
	}
	return a.requireArchiveForKeys(rq)
}

// handOver lets the new keys unseal the nodes now, and ends the present ones after the response. So the
// client holds keys that work, whenever the node dies.
func (a *API) handOver(rq *request.Context, replaces fsm.JoinHash, next fsm.UnsealKeys) error {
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

// activateAfterResponse ends the present keys once the client has the staged ones.
func (a *API) activateAfterResponse(rq *request.Context, replaces fsm.JoinHash, next fsm.UnsealKeys) {
	done := make(chan struct{})
	a.sentKeys.handover.Store(&done)
	rq.Outcome.AfterResponse = func(delivered bool) {
		defer close(done)
		if !delivered {
			a.sentKeys.undelivered.Store(new(next.Set()))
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
func (r *sentKeys) awaitHandover(ctx context.Context) {
	if done := r.handover.Load(); done != nil {
		select {
		case <-*done:
		case <-ctx.Done():
		case <-time.After(activationTimeout):
		}
	}
}

package clusterapi

import (
	"context"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"net/http"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// Admission admits nodes by unseal keys.
type Admission interface {
	// AdmissionStatus describes the unseal keys of the node's cluster, or its progress towards one.
	AdmissionStatus() fsm.AdmissionStatus
	// InitUnsealKeys gives a cluster that was just created its unseal keys, and returns them.
	InitUnsealKeys(ctx context.Context, shares, threshold int) ([][]byte, error)
	// MintUnsealKeys makes unseal keys and the description that PutUnsealKeys takes.
	MintUnsealKeys(shares, threshold int) ([][]byte, fsm.UnsealKeys, error)
	// SubmitUnsealKey gives one key to a waiting node, which joins with the last required one.
	SubmitUnsealKey(ctx context.Context, key string) error
	// ResetUnsealKeys discards the submitted keys.
	ResetUnsealKeys()
	// RetryJoin repeats Cluster.Join in the background.
	RetryJoin(ctx context.Context, apiAddr, token string, nonVoter bool)
}

// WrongKeyRate is the number of wrong unseal keys that one client may send in a second.
const WrongKeyRate = 1

// keysNote accompanies new keys, because Vault's keys of the same name protect the disk.
const keysNote = "These keys admit nodes to the cluster. They do not encrypt the disk, and a node needs none to restart."

var (
	unsealFields    = engine.Fields{"key": engine.Text, "reset": engine.Boolean, "migrate": engine.Boolean}
	unsealKeyFields = engine.Fields{"secret_shares": engine.Integer, "secret_threshold": engine.Integer, "pgp_keys": engine.Strings}

	errNoPGP = apierror.BadRequest("PGP keys are not supported: the keys and the root token are shown once, in clear")
)

// admissionStatus returns zero if the node has no Admission.
func (a *API) admissionStatus() fsm.AdmissionStatus {
	if a.Admission == nil {
		return fsm.AdmissionStatus{}
	}
	return a.Admission.AdmissionStatus()
}

// unseal gives a key to a waiting node. On a member it changes nothing.
func (a *API) unseal(rq *request.Context) (*wire.Response, error) {
	key := strings.TrimSpace(rq.Fields.Text("key"))
	switch {
	case a.Admission == nil:
		return nil, apierror.ErrUnsupportedPath
	case rq.Fields.Boolean("reset"):
		a.Admission.ResetUnsealKeys()
	case key == "":
		return nil, apierror.BadRequest("'key' must be specified in request body as JSON, or 'reset' set to true")
	case !a.Cluster.Status().Initialized:
		if err := a.submitUnsealKey(rq, key); err != nil {
			return nil, err
		}
	}
	return a.sealStatus(rq)
}

// submitUnsealKey charges the client's rate for each key that fails.
func (a *API) submitUnsealKey(rq *request.Context, key string) error {
	client := rq.Input.HTTP.RemoteAddr
	if !a.WrongKeys.Allow(rq.Path, client, rq.Node.Now()) {
		return apierror.New(http.StatusTooManyRequests, "too many wrong unseal keys from this address: try again in a second")
	}
	err := a.Admission.SubmitUnsealKey(rq.Ctx, key)
	if err == nil {
		a.WrongKeys.Refund(rq.Path, client)
		return nil
	}
	rq.Node.Log.Warn("an unseal key has not admitted this node", "client", client, "error", err)
	if e := new(fsm.Error); errors.As(err, &e) && e.Code == fsm.Invalid {
		return err
	}
	return apierror.New(http.StatusServiceUnavailable, "this node has not joined: the cluster is not reachable, or has not accepted the keys. See the log of this node, and send the key again")
}

// describeAdmission adds the unseal keys to the body of sys/seal-status. As in Vault, a node that
// waits for keys is initialized and sealed.
func describeAdmission(body map[string]any, st fsm.AdmissionStatus) {
	if st.Threshold > 0 {
		body["t"], body["n"], body["progress"], body["nonce"] = st.Threshold, st.Shares, st.Progress, st.Nonce
	}
	if st.Waiting {
		body["initialized"] = true
	}
}

// keySplit is the requested number of unseal keys, and how many of them admit a node.
type keySplit struct{ shares, threshold int }

// parseKeySplit reads the fields PREFIX_shares and PREFIX_threshold. The threshold defaults to a
// majority. Without shares, the result is zero.
func parseKeySplit(rq *request.Context, prefix string) (keySplit, error) {
	s := keySplit{int(rq.Fields.Integer(prefix + "_shares")), int(rq.Fields.Integer(prefix + "_threshold"))}
	if s.shares == 0 {
		return keySplit{}, nil
	}
	if s.threshold == 0 {
		s.threshold = s.shares/2 + 1
	}
	switch {
	case s.shares < 0 || s.shares > fsm.MaxUnsealKeys:
		return s, apierror.BadRequest("%s_shares is %d: want 1 to %d", prefix, s.shares, fsm.MaxUnsealKeys)
	case s.threshold < 0 || s.threshold > s.shares:
		return s, apierror.BadRequest("%s_threshold is %d: want 1 to %d, the number of shares", prefix, s.threshold, s.shares)
	}
	return s, nil
}

// encodeKeys returns the keys in the two encodings of Vault's responses.
func encodeKeys(keys [][]byte) (inHex, inBase64 []string) {
	inHex, inBase64 = []string{}, []string{}
	for _, k := range keys {
		inHex, inBase64 = append(inHex, hex.EncodeToString(k)), append(inBase64, base64.StdEncoding.EncodeToString(k))
	}
	return inHex, inBase64
}

// checkUnsealKeysSupported refuses a change of the keys during an upgrade.
func (a *API) checkUnsealKeysSupported(rq *request.Context) error {
	switch {
	case a.Admission == nil:
		return apierror.ErrUnsupportedPath
	case !rq.Node.SupportsVersion(fsm.UnsealVersion):
		return apierror.BadRequest("changing the unseal keys needs cluster version %d: finish the upgrade", fsm.UnsealVersion)
	}
	return nil
}

// replaceUnsealKeys generates unseal keys, which end the earlier ones.
func (a *API) replaceUnsealKeys(rq *request.Context) (*wire.Response, error) {
	split, err := parseKeySplit(rq, "secret")
	switch {
	case err != nil:
		return nil, err
	case split.shares == 0:
		return nil, apierror.BadRequest("secret_shares is required: want 1 to %d", fsm.MaxUnsealKeys)
	case len(rq.Fields.Strings("pgp_keys")) > 0:
		return nil, errNoPGP
	}
	if err := a.checkUnsealKeysSupported(rq); err != nil {
		return nil, err
	}
	if err := rq.CheckWrapAfterEffect(); err != nil {
		return nil, err
	}
	keys, description, err := a.Admission.MintUnsealKeys(split.shares, split.threshold)
	if err != nil {
		return nil, err
	}
	if _, err := rq.Propose(&fsm.PutUnsealKeys{Caller: rq.CommandCaller(), Keys: description}); err != nil {
		return nil, err
	}
	data := map[string]any{"n": split.shares, "t": split.threshold, "note": keysNote}
	data["keys"], data["keys_base64"] = encodeKeys(keys)
	return &wire.Response{Data: data, MountType: "system"}, nil
}

// refuseKeyReplay answers a repeated Idempotency-Key. The keys are never stored, not even encrypted.
func refuseKeyReplay(_ *request.Context, _ *fsm.Result, err error) (*wire.Response, error) {
	if err != nil {
		return nil, err
	}
	return nil, apierror.New(http.StatusConflict, "the unseal keys were replaced, and cannot be shown again: replace them once more, with a new Idempotency-Key")
}

func (a *API) deleteUnsealKeys(rq *request.Context) (*wire.Response, error) {
	if err := a.checkUnsealKeysSupported(rq); err != nil {
		return nil, err
	}
	_, err := rq.Propose(&fsm.PutUnsealKeys{Caller: rq.CommandCaller()})
	return nil, err
}

func collectAdmission(st fsm.AdmissionStatus, yield func(metric.Metric)) {
	yield(metric.Metric{ID: metric.UnsealKeys, Value: float64(st.Shares)})
	yield(metric.Metric{ID: metric.WrongUnsealKeys, Value: float64(st.WrongKeys)})
	yield(metric.Metric{ID: metric.AdmittedNodes, Value: float64(st.Admitted)})
}

package clusterapi

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var unsealKeyFeature = request.Feature{Name: "changing the unseal keys", Since: fsm.UnsealVersion}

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

// pendingFinder is implemented by an Admission whose other members may hold a snapshot that waits for keys.
type pendingFinder interface {
	// FindPendingRestore updates AdmissionStatus. The error names the members that have not answered.
	FindPendingRestore(ctx context.Context) error
}

// UnsealKeys makes the unseal keys the seal of a node, and replaces them without a moment in which
// nobody holds keys that work.
type UnsealKeys interface {
	// InitSealed is Cluster.Init for a node with that seal. With keys and an error, the cluster exists.
	InitSealed(ctx context.Context, c fsm.Initialize, shares, threshold int) ([][]byte, error)
	// MigrateWithKey gives one key to a member that is to take up that seal.
	MigrateWithKey(ctx context.Context, key string) error
	// SealedByKeys reports whether a member may have that seal. It needs a current replica.
	SealedByKeys(ctx context.Context) bool
	// Fingerprint identifies a key. A malformed one is Invalid.
	Fingerprint(key string) (fsm.ShareFingerprint, error)
	// StageUnsealKeys lets next unseal the nodes too, and ActivateUnsealKeys ends the keys whose
	// Applicant is replaces. Both return the members that have not confirmed the change.
	StageUnsealKeys(ctx context.Context, replaces fsm.JoinHash, next fsm.UnsealKeys) ([]string, error)
	ActivateUnsealKeys(ctx context.Context, replaces fsm.JoinHash, next fsm.UnsealKeys) ([]string, error)
	// WithdrawUnsealKeys undoes StageUnsealKeys.
	WithdrawUnsealKeys(ctx context.Context, replaces fsm.JoinHash, next fsm.UnsealKeys) error
}

// WrongKeyRate is the number of wrong unseal keys that one client may send in a second.
const WrongKeyRate = 1

// keysNote accompanies new keys, because Vault's keys of the same name protect the disk.
const keysNote = "These keys admit nodes to the cluster, and open its snapshots on a new cluster. " +
	"They do not encrypt the disk, and a node needs none to restart."

// admittingKeysNote accompanies new keys without an escrow.
const admittingKeysNote = "These keys only admit nodes to the cluster. A node needs none to restart."

// sealingKeysNote accompanies new keys that are the seal.
const sealingKeysNote = "These keys unseal a node after each start, admit nodes, and open snapshots. Without them, " +
	"the data is lost."

// unfinishedRekeyWarning is shown while it is unknown whether anybody has received the new keys.
const unfinishedRekeyWarning = "a rekey was interrupted, so the old and the new keys both work: " +
	"give this node the new ones with `grove operator unseal`. If nobody has them, run `grove operator rekey` " +
	"with -init and the old ones, or with -discard-unfinished"

// restoredKeysWarning is shown while the secrets of a restored snapshot wait for its unseal keys.
const restoredKeysWarning = "the secrets of a restored snapshot cannot be read yet. Until you give this cluster " +
	"the unseal keys of that snapshot with `grove operator unseal`, its own snapshots need those keys too"

var (
	unsealFields = engine.Fields{
		"key": engine.Text, "reset": engine.Boolean, "migrate": engine.Boolean, ignoreArchive: engine.Boolean,
		"confirm_peers": engine.Text, // only a sealed node reads it
	}
	unsealKeyFields = engine.Fields{
		"secret_shares": engine.Integer, "secret_threshold": engine.Integer, "pgp_keys": engine.Strings,
		"lost_keys": engine.Boolean, "discard_unfinished": engine.Boolean, ignoreArchive: engine.Boolean,
	}
	removeKeyFields = engine.Fields{ignoreArchive: engine.Boolean}

	errSealNeedsRoot = apierror.New(http.StatusForbidden, "the unseal keys are the seal of this cluster: "+
		"replace them with `grove operator rekey -init` and the present keys, or with a root token and -lost-keys")
)

// admissionStatus returns zero if the node has no Admission.
func (a *API) admissionStatus() fsm.AdmissionStatus {
	if a.Admission == nil {
		return fsm.AdmissionStatus{}
	}
	return a.Admission.AdmissionStatus()
}

// unseal gives a key to a node that waits to join, or whose cluster has received a snapshot which it cannot
// decrypt. A member also takes keys for a migration and for an unfinished rekey, and ignores others.
func (a *API) unseal(rq *request.Context) (*wire.Response, error) {
	key := strings.TrimSpace(rq.Fields.Text("key"))
	var current bool
	var unanswered error
	if st := a.Cluster.Status(); key != "" && st.Initialized && st.Leader.ID != "" {
		// A follower that has not applied a restore yet would ignore the key. Scripts also send spare
		// keys to nodes without a quorum, so a failure is not an error.
		current = rq.Barrier() == nil
		if finder, ok := a.Admission.(pendingFinder); ok {
			unanswered = finder.FindPendingRestore(rq.Ctx)
		}
	}
	st, admission := a.Cluster.Status(), a.admissionStatus()
	switch {
	case a.Admission == nil:
		return nil, apierror.ErrUnsupportedPath
	case rq.Fields.Boolean("reset"):
		a.Admission.ResetUnsealKeys()
	case key == "":
		return nil, apierror.BadRequest("'key' must be specified in request body as JSON, or 'reset' set to true")
	case st.Initialized && rq.Fields.Boolean("migrate") && a.takesUnsealKeys() && st.Seal.Stored != fsm.ShamirSeal:
		if err := a.submitUnsealKey(rq, key, a.UnsealKeys.MigrateWithKey); err != nil {
			return nil, err
		}
	case st.Initialized && !current && a.isKeyOf(presentKeys(rq).Next, key):
		// Only a quorum finishes a rekey. The status says that it is unfinished.
	case st.Initialized && (admission.Restored || admission.RestorePending || admission.RekeyUnfinished):
		if err := a.submitReplacingKey(rq, key, admission); err != nil {
			return nil, err
		}
	case !st.Initialized:
		if err := a.submitUnsealKey(rq, key, a.Admission.SubmitUnsealKey); err != nil {
			return nil, err
		}
	case current && a.isKeyOf(presentKeys(rq).Set(), key) && a.mayLackAdoptedKeys(rq):
		if err := archiveInstalledKeys(rq); err != nil {
			return nil, err
		}
	case a.isRefusedKey(rq, key):
		return nil, errRefusedKey
	case current && presentKeys(rq).Interim && !a.isKeyOf(presentKeys(rq).Set(), key):
		rq.Advise("the key has changed nothing: keep the unseal keys that this cluster had before the restore")
	case current && unanswered != nil && admission.Threshold > 0 && !a.isKeyOf(presentKeys(rq).Set(), key):
		rq.Advise("the key has changed nothing. If it is for an uploaded snapshot, send it again when the node "+
			"that has received the upload is unsealed: %v", unanswered)
	case admission.Threshold == 0:
		rq.Advise("the key has changed nothing, and this cluster has no unseal keys: run `grove operator rekey` " +
			"to get keys that open its snapshots")
	}
	return a.sealStatus(rq)
}

// submitReplacingKey takes a key of a restored snapshot or of an unfinished rekey. With the last one, that
// set replaces the keys of the cluster.
func (a *API) submitReplacingKey(rq *request.Context, key string, st fsm.AdmissionStatus) error {
	next := presentKeys(rq).Next
	ofSnapshot := st.Restored || st.RestorePending
	if ofSnapshot && a.isKeyOf(presentKeys(rq).Set(), key) { // it cannot replace the keys
		return a.submitUnsealKey(rq, key, a.Admission.SubmitUnsealKey)
	}
	completesSnapshot := ofSnapshot && st.Progress+1 >= st.Threshold
	completesRekey := a.isKeyOf(next, key) && st.Progress+1 >= int(next.Threshold)
	if completesSnapshot || completesRekey {
		if err := a.requireArchiveForKeys(rq); err != nil {
			return err
		}
	}
	if err := a.submitUnsealKey(rq, key, a.Admission.SubmitUnsealKey); err != nil {
		return err
	}
	if a.admissionStatus().Progress > 0 || (!ofSnapshot && a.admissionStatus().RekeyUnfinished) {
		return nil
	}
	if a.isRefusedKey(rq, key) {
		return errRefusedKey
	}
	return archiveInstalledKeys(rq)
}

var errRefusedKey = apierror.New(http.StatusConflict, "the restored secrets can be read now, but these keys have NOT "+
	"become those of the cluster, because a rotation has locked them out: keep the cluster's earlier keys, and get new "+
	"ones with `grove operator rekey` and a root token")

// isRefusedKey reports whether a key of a restored snapshot is locked out, and not one of the cluster.
func (a *API) isRefusedKey(rq *request.Context, key string) bool {
	var sets []fsm.UnsealKeys
	rq.Cluster().View(func(v fsm.ClusterView) { sets = v.RefusedUnsealKeys() })
	return slices.ContainsFunc(sets, func(k fsm.UnsealKeys) bool { return a.isKeyOf(k.Set(), key) }) &&
		!a.isKeyOf(presentKeys(rq).Set(), key)
}

// archiveInstalledKeys also serves the repeats of the last key, which must fail as long as its first attempt would.
func archiveInstalledKeys(rq *request.Context) error {
	if err := awaitArchive(rq, riskOfKeys); err != nil {
		return errNotArchived(rq, err, "these keys are now those of the cluster", "keep its earlier keys too")
	}
	return nil
}

func (a *API) isKeyOf(set fsm.UnsealKeySet, key string) bool {
	if len(set.Fingerprints) == 0 {
		return false
	}
	f, err := a.UnsealKeys.Fingerprint(key)
	return err == nil && set.Lists(f)
}

// submitUnsealKey charges the client's rate for each key that fails.
func (a *API) submitUnsealKey(rq *request.Context, key string, submit func(context.Context, string) error) error {
	client := rq.Input.HTTP.RemoteAddr
	if !a.WrongKeys.Allow(rq.Path, client, rq.Node.SteadyNow()) {
		return apierror.New(http.StatusTooManyRequests,
			"too many wrong unseal keys from this address: try again in a second")
	}
	err := submit(rq.Ctx, key)
	if err == nil {
		a.WrongKeys.Refund(rq.Path, client)
		return nil
	}
	rq.Node.Log.Warn("an unseal key has failed", "client", client, "error", err)
	if e := new(fsm.Error); errors.As(err, &e) && e.Code == fsm.Invalid {
		return err
	}
	return apierror.New(http.StatusServiceUnavailable, "this node is not unsealed: the cluster is not reachable, "+
		"or has not accepted the keys. See the log of this node, and send the key again")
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
	if st.RekeyUnfinished {
		addWarning(body, unfinishedRekeyWarning)
	}
	if st.RestorePending {
		addWarning(body, "an uploaded snapshot is not restored yet: give any node the unseal keys of that snapshot "+
			"with `grove operator unseal`. The last key replaces the state of the cluster")
	} else if st.Restored {
		addWarning(body, "the secrets of a restored snapshot cannot be read yet: "+
			"give this node the unseal keys of that snapshot with `grove operator unseal`")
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
		return s, apierror.BadRequest("%s_threshold is %d: want 1 to %d, the number of shares",
			prefix, s.threshold, s.shares)
	}
	return s, nil
}

// replaceUnsealKeys generates unseal keys, which end the earlier ones. They only admit nodes, unless the
// caller is a root token without limits.
func (a *API) replaceUnsealKeys(rq *request.Context) (*wire.Response, error) {
	split, err := parseKeySplit(rq, "secret")
	switch {
	case err != nil:
		return nil, err
	case split.shares == 0:
		return nil, apierror.BadRequest("secret_shares is required: want 1 to %d", fsm.MaxUnsealKeys)
	}
	holders, err := parseShareHolders(rq, "pgp_keys", split.shares)
	if err != nil {
		return nil, err
	}
	if a.Admission == nil {
		return nil, apierror.ErrUnsupportedPath
	}
	if err := rq.Wrapper().CheckAfterEffect(); err != nil {
		return nil, err
	}
	if err := a.awaitCurrentKeys(rq); err != nil {
		return nil, err
	}
	keys, description, err := a.Admission.MintUnsealKeys(split.shares, split.threshold)
	if err != nil {
		return nil, err
	}
	data := map[string]any{"n": split.shares, "t": split.threshold}
	if data["keys"], data["keys_base64"], err = holders.encode(keys); err != nil {
		return nil, err
	}
	if len(holders) > 0 {
		data["pgp_fingerprints"] = holders.fingerprints()
	}
	sealing, byRoot := a.sealedByKeys(rq), rq.CallerIsRoot()
	if !byRoot {
		if sealing {
			return nil, errSealNeedsRoot
		}
		// Keys with an escrow are as strong as a root token, and sudo on this path grants less.
		description.Escrow = keyring.Escrow{}
	}
	if err := a.putUnsealKeys(rq, description, sealing); err != nil {
		return nil, err
	}
	note := keysNote
	switch {
	case !byRoot:
		note = admittingKeysNote
		rq.Warn("these keys open no snapshot and generate no root token: only a root token creates keys that do, " +
			"and only if it has no inline rules, number of uses or budget")
	case description.Escrow.IsZero():
		note = admittingKeysNote
		rq.Warn("these keys open no snapshot, because the upgrade of the cluster is not finished: " +
			"replace them again afterwards")
	}
	if a.admissionStatus().Restored {
		rq.Warn("%s", restoredKeysWarning)
	}
	data["note"] = note
	if sealing {
		data["note"], data["sealed_by_keys"] = sealingKeysNote, true
	}
	return wire.System(data), nil
}

func (a *API) sealedByKeys(rq *request.Context) bool {
	return a.UnsealKeys != nil && a.UnsealKeys.SealedByKeys(rq.Ctx)
}

// putUnsealKeys replaces the keys on the word of a token. If they are the seal, the client must say
// that it means that.
func (a *API) putUnsealKeys(rq *request.Context, next fsm.UnsealKeys, sealing bool) error {
	present := presentKeys(rq)
	switch {
	case sealing && !rq.Fields.Boolean("lost_keys"):
		return apierror.BadRequest("the unseal keys are the seal of this cluster: replace them with " +
			"`grove operator rekey -init` and the present keys, or add -lost-keys (lost_keys) if too few are left")
	case a.sentKeys.mayBeDelivered(present.Next) && !rq.Fields.Boolean("discard_unfinished"):
		return apierror.BadRequest("an earlier rekey is unfinished, and its keys may be the only ones that anybody " +
			"holds: give them to `grove operator unseal` first, or add -discard-unfinished (discard_unfinished) " +
			"if nobody has received them")
	case sealing:
		if err := a.checkHandOver(rq); err != nil {
			return err
		}
		return a.handOver(rq, present.Applicant, next)
	case next.Escrow.IsZero() || a.UnsealKeys == nil: // no snapshot will depend on these keys
		if err := checkEscrowMayEnd(rq); err != nil {
			return err
		}
		return rq.Commit(&fsm.PutUnsealKeys{Caller: rq.CommandCaller(), Keys: next})
	}
	if err := a.requireArchiveForKeys(rq); err != nil {
		return err
	}
	// The request itself proposes the staging, so that its token and its Idempotency-Key apply.
	present.Next, present.NextEscrow = next.Set(), next.Escrow
	_, err := rq.Propose(&fsm.PutUnsealKeys{Caller: rq.CommandCaller(), Keys: present, Replaces: present.Applicant})
	if err == nil {
		err = a.archiveStagedKeys(rq, present.Applicant, next)
	}
	if err == nil {
		a.activateAfterResponse(rq, present.Applicant, next)
	}
	return err
}

// refuseKeyReplay answers a repeated Idempotency-Key. The keys are never stored, not even encrypted.
func refuseKeyReplay(_ *request.Context, _ *fsm.Result, err error) (*wire.Response, error) {
	if err != nil {
		return nil, err
	}
	return nil, apierror.New(http.StatusConflict,
		"the unseal keys of that request cannot be shown again: keep the old ones, and "+
			"replace them once more, with a new Idempotency-Key")
}

func (a *API) deleteUnsealKeys(rq *request.Context) (*wire.Response, error) {
	if a.Admission == nil {
		return nil, apierror.ErrUnsupportedPath
	}
	if err := a.awaitCurrentKeys(rq); err != nil {
		return nil, err
	}
	if a.sealedByKeys(rq) {
		return nil, apierror.BadRequest("the unseal keys are the seal of this cluster: " +
			"remove that seal from all nodes first")
	}
	if err := checkEscrowMayEnd(rq); err != nil {
		return nil, err
	}
	return nil, rq.Commit(&fsm.PutUnsealKeys{Caller: rq.CommandCaller()})
}

func collectAdmission(st fsm.AdmissionStatus, yield func(metric.Metric)) {
	yield(metric.Metric{ID: metric.UnsealKeys, Value: float64(st.Shares)})
	yield(metric.Metric{ID: metric.WrongUnsealKeys, Value: float64(st.WrongKeys)})
	yield(metric.Metric{ID: metric.AdmittedNodes, Value: float64(st.Admitted)})
}

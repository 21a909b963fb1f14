package clusterapi

import (
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/nodestatus"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// Seals manages the seal key of the cluster.
type Seals interface {
	// RotateSealKey replaces the seal key on all members. After fsm.Invalid, nothing has changed.
	// revokeBatchTokens also ends all batch tokens that earlier data keys have sealed.
	RotateSealKey(ctx context.Context, revokeBatchTokens bool) error
	// SealStatus returns the leader's view of the seal key and of the members' seals.
	SealStatus(ctx context.Context) (fsm.SealStatus, error)
}

// sealRewrapper is implemented by Seals whose members can move to the present key of their key service.
type sealRewrapper interface {
	RewrapSeal(ctx context.Context) error
}

// seal makes this node close its state and wait for the unseal keys.
func (a *API) seal(rq *request.Context) (*wire.Response, error) {
	if a.SealAPI != nil {
		a.SealAPI()
		return nil, nil
	}
	switch {
	case a.Cluster.Status().Seal.Stored != fsm.ShamirSeal:
		return nil, apierror.BadRequest(`this node cannot be sealed, because it starts without unseal keys: ` +
			`stop its process, or give it the block seal "shamir" {}`)
	case a.SealNode == nil:
		return nil, apierror.BadRequest("this node cannot be sealed until it has been restarted with its new seal: " +
			"restart its process, which seals it")
	}
	a.sentKeys.awaitHandover(rq.Ctx)
	rq.Node.Log.Warn("sealing this node", "accessor", rq.Caller.Accessor, "client", rq.Input.HTTP.RemoteAddr)
	a.SealNode()
	return nil, nil
}

var rotateSealKeyFields = engine.Fields{"revoke_batch_tokens": engine.Boolean, ignoreArchive: engine.Boolean}

// rotateSealKey replaces the seal key and reports the new one's ID.
func (a *API) rotateSealKey(rq *request.Context) (*wire.Response, error) {
	if err := checkSealKeyMayEnd(rq); err != nil {
		return nil, err
	}
	if err := a.requireArchiveForKeys(rq); err != nil {
		return nil, err
	}
	if err := a.Seals.RotateSealKey(rq.Ctx, rq.Fields.Boolean("revoke_batch_tokens")); err != nil {
		return nil, err
	}
	if err := awaitArchive(rq, riskOfKeys); err != nil {
		return nil, errNotArchived(rq, err, "the seal key is rotated",
			"if you keep the seal key, save the new one, and keep the old one too")
	}
	st, err := a.Seals.SealStatus(rq.Ctx)
	if err != nil {
		return nil, fsm.Errorf(fsm.OutcomeUnknown, "the seal key is rotated, but its status is not available: %v", err)
	}
	if snapshotKeys(rq.Cluster()).NeedsSealKey() {
		rq.Warn("new snapshots need the new seal key: save the output of `grove operator seal-key` now, " +
			"and keep the old key for older snapshots")
	}
	warnOfDifferingSeals(rq, st)
	if a.sealedByKeys(rq) {
		rq.Warn("if the old seal key may be known to others, also run `grove operator rekey -init`: " +
			"until then, they can make a data directory that the unseal keys open")
	}
	return wire.System(sealData(rq.Cluster(), st)), nil
}

// rewrapSeal stores the keys of all members under the present key of their key service.
func (a *API) rewrapSeal(rq *request.Context) (*wire.Response, error) {
	seals, ok := a.Seals.(sealRewrapper)
	if !ok {
		return nil, apierror.ErrUnsupportedPath
	}
	if err := seals.RewrapSeal(rq.Ctx); err != nil {
		return nil, err
	}
	rq.Warn("earlier snapshots still need the earlier key of the service, or the recovery keys: save a new one")
	return a.readSeals(rq)
}

// readSeals describes the seal key, and how each member stores it.
func (a *API) readSeals(rq *request.Context) (*wire.Response, error) {
	st, err := a.Seals.SealStatus(rq.Ctx)
	if err != nil {
		return nil, err
	}
	if snapshotKeys(rq.Cluster()).NeedsSealKey() {
		rq.Warn("%s", sealKeyWarning)
	}
	if a.admissionStatus().Restored {
		rq.Warn("%s", restoredKeysWarning)
	} else if foreign := foreignKeysWarning(rq.Cluster()); foreign != "" {
		rq.Warn("%s", foreign)
	}
	if a.admissionStatus().RekeyUnfinished {
		rq.Warn("%s", unfinishedRekeyWarning)
	}
	warnOfDifferingSeals(rq, st)
	data := sealData(rq.Cluster(), st)
	// A restart changes the key of a service, and the keys that start a node must work without the archive.
	// In these cases, this status is the only confirmation that an operator gets.
	if rq.Node.Archives() && !rq.Node.IsPrimary() {
		rq.Warn("%s", standbyKeysWarning)
	} else if verifyArchive(rq) != nil || rq.Node.Archives() && st.ServiceChanging() {
		data["archive_pending"] = true
		rq.Warn("the present keys may not restore the archive yet: keep the earlier seal and its keys, " +
			"and see `grove operator archive status`")
	}
	return wire.System(data), nil
}

func warnOfDifferingSeals(rq *request.Context, st fsm.SealStatus) {
	differing, lockedOut := st.Differing()
	if len(differing) > 0 {
		rq.Warn("the seal of %s differs from that of the other members: finish the change of the seal, "+
			"or put the former configuration back", strings.Join(differing, ", "))
	}
	if lockedOut {
		rq.Warn("the seal of most members does not open new snapshots: save one when all members have that seal")
	}
}

// sealKeyWarning is shown while nothing but the seal key decrypts the cluster's snapshots.
const sealKeyWarning = "another cluster can decrypt the snapshots of this one only with its seal key. " +
	"Run `grove operator rekey` with a root token to get unseal keys that open them, " +
	"or keep the output of `grove operator seal-key`"

// foreignKeysWarning names the seal keys that restored secrets need. It returns "" if there are none.
func foreignKeysWarning(n request.Cluster) string {
	var ids []keyring.SealID
	n.View(func(v fsm.ClusterView) { ids = v.Keyring().ForeignSealKeys() })
	if len(ids) == 0 {
		return ""
	}
	return fmt.Sprintf("restored secrets need the seal key %x, which neither this cluster nor its unseal keys have: "+
		"keep that key and the snapshot that you restored", ids)
}

func snapshotKeys(n request.Cluster) (keys fsm.SnapshotKeys) {
	n.View(func(v fsm.ClusterView) { keys = v.SnapshotKeys() })
	return keys
}

func sealData(n request.Cluster, st fsm.SealStatus) map[string]any {
	nodes, protected := []map[string]any{}, true
	differing, _ := st.Differing()
	for _, m := range st.Members {
		protected = protected && m.Seal.Stored != "" && (m.Seal.Stored != fsm.ShamirSeal || m.Seal.Pending == "")
		nodes = append(nodes, map[string]any{
			"node_id": m.ID, "reachable": m.Reachable, "configured": m.Seal.Configured, "stored": m.Seal.Stored,
			"pending": m.Seal.Pending, "failure": m.Seal.Failure, "former": m.Seal.Former,
			"differs": slices.Contains(differing, m.ID),
		})
	}
	data := map[string]any{
		"seal_key_id": hex.EncodeToString(st.KeyID[:]), "rotation_time": nil, "snapshot_seal": st.WrappedBy,
		"protected": protected, "nodes": nodes,
		"snapshot_unseal_threshold": snapshotKeys(n).UnsealThreshold,
	}
	if st.Rotated != 0 {
		data["rotation_time"] = formatInstant(n.Calendar(), st.Rotated)
	}
	return data
}

// describeSeal adds the node's seal to the body of sys/seal-status.
func describeSeal(body map[string]any, s fsm.NodeSeal) {
	switch {
	case s.Stored != fsm.ShamirSeal:
	case body["initialized"] == true:
		body["sealed_by_keys"] = true
	default:
		body["t"], body["n"] = 0, 0
	}
	if s.Configured != "" && s.Configured != fsm.ShamirSeal {
		body["type"], body["recovery_seal"] = s.Configured, true
	}
	if s.Pending != "" {
		body["migration"] = true
		addWarning(body, s.Pending)
	}
	if s.Failure != "" {
		addWarning(body, "this node may stay sealed at its next start: "+s.Failure)
	}
}

func addWarning(body map[string]any, text string) {
	warnings, _ := body["warnings"].([]string)
	body["warnings"] = append(warnings, text)
}

func collectSeal(n request.Cluster, st fsm.ClusterStatus, yield func(metric.Metric)) {
	s := st.Seal
	flag := func(id metric.ID, set bool) { yield(metric.Metric{ID: id, Value: oneIf(set)}) }
	flag(metric.Sealed, nodestatus.Sealed(st))
	flag(metric.SealProtected, s.Stored != "")
	flag(metric.SealPending, s.Pending != "")
	flag(metric.SealFailing, s.Failure != "")
	flag(metric.SnapshotsNeedSealKey, snapshotKeys(n).NeedsSealKey())
}

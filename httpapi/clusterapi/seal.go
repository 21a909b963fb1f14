package clusterapi

import (
	"context"
	"encoding/hex"
	"net/http"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apierror"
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

var rotateSealKeyFields = engine.Fields{"revoke_batch_tokens": engine.Boolean}

// rotateSealKey replaces the seal key and reports the new one's ID.
func (a *API) rotateSealKey(rq *request.Context) (*wire.Response, error) {
	if a.Seals == nil {
		return nil, apierror.ErrUnsupportedPath
	}
	if err := a.Seals.RotateSealKey(rq.Ctx, rq.Fields.Boolean("revoke_batch_tokens")); err != nil {
		return nil, err
	}
	st, err := a.Seals.SealStatus(rq.Ctx)
	if err != nil {
		return nil, fsm.Errorf(fsm.OutcomeUnknown, "the seal key is rotated, but its status is not available: %v", err)
	}
	if st.WrappedBy == "" {
		rq.Warn("new snapshots need the new seal key: save the output of `grove operator seal-key` now, and keep the old key for older snapshots")
	}
	return &wire.Response{Data: sealData(st), MountType: "system"}, nil
}

// readSeals describes the seal key, and how each member stores it.
func (a *API) readSeals(rq *request.Context) (*wire.Response, error) {
	if a.Seals == nil {
		return nil, apierror.ErrUnsupportedPath
	}
	st, err := a.Seals.SealStatus(rq.Ctx)
	if err != nil {
		return nil, err
	}
	return &wire.Response{Data: sealData(st), MountType: "system"}, nil
}

func sealData(st fsm.SealStatus) map[string]any {
	nodes, protected := []map[string]any{}, true
	for _, m := range st.Members {
		protected = protected && m.Seal.Stored != ""
		nodes = append(nodes, map[string]any{
			"node_id": m.ID, "reachable": m.Reachable, "configured": m.Seal.Configured, "stored": m.Seal.Stored, "pending": m.Seal.Pending,
		})
	}
	data := map[string]any{
		"seal_key_id": hex.EncodeToString(st.KeyID[:]), "rotation_time": nil, "snapshot_seal": st.WrappedBy, "protected": protected, "nodes": nodes,
	}
	if st.Rotated != 0 {
		data["rotation_time"] = formatInstant(st.Rotated)
	}
	return data
}

// describeSeal adds the node's seal to the body of sys/seal-status.
func describeSeal(body map[string]any, s fsm.NodeSeal) {
	if s.Configured != "" {
		body["type"], body["recovery_seal"] = s.Configured, true
	}
	if s.Pending != "" {
		body["migration"], body["warnings"] = true, []string{s.Pending}
	}
}

// SealedStatus returns the body of sys/seal-status for a node that waits for its key service.
func SealedStatus(version, sealType string, initialized bool, reason string) map[string]any {
	body := sealStatusBody(version, fsm.ClusterStatus{Initialized: initialized})
	body["type"], body["sealed"], body["warnings"] = sealType, true, []string{reason}
	body["recovery_seal"] = true
	return body
}

// SealedHealth returns the response of sys/health for a node that waits for its key service. As in
// Vault, the status of a node that is not initialized takes precedence.
func SealedHealth(r *http.Request, version string, initialized bool, reason string, now time.Time) (*wire.Response, error) {
	condition := "sealedcode"
	if !initialized {
		condition = "uninitcode"
	}
	code, err := healthCode(r, condition)
	body := healthBody(version, fsm.ClusterStatus{Initialized: initialized}, now)
	body["sealed"], body["standby"], body["warnings"] = true, true, []string{reason}
	return &wire.Response{Status: code, PlainBody: body}, err
}

func collectSeal(s fsm.NodeSeal, yield func(metric.Metric)) {
	flag := func(id metric.ID, set bool) {
		m := metric.Metric{ID: id}
		if set {
			m.Value = 1
		}
		yield(m)
	}
	flag(metric.Sealed, false)
	flag(metric.SealProtected, s.Stored != "")
	flag(metric.SealPending, s.Pending != "")
}

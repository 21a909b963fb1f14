package enginecall

import (
	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/httpapi/internal/authority"
	"github.com/tokengrove/grove/httpapi/request"
)

// ReadMount returns a request with which an engine reads any of its mounts. Nothing commits its writes.
func ReadMount(rq *request.Context, mt *mount.Mount) *engine.Request {
	call := &engine.Request{
		Op: engine.Read, Now: rq.State.Now, Mount: engine.Mount{Path: mt.Path, UUID: mt.UUID, Accessor: mt.Accessor},
		Certificates: engine.NewCertificates(certificateTable{rq, mt}, rq.State.Now), Calendar: rq.Clock().Calendar(),
		Outside: rq.Outbound().Outside(),
	}
	call.Mount.DefaultTTL, call.Mount.MaxTTL = request.EffectiveTTLs(mt, rq.Node.DefaultTTL, rq.Node.MaxTTL)
	rq.Scope().View(func(v fsm.ScopeView) {
		call.Storage = engine.NewTx(v.MountTable().Storage(mt.UUID))
		call.Mount.Restored = engine.RestoreOf(v)
	})
	return call
}

// HasSerialInAnyMount reports whether a mount of this type stores a serial number.
func (t certificateTable) HasSerialInAnyMount(serial engine.Serial) bool {
	for range authority.Stored(t.rq, t.mount.Type, string(serial)) {
		return true
	}
	return false
}

// Dependents says what depends on issuers of the mount. It returns "" if nothing is known.
func (t certificateTable) Dependents(issuers []string) string {
	if d := authority.OfIssuers(t.rq, t.mount.UUID, issuers); d.Certificates > 0 {
		return d.Summary
	}
	return ""
}

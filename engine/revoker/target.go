package revoker

import (
	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
)

// defaultCalls limits the concurrent calls of a target that has no setting for its connections.
const defaultCalls = 8

// serviceOf asks the engine for the service of r. A lease that cannot be decrypted counts against its mount,
// and its attempt reports the error.
func (w *Worker) serviceOf(r *fsm.LeaseRevocation) string {
	if e, ok := w.cfg.Engines[r.Mount.Type].(engine.Targeted); ok {
		if l, err := engine.OpenLease(&r.Lease, r.Mount.Path, w.cfg.Sealer); err == nil {
			return e.Target(l)
		}
	}
	return ""
}

// limitOf returns how many concurrent calls the target of r takes, or 0 if nothing is configured.
func (w *Worker) limitOf(s Store, r *fsm.LeaseRevocation) (limit int) {
	if e, ok := w.cfg.Engines[r.Mount.Type].(engine.Pooled); ok {
		if l, err := engine.OpenLease(&r.Lease, r.Mount.Path, w.cfg.Sealer); err == nil {
			rq, _ := w.request(s, r)
			limit = e.Connections(rq, l)
		}
	}
	if most := w.cfg.PerMount; limit <= 0 || most > 0 && most < limit {
		return most
	}
	return limit
}

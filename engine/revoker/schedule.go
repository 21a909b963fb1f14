package revoker

import (
	"cmp"
	"slices"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

const (
	// slowAfter is the age at which an attempt of an engine.Targeted counts as slow. A slow attempt
	// frees its concurrency slot, so that a slow service does not delay others.
	slowAfter = 250 * time.Millisecond
	// slowFactor scales the concurrency limits when slow attempts are counted too.
	slowFactor = 16
	// maxScan limits the due revocations scanned per mount.
	maxScan = 20_000
	// maxUnknown limits the leases decrypted in one pass to resolve their targets.
	maxUnknown = 512
	// maxTargets limits the target cache, which is cleared when it is full.
	maxTargets = 100_000
)

// target is the unit of Limits.PerMount: a service named by the engine, or else the whole mount.
type target struct{ mount, service string }

// attempt is a revocation in flight.
type attempt struct {
	target
	begun time.Time
}

// load counts attempts in flight: all of them, and those that are not yet slow.
type load struct{ all, recent int }

// claimDue marks at most limit due revocations as in flight and returns them, oldest first.
func (w *Worker) claimDue(s Store, limit int) []fsm.LeaseRevocation {
	w.mu.Lock()
	defer w.mu.Unlock()
	rows, unknown := w.scanDue(s, limit)
	if len(unknown) > 0 {
		for i := range unknown {
			w.resolveTarget(&unknown[i])
		}
		rows, _ = w.scanDue(s, limit)
	}
	for i := range rows {
		to, _ := w.targetOf(&rows[i])
		w.inFlight[rows[i].ID] = attempt{to, w.cfg.Now()}
	}
	return rows
}

// scanDue returns the due revocations that fit the concurrency limits, and those whose target is
// not yet resolved. The caller holds w.mu.
func (w *Worker) scanDue(s Store, limit int) (rows, unknown []fsm.LeaseRevocation) {
	total, busy := w.loads()
	if limit = min(limit, w.cfg.Concurrency-total.recent, slowFactor*w.cfg.Concurrency-total.all); limit <= 0 {
		return nil, nil
	}
	scanned, now := map[string]int{}, token.InstantOf(w.cfg.Now())
	s.View(func(m *fsm.Machine) {
		m.Leases().DueRevocations(now, func(r fsm.LeaseRevocation) bool {
			scanned[r.Lease.Mount]++
			if _, ok := w.inFlight[r.ID]; ok {
				return true
			}
			to, known := w.targetOf(&r)
			if !known {
				unknown = append(unknown, r)
				return len(unknown) < maxUnknown
			}
			if l := busy[to]; l.recent < w.cfg.PerMount && l.all < slowFactor*w.cfg.PerMount {
				busy[to] = load{l.all + 1, l.recent + 1}
				rows = append(rows, r)
				return true
			}
			return to.service != "" && scanned[r.Lease.Mount] < maxScan
		})
	})
	slices.SortFunc(rows, func(a, b fsm.LeaseRevocation) int {
		return cmp.Or(cmp.Compare(a.Revocation.Next, b.Revocation.Next),
			cmp.Compare(a.Revocation.Turn, b.Revocation.Turn))
	})
	return rows[:min(len(rows), limit)], unknown
}

// loads counts the attempts in flight, in total and by target. The caller holds w.mu.
func (w *Worker) loads() (total load, by map[target]load) {
	now := w.cfg.Now()
	by = map[target]load{}
	for _, a := range w.inFlight { // order: a sum
		l := by[a.target]
		l.all++
		total.all++
		if a.service == "" || now.Sub(a.begun) < slowAfter {
			l.recent++
			total.recent++
		}
		by[a.target] = l
	}
	return total, by
}

// targetOf returns the target of r, if it is known. The caller holds w.mu.
func (w *Worker) targetOf(r *fsm.LeaseRevocation) (target, bool) {
	if _, ok := w.cfg.Engines[r.Mount.Type].(engine.Targeted); !ok {
		return target{mount: r.Lease.Mount}, true
	}
	to, ok := w.targets[r.ID]
	return to, ok
}

// resolveTarget gets the target of r from the engine and caches it. A lease that cannot be
// decrypted counts against its mount, and its attempt reports the error. The caller holds w.mu.
func (w *Worker) resolveTarget(r *fsm.LeaseRevocation) {
	if len(w.targets) >= maxTargets {
		clear(w.targets)
	}
	to := target{mount: r.Lease.Mount}
	if l, err := engine.OpenLease(&r.Lease, r.Mount.Path, w.cfg.Sealer); err == nil {
		to.service = w.cfg.Engines[r.Mount.Type].(engine.Targeted).Target(l)
	}
	w.targets[r.ID] = to
}

// release removes a finished attempt and its cached target.
func (w *Worker) release(r *fsm.LeaseRevocation) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.inFlight, r.ID)
	delete(w.targets, r.ID)
}

package sysapi

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/internal/phase"
)

// This file makes an explicit revocation try at once, and reports that attempt.

// isAtOrBelow reports whether a lease has the ID path, or was issued below that path.
func isAtOrBelow(l *lease.Lease, path string) bool {
	rest, ok := strings.CutPrefix(l.ID, path)
	return ok && (rest == "" || rest[0] == '/')
}

// retryFailedBelow makes the failed revocations at or below a path due, also parked ones. The command of a
// revocation by prefix leaves them in their backoff. last is its result, and becomes that of the last retry.
func retryFailedBelow(rq *request.Context, path string, last *fsm.Result) {
	var counts lease.RevocationCounts
	rq.Scope().View(func(v fsm.ScopeView) { counts = v.Leases().RevocationCounts() })
	if counts.Retrying+counts.Parked == 0 {
		return
	}
	var failed []string
	scanLeases(rq, rq.Scope(), path, "", func(_ fsm.ScopeView, l *lease.Lease, _ bool) bool {
		if l.Revocation.Attempts > 0 && isAtOrBelow(l, path) {
			failed = append(failed, l.ID)
		}
		return true
	})
	retryAside(rq, failed, false, last)
}

// retriesAtOnce lets the retries of one request share their writes to the disks.
const retriesAtOnce = 64

// retryAside proposes a retry of each revocation. The commands have no caller, because the request is already
// decided, and may have revoked its own token. For the same reason, a failure is only a warning.
func retryAside(rq *request.Context, ids []string, forced bool, last *fsm.Result) {
	defer phase.Begin(rq.Ctx, phase.Commit).End()
	for batch := range slices.Chunk(ids, retriesAtOnce) {
		results := make([]fsm.Result, len(batch))
		failures := make([]error, len(batch))
		var retries sync.WaitGroup
		for i, id := range batch {
			retries.Go(func() { // without rq.Ctx, which measures one wait at a time
				results[i], failures[i] = rq.ProposeAside(context.Background(), &fsm.RetryRevocation{ID: id, Forced: forced})
			})
		}
		retries.Wait()
		if err := cmp.Or(failures...); err != nil {
			rq.Warn("revocations that had failed before were not tried again (%v): repeat the request", err)
			return
		}
		for i := range results {
			last.Index = max(last.Index, results[i].Index)
			last.At = max(last.At, results[i].At)
		}
	}
}

// Timing of a revocation with sync=true.
const (
	syncRevokeTimeout      = 20 * time.Second
	syncRevokePollInterval = 20 * time.Millisecond
)

// awaitRevoked waits until the external resources at or below a path are revoked, if the request has sync=true.
// last is the result of its last command. The leases are already revoked; an error only means that resources remain.
func awaitRevoked(rq *request.Context, path string, last *fsm.Result) error {
	if !rq.Fields.Boolean("sync") || rq.Idempotency != nil {
		return nil
	}
	if err := rq.Node.WaitIndex(rq.Ctx, last.Index); err != nil {
		return apierror.AsUnavailable(err)
	}
	ctx, cancel := context.WithTimeout(rq.Ctx, syncRevokeTimeout)
	defer cancel()
	rq.Outbound().CallsMount(rq.Scope().MountOf(path + "/").Path)
	defer phase.Begin(rq.Ctx, phase.Outside).End()
	tick := time.NewTicker(syncRevokePollInterval)
	defer tick.Stop()
	for progress := (unrevoked{path: path, requested: last.At}); ; {
		limit := leaseScanBatch
		if ctx.Err() != nil {
			limit = math.MaxInt
		}
		switch left, failed := progress.count(rq, limit); {
		case left == 0:
			return nil
		case failed != "":
			return apierror.New(http.StatusInternalServerError,
				fmt.Sprintf("%s is revoked, but revoking its external resource failed and will be retried: %s",
					path, failed))
		case limit == math.MaxInt:
			return apierror.New(http.StatusInternalServerError,
				fmt.Sprintf("%s is revoked, but %d external resources still await revocation: "+
					"see sys/grove/revocations", path, left))
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}
}

// unrevoked follows the revocations at or below a path.
type unrevoked struct {
	path      string
	requested token.Instant
	after     string // the leases up to this ID need no revocation, so repeated counts skip them
}

// failure returns the error of an attempt that followed the request, or "". A revocation keeps its earlier
// error while the new attempt is due.
func (u *unrevoked) failure(r *lease.Revocation) string {
	if r.Next <= u.requested {
		return ""
	}
	return r.Error
}

// count inspects up to limit leases from the first one that awaits its revocation. It stops at a failed one,
// and returns its error.
func (u *unrevoked) count(rq *request.Context, limit int) (left int, failed string) {
	scanLeases(rq, rq.Scope(), u.path, u.after, func(_ fsm.ScopeView, l *lease.Lease, ended bool) bool {
		if ended && isAtOrBelow(l, u.path) {
			left++
			failed = u.failure(&l.Revocation)
		}
		if left == 0 {
			u.after = l.ID
		} else {
			limit--
		}
		return failed == "" && limit > 0
	})
	return left, failed
}

package kvapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/mountview"
	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/httpapi/request"
)

const (
	defaultWait = 30 * time.Second
	maxWait     = 10 * time.Minute
	// answerTime is the time for answering after the end of a wait.
	answerTime = time.Minute

	// A waiting request occupies no request slot, so these bound their number: a node has one place for each
	// memoryPerWait of its memory. A wait needs about a third of that. A request with a large token takes
	// several places; see request.Pacer.Weight.
	memoryPerWait = 96 << 10
	minNodeWaits  = 4096

	// A wait checks its caller at each callerCheck, and not after each write, which would make every
	// write cost as much as all waiting requests. At each quorumCheck it passes a read barrier, so that
	// the client leaves a node that is cut off.
	callerCheck = time.Second
	quorumCheck = 10 * time.Second
)

// waitPlaces returns the number of places on a node with that memory.
func waitPlaces(memory int64) int { return max(int(memory/memoryPerWait), minNodeWaits) }

// checkWait validates the fields of a read that concern waiting.
func checkWait(v engine.Values) error {
	switch {
	case !v.Has("after_version") && v.Has("wait"):
		return apierror.BadRequest("wait needs after_version, the version that the client has")
	case !v.Has("after_version"):
		return nil
	case v.Integer("after_version") < 0:
		return apierror.BadRequest("after_version must not be negative; 0 waits for the first version")
	case v.Integer("version") > 0:
		return apierror.BadRequest("after_version reads the current version, and cannot be combined with version")
	case v.Seconds("wait") > maxWait:
		return apierror.BadRequest("wait must be at most 10m")
	}
	return nil
}

// Waits returns the number of requests that wait for a version on this node.
func (a *API) Waits() int { return a.watches.countWaits() }

// await implements request.Awaiter. It delays a read with after_version until the secret has another
// version, the time is up, or the caller may no longer read it.
func (a *API) await(rq *request.Context) (wait func() error, err error) {
	if !rq.Fields.Has("after_version") || checkWait(rq.Fields) != nil {
		return nil, nil
	}
	if !rq.State.BarrierPassed {
		return nil, apierror.ErrStale
	}
	t, err := tableOf(rq)
	p := pathOf(rq)
	seen := currentVersion(t, p.UUID, p.Name)
	if err != nil || seen.number != uint64(rq.Fields.Integer("after_version")) {
		return nil, err
	}
	return func() error { return a.waitForVersion(rq, seen) }, nil
}

// enterWait takes that many places for a read or a patch that waits. Unless it fails, the caller must call leave.
func (a *API) enterWait(rq *request.Context, weight int) (leave func(), err error) {
	share := rq.Pacer().Share()
	if err := a.places.Enter(share, weight); errors.Is(err, limit.ErrShareFull) {
		return nil, apierror.New(http.StatusTooManyRequests, fmt.Sprintf("this token and those of the same holder have "+
			"their share of the waiting requests on this node, which is half of its %d places or less: end some, "+
			"or use another node", waitPlaces(a.Memory)))
	} else if err != nil {
		return nil, fsm.Errorf(fsm.Unavailable, "%d requests wait for secrets on this node: use another node",
			waitPlaces(a.Memory))
	}
	return func() { a.places.Leave(share, weight) }, nil
}

func (a *API) waitForVersion(rq *request.Context, seen watchedVersion) error {
	leave, err := a.enterWait(rq, rq.Pacer().Weight())
	if err != nil {
		return err
	}
	defer leave()
	w := a.watches.add(seen)
	defer a.watches.remove(w)
	if !seen.isCurrent(rq.Scope()) {
		return nil
	}
	timeout := cmp.Or(rq.Fields.Seconds("wait"), defaultWait)
	_ = rq.Input.AllowTime(timeout + answerTime) // a failure leaves the usual deadlines
	ctx, cancel := context.WithTimeout(rq.Input.HTTP.Context(), timeout)
	defer cancel()
	defer context.AfterFunc(a.closing, cancel)()
	ctx, displace := context.WithCancelCause(ctx)
	defer displace(nil)
	keepConnection := rq.Input.OfferConnection(func() { displace(errDisplaced) })
	err = a.awaitChange(ctx, rq, w)
	keepConnection()
	if context.Cause(ctx) == errDisplaced { // the present version would make the client return at once
		rq.Input.Writer.Header().Set("Connection", "close")
		return errDisplaced
	}
	return err
}

var errDisplaced = apierror.New(http.StatusServiceUnavailable, "too many requests wait, and this node needs their "+
	"connections for others: use another node or HTTP/2, or raise max_connections")

func (a *API) awaitChange(ctx context.Context, rq *request.Context, w *watch) error {
	for barrierAt := time.Now().Add(quorumCheck); ; {
		tick, cancel := context.WithTimeout(ctx, engine.UntilTick(callerCheck))
		replaced := a.watches.awaitReplacement(tick, rq.Scope(), w)
		cancel()
		if replaced || ctx.Err() != nil || !a.stillReads(rq, w.version.mountUUID) {
			return nil
		}
		if time.Now().After(barrierAt) {
			if err := rq.Barrier(); err != nil {
				return err
			}
			barrierAt = time.Now().Add(quorumCheck)
		}
	}
}

// stillReads reports whether the path of a wait still leads to its mount, and the caller may read it.
func (a *API) stillReads(rq *request.Context, mountUUID string) bool {
	rt := mountview.FindRoute(rq)
	return rt == a.dataRoute && rq.Mount.Entry.UUID == mountUUID && rq.Gatekeeper().Readmit(rt) == nil
}

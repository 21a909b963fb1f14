package kvapi

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/httpapi/mounts"
	"github.com/tokengrove/grove/httpapi/request"
)

const (
	defaultWait = 30 * time.Second
	maxWait     = 10 * time.Minute
	// answerTime is the time for answering after the end of a wait.
	answerTime = time.Minute

	// A waiting request occupies no request slot, so these bound their number.
	maxNodeWaits  = 4096
	maxTokenWaits = 256

	// A wait looks at the state after each log entry, but pauses for a time that grows with the
	// number of waits. All waits of a busy node thus look 20,000 times a second at most.
	minWaitPause = 2 * time.Millisecond
	pausePerWait = 50 * time.Microsecond
	// Without log entries, a wait looks at each idleCheck, because tokens expire. At each
	// quorumCheck it passes a read barrier, so that the client leaves a node that is cut off.
	idleCheck   = time.Second
	quorumCheck = 10 * time.Second
)

var (
	errNodeWaits  = apierror.New(http.StatusServiceUnavailable, fmt.Sprintf("%d requests wait for secrets on this node: use another node", maxNodeWaits))
	errTokenWaits = apierror.New(http.StatusTooManyRequests, fmt.Sprintf("this token has %d waiting requests on this node: end some, or use another node", maxTokenWaits))
)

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

// waitCounts counts the waiting requests of a node.
type waitCounts struct {
	mu      sync.Mutex
	total   int
	byToken map[token.Hash]int
}

func (w *waitCounts) enter(h token.Hash) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case w.byToken[h] >= maxTokenWaits:
		return errTokenWaits
	case w.total >= maxNodeWaits:
		return errNodeWaits
	case w.byToken == nil:
		w.byToken = map[token.Hash]int{}
	}
	w.total++
	w.byToken[h]++
	return nil
}

func (w *waitCounts) leave(h token.Hash) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.total--
	if w.byToken[h]--; w.byToken[h] == 0 {
		delete(w.byToken, h)
	}
}

// Waits returns the number of requests that wait for a version on this node.
func (a *API) Waits() int {
	a.waits.mu.Lock()
	defer a.waits.mu.Unlock()
	return a.waits.total
}

// Await delays a read with after_version until the secret has another version, the time is up, or
// the caller may no longer read it. It returns at once for all other requests. It sends and charges
// nothing: the request then runs like any other, and so gets its answer or its refusal.
func (a *API) Await(rq *request.Context) error {
	if _, asked := rq.Input.Data["after_version"]; !asked || rq.Op != acl.Read || rq.Input.Token == "" {
		return nil
	}
	fields, _, _, err := field.Decode(readFields, rq.Input.Data, nil)
	if err != nil || checkWait(fields) != nil {
		return nil
	}
	if err := rq.Barrier(); err != nil {
		return err
	}
	defer func() { rq.State.BarrierPassed = false }() // the answer must not rely on so old a barrier
	seen, _, readable := a.watchedSecret(rq)
	timeout := cmp.Or(fields.Seconds("wait"), defaultWait)
	if !readable || seen.Current != uint64(fields.Integer("after_version")) {
		return nil
	}
	caller := rq.Caller.Hash
	if err := a.waits.enter(caller); err != nil {
		return err
	}
	defer a.waits.leave(caller)
	rq.Outcome.Waited = true
	extendDeadlines(rq.Input.Writer, time.Now().Add(timeout+answerTime))
	ctx, cancel := context.WithTimeout(rq.Input.HTTP.Context(), timeout)
	defer cancel()
	defer context.AfterFunc(a.closing, cancel)()
	return a.awaitChange(ctx, rq, &seen)
}

// extendDeadlines overrides the time-outs of the listener. A writer without deadlines has none.
func extendDeadlines(w http.ResponseWriter, until time.Time) {
	c := http.NewResponseController(w)
	_, _ = c.SetReadDeadline(until), c.SetWriteDeadline(until)
}

// watchedSecret returns the secret that a request reads, and a log index that is not ahead of it.
// readable is false if the caller may not read it.
func (a *API) watchedSecret(rq *request.Context) (s kv.Secret, index uint64, readable bool) {
	rq.Node.Store.View(func(m *fsm.Machine) { index = m.Index() })
	if rt := mounts.FindRoute(rq); rt == nil || rt != a.dataRoute || rq.Authorize(rt) != nil {
		return s, index, false
	}
	t, err := tableOf(rq)
	s, _ = t.Secret(pathOf(rq).Name)
	return s, index, err == nil
}

func (a *API) awaitChange(ctx context.Context, rq *request.Context, seen *kv.Secret) error {
	for barrierAt := time.Now().Add(quorumCheck); ctx.Err() == nil; {
		s, index, readable := a.watchedSecret(rq)
		// A secret that was deleted and written again may have the same version, but is younger.
		if !readable || s.Current != seen.Current || s.Current != 0 && s.Created != seen.Created {
			return nil
		}
		time.Sleep(minWaitPause + time.Duration(a.Waits())*pausePerWait)
		idle, cancel := context.WithTimeout(ctx, engine.UntilTick(idleCheck))
		_ = rq.Node.Store.WaitIndex(idle, index+1) // a time-out is the other reason to look again
		cancel()
		if time.Now().After(barrierAt) {
			if err := rq.Barrier(); err != nil {
				return err
			}
			barrierAt = time.Now().Add(quorumCheck)
		}
	}
	return nil
}

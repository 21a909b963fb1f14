package kvapi

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
	"github.com/tokengrove/grove/internal/phase"
)

// patchTimeout limits the time for which a patch waits for its turn and repeats.
const patchTimeout = 20 * time.Second

// bodyBytesPerPlace is the size of a body for which a waiting patch takes one more place.
const bodyBytesPerPlace = 8 << 10

var errPatchOvertaken = apierror.New(http.StatusServiceUnavailable,
	"other writes of this secret overtook the patch for 20s, and nothing was done: try again")

// patchTurns lets one patch of each secret run on a node. If all ran at once, each round would
// apply one and replicate the others in vain.
type patchTurns struct {
	mu    sync.Mutex
	turns map[fsm.SecretPath]*patchTurn // of the secrets that are being patched
}

// patchTurn orders the patches of one secret.
type patchTurn struct {
	running chan struct{} // full while a patch has the turn
	patches int           // running and waiting; guarded by patchTurns.mu
}

func newPatchTurns() *patchTurns { return &patchTurns{turns: map[fsm.SecretPath]*patchTurn{}} }

// join returns the turn of a secret. The caller must call leave.
func (p *patchTurns) join(path fsm.SecretPath) chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.turns[path] == nil {
		p.turns[path] = &patchTurn{running: make(chan struct{}, 1)}
	}
	p.turns[path].patches++
	return p.turns[path].running
}

func (p *patchTurns) leave(path fsm.SecretPath) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.turns[path].patches--; p.turns[path].patches == 0 {
		delete(p.turns, path)
	}
}

// patchAttempt merges a patch into the secret s of t, and proposes the result.
type patchAttempt func(t kv.Table, s *kv.Secret) (*wire.Response, error)

// runPatch calls attempt on the newest state, and again for as long as other writes of the secret make it
// stale. Any other cause of staleness is left to the pipeline, which authorizes the request anew.
func (a *API) runPatch(rq *request.Context, attempt patchAttempt) (*wire.Response, error) {
	if !rq.State.BarrierPassed {
		return nil, apierror.ErrStale // a 404 of a lagging replica, or to a revoked token, must not be final
	}
	ctx, cancel := context.WithTimeout(rq.Ctx, patchTimeout)
	defer cancel()
	path := pathOf(rq)
	turn := a.patches.join(path)
	defer a.patches.leave(path)
	if err := a.awaitTurn(ctx, rq, turn); err != nil {
		return nil, err
	}
	defer func() { <-turn }()
	for previous := (kv.Secret{}); ctx.Err() == nil; {
		t, err := tableOf(rq)
		if err != nil {
			return nil, err
		}
		s, exists := t.Secret(path.Name)
		switch {
		case !exists:
			return nil, apierror.ErrNotFound
		case s == previous:
			return nil, apierror.ErrStale
		}
		rs, err := attempt(t, &s)
		if !errors.Is(err, apierror.ErrStale) {
			_ = rq.Node.WaitIndex(ctx, rq.Outcome.Index) // only spares the next patch a stale attempt
			return rs, err
		}
		if err := rq.Barrier(); err != nil {
			return nil, err
		}
		previous = s
	}
	return nil, errPatchOvertaken
}

// awaitTurn fills turn, unless the caller has its share of the waits or the client leaves. A patch that
// waits gives up its request slot, so that the patches of one secret delay no other request.
func (a *API) awaitTurn(ctx context.Context, rq *request.Context, turn chan<- struct{}) error {
	select {
	case turn <- struct{}{}:
		return nil
	default:
	}
	// A larger body has reserved its memory.
	body := int(min(max(rq.Input.HTTP.ContentLength, 0), limit.SmallBody))
	leave, err := a.enterWait(rq, rq.Pacer().Weight()+body/bodyBytesPerPlace)
	if err != nil {
		return err
	}
	defer leave()
	rq.Runner.LeaveSlot()
	defer phase.Begin(ctx, phase.Queue).End()
	select {
	case turn <- struct{}{}:
		return nil
	case <-rq.Input.HTTP.Context().Done():
		return limit.ErrOverloaded
	case <-ctx.Done():
		return errPatchOvertaken
	}
}

// patchData adds a version that is the current one with a JSON merge patch applied.
func (a *API) patchData(rq *request.Context) (*wire.Response, error) {
	patch, cas, err := decodeWrite(rq)
	if err != nil {
		return nil, err
	}
	p := pathOf(rq)
	return a.runPatch(rq, func(t kv.Table, s *kv.Secret) (*wire.Response, error) {
		v, _ := t.Version(p.Name, s.Current)
		switch {
		case cas != 0 && cas != fsm.ExpectVersion(s.Current) && (s.Current == 0 || !v.Readable(rq.State.Now)):
			return nil, withCASRemedy(rq, apierror.BadRequest("%v", refusal.New(refusal.CASMismatch)))
		case s.Current == 0:
			return nil, apierror.ErrNotFound
		case !v.Readable(rq.State.Now):
			return refuseDeleted(rq, t, &p, s, &v)
		}
		c, err := patchedWrite(rq, &p, &v, patch)
		if err != nil {
			return nil, err
		}
		c.CAS = cas
		r, err := rq.Propose(c)
		return showWritten(rq, &r, withCASRemedy(rq, err))
	})
}

// patchedWrite returns the command that stores the successor of v.
func patchedWrite(
	rq *request.Context, p *fsm.SecretPath, v *kv.Version, patch map[string]any,
) (*fsm.WriteSecret, error) {
	value, err := openForResponse(rq, p, v)
	if err != nil {
		return nil, err
	}
	data, err := decode(rq, value)
	if err != nil {
		return nil, err
	}
	c, err := newWrite(rq, engine.MergePatch(data, patch), v.Number+1, 1)
	if err != nil {
		return nil, err
	}
	c.Exists, c.Patched = true, []byte(v.Binding)
	return c, nil
}

// refuseDeleted answers the patch of a deleted or destroyed version with a 404 that describes it.
func refuseDeleted(
	rq *request.Context, t kv.Table, p *fsm.SecretPath, s *kv.Secret, v *kv.Version,
) (*wire.Response, error) {
	custom, err := openCustomMetadata(rq.Node, t, p, s)
	if err != nil {
		return nil, err
	}
	rs := dataResponse(wire.Encoded(appendVersionInfo(rq.Clock().Calendar(), nil, v, custom)))
	rs.Status = http.StatusNotFound
	return rq.Responder().Prerender(rs)
}

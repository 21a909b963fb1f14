package httpapi

import (
	"cmp"
	"context"
	"net/http"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/internal/incidentapi"
	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/internal/phase"
)

// Handler serves the API. The web interface does some work of its own before and after its calls of
// the API. The other methods of Handler keep that work within the limits of the API.
type Handler struct {
	api    http.Handler
	router *router
}

// ServeHTTP serves a request of the API.
func (h Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) { h.api.ServeHTTP(w, r) }

// CheckToken returns an error unless id passes the gates that precede the policy gate. It consumes
// no use and writes no audit record.
func (h Handler) CheckToken(r *http.Request, id string) error {
	rq := h.router.newPipeline(nil, r, nil).rq
	rq.Input.Token = token.ID(id)
	return rq.Gatekeeper().AdmitPage()
}

// CountBody charges the body of r to the memory for large bodies, until release is called.
func (h Handler) CountBody(r *http.Request) (release func()) {
	return h.router.limits.bodyMemory.Count(r)
}

// PageSlots returns the limiter for the pages of the web interface, with or without a valid token.
// Pages do not share the slots of the API, because a page holds its slot while its API calls wait
// for theirs.
func (h Handler) PageSlots(signedIn bool) *limit.Concurrency {
	if signedIn {
		return h.router.limits.pageSlots
	}
	return h.router.limits.publicPageSlots
}

// AcquirePageShare waits until the holder of the token id may take a slot of PageSlots. A quarter
// of those slots is reserved for callers who may search the tokens of the whole cluster. After a
// success, the caller must call release.
func (h Handler) AcquirePageShare(r *http.Request, id string) (release func(), err error) {
	rq := h.router.newPipeline(nil, r, nil).rq
	rq.Input.Token = token.ID(id)
	if err := rq.Gatekeeper().AdmitPage(); err != nil {
		return nil, err
	}
	rq.Auth.Decision.Sudo = rq.InRoot() && rq.Scope().TokenACL(&rq.Caller, 0).Allowed(acl.Request{
		Op: acl.Read, Path: "sys/grove/tokens",
	}).Sudo
	return rq.Pacer().AcquireSlot(h.router.limits.pageShares)
}

// NeedsRoot reports whether only the root namespace serves a path of the API. If the path has no
// route of its own, it is taken as a folder, and the route of its list or of its objects decides.
func (h Handler) NeedsRoot(path string) bool {
	folder := strings.TrimSuffix(path, "/") + "/"
	rt := cmp.Or(h.router.routeOf(path), h.router.routeOf(folder), h.router.routeOf(folder+"name"))
	return rt != nil && rt.Reach == request.RootOnly
}

// OffersUndo reports whether a destructive request could be undone afterwards.
func (h Handler) OffersUndo() bool { return h.router.node.OffersUndo() }

// ScheduleBackground waits until the node's scheduler admits costly work that belongs to no request. Unless it
// fails, the caller must call release.
func (h Handler) ScheduleBackground(ctx context.Context, work engine.Work) (release func(), err error) {
	turn := h.router.limits.scheduler.Take(limit.Job{Work: work, Traffic: limit.BackgroundTraffic})
	return awaitBackgroundTurn(ctx, turn)
}

// BeginBackgroundWork waits for a turn for work that belongs to no request. The turn counts for the
// team that contains the namespace in. It lasts until the first wait under the returned context, or
// until end is called. BeginBackgroundWork fails only if ctx ends.
func (h Handler) BeginBackgroundWork(ctx context.Context, in namespace.ID) (_ context.Context, end func(), err error) {
	scheduler, team := h.router.limits.scheduler, limit.TeamOf(h.router.namespaces(), in)
	if !scheduler.NeedsTurns(team) {
		return ctx, func() {}, nil
	}
	turn := scheduler.Take(limit.Job{Work: engine.BriefWork, Team: team, Traffic: limit.BackgroundTraffic})
	if end, err = awaitBackgroundTurn(ctx, turn); err != nil {
		return nil, nil, err
	}
	timeline := phase.NewTimeline(ctx)
	timeline.EndAtNextWait(turn)
	return timeline.ClientContext(), end, nil
}

func awaitBackgroundTurn(ctx context.Context, turn *limit.Turn) (end func(), err error) {
	if turn.WasQueued() && !turn.Wait(ctx) {
		turn.End()
		return nil, limit.ErrOverloaded
	}
	return turn.End, nil
}

// SampleActivity adds a sample to the history that sys/grove/stats returns. The owner of the handler
// calls it once in each history.Interval.
func (h Handler) SampleActivity() { h.router.clusterAPI.SampleActivity(h.router.state) }

// FinishEndings removes the credentials of ended incidents until ctx ends. The leader must run it,
// so that the removal continues after a failover or a restore.
func (h Handler) FinishEndings(ctx context.Context) { incidentapi.FinishEndings(ctx, h.router.state) }

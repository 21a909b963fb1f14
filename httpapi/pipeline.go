package httpapi

import (
	"cmp"
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/mountview"
	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/httpapi/mounts"
	"github.com/tokengrove/grove/httpapi/oauthapi"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/sysapi"
	"github.com/tokengrove/grove/httpapi/wire"
	"github.com/tokengrove/grove/internal/phase"
)

// maxAttempts limits how often a request is evaluated while the state that it depends on changes.
const maxAttempts = 20

var errTooManyAttempts = apierror.New(http.StatusServiceUnavailable,
	"policies, roles or mounts change faster than this request can be authorized")

// pipeline takes one request from decoding to its response. It holds the state that handlers do not
// see.
type pipeline struct {
	router *router
	rq     *request.Context
	route  *request.Route // nil if the path is not in the route table; a mount may serve it
	audit  auditTrail
	begin  time.Time
	span   phase.RequestSpan // nil unless the request is traced

	slot         *limit.Concurrency // nil while the request holds none
	listSlot     func()             // releases the slot for a large list; nil without one
	minIndex     uint64             // the log index that the client has asked for; 0 once awaitIndex has run
	admitted     bool               // the last attempt has passed all gates
	dryRunInBody bool               // the raw body asks for a dry run, whatever Input.Data holds
	bodyTooLong  bool               // scanUnreadBody could not read the whole body
	retries      bool               // a refusal before the read barrier leads to another attempt
	loginRole    string             // of a login, if a rate limit quota needs it
	loginRateKey string             // the key under which countLogin has counted the login, or ""
	// clientInput is the request with its OAuth2 credentials, before a login on the local replica
	// has removed them. It is nil unless repeatClientLogin may have to repeat that login.
	clientInput *request.Input
	// proposedBefore is router.proposedIndex at the start of the request.
	proposedBefore uint64
	running        runningRequest // its entry in router.running
}

// recycledPipelines holds zeroed pipelines. A pipeline is the largest allocation of a request, and
// unlike new memory, a reused one may still be in the processor's cache.
var recycledPipelines = sync.Pool{New: func() any { return &pipeline{rq: new(request.Context)} }}

// newPipeline starts a request.
func (ro *router) newPipeline(w http.ResponseWriter, r *http.Request, rt *request.Route) *pipeline {
	p := recycledPipelines.Get().(*pipeline)
	initContext(p.rq, ro.node, w, r)
	p.rq.Runner = p
	p.router, p.route = ro, rt
	p.audit.rq, p.audit.route = p.rq, rt
	p.audit.hasFixedRoute = rt != nil
	p.audit.store, p.audit.unaudited = ro.store, &ro.unaudited
	p.proposedBefore = ro.proposedIndex()
	return p
}

// Began implements request.Runner. The pipeline that checks the token of a web page is not timed,
// so its time begins with the first call of Began.
func (p *pipeline) Began() time.Time {
	if p.begin.IsZero() {
		p.begin = time.Now()
	}
	return p.begin
}

// recycle offers a finished pipeline to another request. Only authorization checks and token
// operations call it, because they start no work that could keep using their request.Context.
func (p *pipeline) recycle() {
	*p.rq = request.Context{}
	*p = pipeline{rq: p.rq}
	recycledPipelines.Put(p)
}

// serve decodes a request, and leads it through the entrance of its route.
func (p *pipeline) serve() (*wire.Response, error) {
	defer p.LeaveSlot()
	if err := p.admitAtNode(asksForStaleRead(p.rq) || p.rq.AcceptsLocalAnswer()); err != nil {
		return nil, err
	}
	if err := p.decode(); err != nil {
		if p.rq.Auth.RefusedBy != request.NoGate { // a gate has refused the request before its large body was read
			if p.isDeadSelfRevocation(err) {
				err = errUnreadSelfRevocation
			}
			return p.audit.recordResponse(nil, err)
		}
		return nil, err
	}
	if err := p.admitDecoded(); err != nil {
		return nil, err
	}
	return p.enter()
}

// enter leads a decoded request through the entrance of its route.
func (p *pipeline) enter() (*wire.Response, error) {
	switch rt := p.route; {
	case oauthapi.ServesApplications(rt):
		return p.serveOpen(applicationEntrance)
	case rt != nil && rt.Entrance.IsOpen():
		return p.serveOpen(openEntrances[rt.Entrance])
	case rt.Enters(request.ByOAuthClient):
		return p.serveOAuthClient()
	case rt == nil:
		// A lagging replica may not have the mount yet, so serveCaller looks again after a read barrier.
		switch mounted := mountview.FindRoute(p.rq); {
		case mounted.Enters(request.Login):
			return p.serveLogin()
		case mounted.Enters(request.Public):
			return p.servePublicPath()
		}
	}
	return p.serveCaller()
}

// serveCaller serves a request that needs a token.
func (p *pipeline) serveCaller() (*wire.Response, error) {
	rq := p.rq
	if err := p.acquireSlot(p.router.limits.requestSlots); err != nil {
		return nil, err
	}
	switch {
	case rq.Input.Token == "":
		return p.audit.recordResponse(p.serveWithoutToken())
	case p.hasMistypedKey() && !p.revokesItselfInArchive(): // a dead custom token can look like a mistyped key
		return p.audit.recordResponse(nil, p.refuseMistypedKey())
	}
	if err := p.prepare(); err != nil {
		return p.audit.recordResponse(nil, err)
	}

	// The first attempt of a write is optimistic and uses the local replica as it is. A stale
	// command, or a refusal that may be caused by lag, is retried after a read barrier.
	p.retries = true
	for range maxAttempts {
		rs, err := p.admitAndHandle()
		switch {
		case err == errReadmit:
			if err := p.readmitAtNode(); err != nil {
				return p.audit.recordResponse(nil, err)
			}
			continue
		case rq.Outcome.RateLimited:
			return p.audit.recordResponse(nil, err)
		case !errors.Is(err, apierror.ErrStale) && !rq.NeedsBarrier(err):
			if err := p.audit.recordRequest(err); err != nil {
				return nil, err
			}
			err = p.concludeAttempt(err)
			if !errors.Is(err, apierror.ErrStale) {
				return p.audit.recordResponse(rs, err)
			}
		}
		if err := p.barrier(); err != nil {
			rq.Auth.RefusedBy = request.NoGate
			return p.audit.recordResponse(nil, err)
		}
		rq.Warnings = nil
	}
	return p.audit.recordResponse(nil, errTooManyAttempts)
}

// concludeAttempt proposes the commands that a final result still needs: the record of a revocation that
// has found nothing to end, and the charge. It returns the error for the client, or apierror.ErrStale.
func (p *pipeline) concludeAttempt(err error) error {
	if p.isDeadSelfRevocation(err) {
		return p.recordSelfRevocation(err)
	}
	err = p.recordMiss(err)
	if errors.Is(err, apierror.ErrStale) {
		return err
	}
	return chargeIfUncharged(p.rq, err)
}

// recordMiss records an admitted request that was refused because its target is missing, and
// returns the error for the client; see request.UndoRecorder.RecordMiss.
func (p *pipeline) recordMiss(err error) error {
	if err == nil || !p.admitted {
		return err
	}
	return p.rq.Undo().RecordMiss(err)
}

// prepare parses the Idempotency-Key and passes the read barrier that a linearizable read needs.
func (p *pipeline) prepare() error {
	rq, rt := p.rq, p.route
	if rt == nil {
		rt = mountview.FindRoute(rq)
	}
	if err := parseIdempotencyKey(rq, rt); err != nil {
		return err
	}
	if rq.State.Local || rq.Input.EphemeralLogin {
		return nil // an ephemeral login has passed the barrier
	}
	return p.router.passBarrier(rq, rt)
}

// forgetAttempt drops the verdicts of the last attempt, before the next one.
func (p *pipeline) forgetAttempt() {
	p.rq.Auth.RefusedBy = request.NoGate
	p.rq.Undo().NoteMiss(nil)
	p.admitted = false
	p.audit.changesNothing = false
}

// admitAndHandle makes one attempt at a request with a token: gates, waits, audit, charge, handler.
func (p *pipeline) admitAndHandle() (*wire.Response, error) {
	rq, rt := p.rq, p.route
	p.forgetAttempt()
	if rt == nil {
		// The replica may not have had the mount when the request arrived.
		rt = mountview.FindRoute(rq)
		switch {
		case rt.Enters(request.Login):
			return p.login()
		case rt.Enters(request.Public):
			return p.handlePublicPath()
		}
	}
	p.audit.route = rt
	if rq.Idempotency != nil {
		if rs, done, err := replayResponse(rq, rt); done {
			return rs, err
		}
	}
	done, err := p.admitCaller(rt)
	if again := p.awaitExistence(rt, err); again != nil || done {
		return nil, cmp.Or(again, err)
	}
	if mustLeaveLocal(rq, rt) {
		return nil, apierror.ErrStale
	}
	if rq.Idempotency != nil && !rq.Idempotency.HasKeysFor(rq.State.Cluster.Salt) {
		return nil, apierror.ErrStale // the replica was still empty when replayResponse looked for the key
	}
	if err := p.awaitIndex(); err != nil {
		return nil, err
	}
	if err := p.awaitListSlot(); err != nil {
		return nil, err
	}
	if waited, err := rq.Pacer().AwaitCostlyTurn(rt); waited || err != nil {
		return nil, cmp.Or(err, errReadmit)
	}
	p.audit.changesNothing = isFreeSelfLookup(rq, rt)
	if err := p.audit.recordRequest(nil); err != nil {
		return nil, err
	}
	if err := p.checkAbandoned(rt); err != nil {
		return nil, err
	}
	p.admitted = true
	if rt == nil {
		return nil, mountview.NoRouteError(rq)
	}
	op, err := p.resolve(rt)
	if err := cmp.Or(err, checkScan(rq, &op)); err != nil {
		return nil, err
	}
	if err := checkQueryRestrictions(rq, rt, &op); err != nil {
		return nil, err
	}
	adviseOfUnreadInput(rq, rt, op.Fields)
	if err := p.awaitOperation(&op); err != nil {
		return nil, err
	}
	p.leaveSlotFor(rt)
	rq.Pacer().ResumeTurn()
	rs, err := chargeAndRun(rq, op)
	refusesWithData := err == nil && rs != nil && rs.Status >= http.StatusBadRequest // as for a deleted secret
	if refusesWithData && rq.State.Staleness >= 0 {
		return nil, apierror.ErrStale // no refusal may rest on a stale read
	}
	return rq.Wrapper().WrapIfRequested(rs, err)
}

// serveWithoutToken refuses the request, unless its path turns out to need none after a read barrier.
func (p *pipeline) serveWithoutToken() (*wire.Response, error) {
	rq := p.rq
	if p.route == nil {
		if err := rq.Barrier(); err != nil {
			return nil, err
		}
		switch rt := mountview.FindRoute(rq); {
		case rt.Enters(request.Login):
			return p.login()
		case rt.Enters(request.Public):
			return p.handlePublicPath()
		}
	}
	rq.Scope().View(rq.ReadClock)
	if err := rq.Gatekeeper().RefuseWithoutToken(p, nil); err != nil {
		return nil, err
	}
	return nil, sysapi.MissingTokenError(rq, p.route)
}

// serveLogin serves a request to a login path, in a slot that no request with a token needs.
func (p *pipeline) serveLogin() (*wire.Response, error) {
	slots := p.router.limits.loginSlots
	if mounts.MayRecognize(p.rq) {
		slots = p.router.limits.quickLoginSlots
	}
	if err := p.acquireSlot(slots); err != nil {
		return nil, err
	}
	return p.audit.recordResponse(p.login())
}

func (p *pipeline) login() (*wire.Response, error) {
	p.retries = true
	rs, err := mounts.Login(p.rq, p.attemptLogin)
	if err == nil {
		p.refundLogin(rs)
	}
	return rs, err
}

// attemptLogin makes one attempt at a login.
func (p *pipeline) attemptLogin() (*wire.Response, error) {
	rq := p.rq
	rt := mountview.FindRoute(rq)
	if !rt.Enters(request.Login) {
		return nil, apierror.ErrMissingToken
	}
	if err := p.countLogin(); err != nil {
		return nil, err
	}
	if err := rq.Pacer().AwaitStrangerTurn(); err != nil {
		return nil, err
	}
	p.audit.route = rt
	op, err := p.resolve(rt)
	if err := cmp.Or(p.admitLogin(err == nil), err); err != nil {
		return nil, err
	}
	rq.State.AuditTable = rq.Node.AuditTable()
	if err := p.audit.recordRequest(nil); err != nil {
		return nil, err
	}
	if err := p.checkAbandoned(rt); err != nil {
		return nil, err
	}
	if err := mounts.StoreLockoutDefaults(rq); err != nil {
		return nil, err
	}
	p.leaveSlotFor(rt)
	rq.Pacer().ResumeTurn()
	return rq.Wrapper().WrapIfRequested(op.Run(rq))
}

// admitLogin passes the gates for a request without a token. decoded reports that the fields of the
// login were decoded. An ephemeral login skips the gates, because it is a part of another request,
// which is counted instead.
func (p *pipeline) admitLogin(decoded bool) error {
	rq := p.rq
	if rq.Input.EphemeralLogin {
		return nil
	}
	rates := rq.State.Rates
	awaitsCount := rates.Exist() && !rq.Outcome.RateCounted
	if decoded && awaitsCount && rates.HasRoles(rq.Key(rq.Mount.Entry.Path)) {
		p.loginRole = mounts.LoginRole(rq)
	}
	err := rq.Gatekeeper().AdmitRequest(rq.Gatekeeper().StrangerAdmission(p))
	if rq.Auth.RefusedBy == request.NamespaceGate && !rq.State.BarrierPassed {
		return apierror.ErrStale // a lagging replica may not know that the namespace was unlocked
	}
	return err
}

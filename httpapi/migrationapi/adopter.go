package migrationapi

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/adoption"
	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/request"
)

// Bounds of the requests of one node to the old server.
const (
	// maxAsking stays below a client's burst of guesses, because each unfinished question counts as one.
	maxAsking  = 32
	maxTokenID = 512 // bytes
	// Revocations go on without the old server after this time.
	revocationWait = time.Second
)

// maxBarredCallers is the number of barred tokens from which unverified callers bar no more. Package
// fsm remembers four times as many, so strangers cannot use up the room of the operators.
const maxBarredCallers = 1 << 15

// maxOwedForCallers is the number of owed revocations from which unverified callers add no more, for the
// same reason.
const maxOwedForCallers = 1 << 10

// refusalMemory is how long a node refuses a token without asking the old server again.
const refusalMemory = 10 * time.Second

// The results of an attempt to adopt a token.
const (
	resultAdopted = "adopted"
	resultUnknown = "unknown"
	resultRefused = "refused"
	resultLimited = "limited"
	resultFailed  = "failed"
)

var (
	errTooManyGuesses = apierror.New(http.StatusTooManyRequests,
		"too many unknown tokens: the old server is not asked about this one now; try again later")
	errOldServer = apierror.New(http.StatusServiceUnavailable,
		"the credential is unknown here, and the old server cannot be asked about it: try again later")
)

// API adopts tokens for the requests of one node, and serves the routes of a migration.
type API struct {
	// cluster is not that of a request, because the requests of scoped routes adopt tokens too.
	cluster request.Cluster
	guesses *guessLimit
	bars    *guessLimit              // of unverified callers
	refused *expiringSet[token.Hash] // tokens, and the credentials of logins
	sweeper sweeper

	mu          sync.Mutex
	config      fsm.AdoptionConfig // of old
	old         *adoption.OldServer
	attempts    map[string]uint64 // by result
	lastProblem string            // why the last token was refused or failed
}

// New returns an API without a connection to an old server.
func New(cluster request.Cluster) *API {
	return &API{
		cluster: cluster,
		guesses: newGuessLimit(), bars: newGuessLimit(),
		refused: newExpiringSet[token.Hash](refusalMemory),
		attempts: map[string]uint64{
			resultAdopted: 0, resultUnknown: 0, resultRefused: 0, resultLimited: 0, resultFailed: 0,
		},
	}
}

// Adopt implements request.Adopter.
func (a *API) Adopt(rq *request.Context, id token.ID) (bool, error) {
	state, now := readState(rq.Scope())
	if !state.Active(now) || !mayBeServiceToken(id) || fromAdoption(rq) {
		return false, nil
	}
	hash := rq.KeyResolver().TokenHash(id)
	if a.refused.has(hash, rq.Node.Now()) || state.Bars(hash) ||
		state.Bars(rq.KeyResolver().TokenHash(adoption.InnerID(id))) {
		return false, nil
	}
	var c *fsm.AdoptToken
	var refusal, held error
	ctx, cancel := rq.Outbound().Context()
	defer cancel()
	known, err := a.askToAdopt(ctx, rq, func(old *adoption.OldServer) (_ bool, err error) {
		var t *adoption.Token
		if t, held, err = a.lookupForAdoption(ctx, rq, old, id); err != nil {
			return false, err
		}
		if c, refusal = t.Command(hash); refusal == nil {
			refusal, err = limitPolicies(ctx, rq, old, t, c)
		}
		return true, err
	})
	switch {
	case known && refusal != nil:
		a.count(resultRefused, refusal)
	case known && held != nil:
		err = a.refuseHeld(rq, c, held)
	case known:
		var adopted bool
		if adopted, err = a.store(rq, c); adopted {
			return true, nil
		}
	}
	if err == nil {
		a.refused.add(hash, rq.Node.Now())
	}
	return false, err
}

// fromAdoption reports whether a request comes from the adoption of a cluster, perhaps of this one.
func fromAdoption(rq *request.Context) bool { return rq.Input.HTTP.Header.Get(adoption.Header) != "" }

// mayBeServiceToken spares the old server the texts that cannot be adopted, such as JWTs.
func mayBeServiceToken(id token.ID) bool {
	text := string(id)
	return len(text) <= maxTokenID && !request.IsBatchToken(id) && !strings.HasPrefix(text, "b.") &&
		!strings.HasPrefix(text, "eyJ") &&
		!strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' })
}

// ask lets question ask the old server about a credential, within the bounds of this node. question
// reports whether the credential is known there; any other counts as a guess.
func (a *API) ask(
	ctx context.Context, rq *request.Context, question func(*adoption.OldServer) (bool, error),
) (known bool, err error) {
	var attempt *attempt
	// The gate comes first, so that waiting requests hold none of their client's attempts.
	err = a.call(ctx, rq, func(old *adoption.OldServer) (err error) {
		var ok bool
		if attempt, ok = a.guesses.begin(rq.Input.HTTP.RemoteAddr, rq.Auth.ReportedClient, rq.Node.Now()); !ok {
			return errTooManyGuesses
		}
		known, err = question(old)
		return err
	})
	if errors.Is(err, errTooManyGuesses) || (attempt == nil && remote.NotAsked(err)) {
		a.count(resultLimited, nil)
		return false, err
	}
	if attempt == nil {
		a.count(resultFailed, err)
		return false, errOldServer
	}
	if err == nil && known {
		attempt.refund()
		return true, nil
	}
	attempt.fail(rq.Node.Now())
	if errors.Is(err, errNamespaceSource) {
		a.count(resultRefused, err)
		return false, nil
	}
	if err == nil || errors.Is(err, adoption.ErrUnknownToken) {
		a.count(resultUnknown, nil)
		return false, nil
	}
	a.count(resultFailed, err)
	return false, errOldServer
}

// call passes the gate of the old server.
func (a *API) call(ctx context.Context, rq *request.Context, f func(*adoption.OldServer) error) error {
	old, err := a.oldServer()
	if err != nil {
		return err
	}
	to := remote.Target{Key: "old server", Name: "the old server", Places: maxAsking}
	return rq.Node.Engines.Outside.Call(ctx, to, func() error { return f(old) })
}

// store proposes the adoption, and waits until the local replica has applied it.
func (a *API) store(rq *request.Context, c *fsm.AdoptToken) (bool, error) {
	if holdFeature.Missing(rq.Node) {
		c.Lead, c.IssueTime, c.HasParent = 0, 0, false
	}
	r, err := a.cluster.Propose(rq.Ctx, c)
	if err == nil && (r.Code == fsm.Forbidden || r.Code == fsm.Invalid) {
		a.count(resultRefused, r.Err())
		return false, nil
	}
	if err == nil && r.Code == fsm.TooMany {
		a.count(resultFailed, r.Err())
		return false, r.Err() // the token is valid, and can be adopted when the quota has room
	}
	if err == nil {
		err = errors.Join(r.Err(), rq.Node.WaitIndex(rq.Ctx, r.Index))
	}
	if err != nil {
		a.count(resultFailed, err)
		// The client's request itself has had no effect, whatever became of the adoption.
		return false, apierror.New(http.StatusServiceUnavailable,
			"the token of the old server could not be stored: try again later")
	}
	if r.Token != nil {
		a.count(resultAdopted, nil)
		recordAdoption(rq, r.Token)
	}
	return true, nil
}

// recordAdoption writes the audit record. A failure needs no handling here: the broker reports it,
// and the request fails with its own record.
func recordAdoption(rq *request.Context, rec *token.Record) {
	if n := rq.Node; n.Audit != nil {
		n.SyncAudit(n.AuditTable())
		_ = n.Audit.Write(audit.AdoptionRecord(rq.Clock().Calendar(), rq.ID(), rec))
	}
}

// Renew implements request.Adopter. If the old server does not renew the token, the renewal here
// stays within the deadline that it has granted before.
func (a *API) Renew(rq *request.Context, accessor token.Accessor, increment time.Duration) error {
	state, now := readState(rq.Scope())
	if !state.Active(now) || !state.Has(accessor) || fromAdoption(rq) {
		return nil
	}
	deadline, err := a.renewAtOldServer(rq, accessor, increment)
	if remote.NotAsked(err) {
		return err
	}
	if err != nil && !errors.Is(err, adoption.ErrUnknownToken) { // an unknown token has no deadline, which revokes it
		a.count(resultFailed, err)
		rq.Warn("the old server did not renew this adopted token, so it ends no later than before")
		return nil
	}
	_, err = a.cluster.Propose(rq.Ctx,
		&fsm.UpdateAdopted{Changes: []fsm.AdoptionChange{{Accessor: accessor, Deadline: deadline}}})
	return err
}

func (a *API) renewAtOldServer(
	rq *request.Context, accessor token.Accessor, increment time.Duration,
) (deadline token.Instant, err error) {
	ctx, cancel := rq.Outbound().RenewalContext()
	defer cancel()
	err = a.call(ctx, rq, func(old *adoption.OldServer) error {
		renewing, cancel := remote.Aside.Start(ctx)
		defer cancel()
		t, err := old.Renew(renewing, accessor, increment)
		if err == nil {
			deadline = t.Deadline
		}
		return err
	})
	return deadline, err
}

// Bar implements request.Adopter. The old server accepts several spellings of one ID, so Bar covers
// their common part. If the old server tells the accessor in time, Bar also ends a token that was
// adopted under another spelling.
func (a *API) Bar(rq *request.Context, id token.ID) error {
	if id == "" || !mayBeServiceToken(id) || fromAdoption(rq) {
		return nil
	}
	state, now := readState(rq.Scope())
	if !keepsChildren(rq) {
		var suspects token.Instant
		if state.Active(now) {
			suspects = fsm.AllChildren
		}
		if err := a.oweToken(rq, id, suspects); err != nil {
			return err
		}
	}
	if err := a.barInnerID(rq, id); err != nil { // the revocation itself bars id
		return err
	}
	if !state.Active(now) {
		return nil
	}
	ctx, cancel := context.WithTimeout(rq.Ctx, revocationWait)
	defer cancel()
	var t *adoption.Token
	known, _ := a.ask(ctx, rq, func(old *adoption.OldServer) (_ bool, err error) { // the token is barred in any case
		t, err = old.Lookup(ctx, id)
		return err == nil && t.Accessor != "", err
	})
	if !known {
		return nil
	}
	if _, alive := rq.Tokens().Find(fsm.Target{Accessor: t.Accessor}); alive && !state.Has(t.Accessor) {
		return nil // it is a token of this cluster
	}
	if keepsChildren(rq) { // a revocation by accessor would be owed to the old server
		ended := []fsm.AdoptionChange{{Accessor: t.Accessor}}
		return adoption.Propose(rq.Ctx, a.cluster, &fsm.UpdateAdopted{Changes: ended})
	}
	return a.revoke(rq, fsm.Target{Accessor: t.Accessor})
}

// BarCaller implements request.Adopter. Any stranger gets here while the old server is down, so the bar
// and the owed revocation each count as a guess.
func (a *API) BarCaller(rq *request.Context, cause error) error {
	state, _ := readState(rq.Scope())
	if state.Barred >= maxBarredCallers || !a.allowsWrite(rq) {
		return cause
	}
	if err := a.barInnerID(rq, rq.Input.Token); err != nil {
		return err
	}
	// This also ends the token if another request has adopted it by now.
	if err := a.revoke(rq, fsm.Target{Token: rq.KeyResolver().TokenHash(rq.Input.Token)}); err != nil {
		return err
	}
	if state.OwedCount() >= maxOwedForCallers || !a.allowsWrite(rq) {
		return cause // its children are not held, so the revocation is not complete
	}
	adviseUnsent(rq)
	return a.oweToken(rq, rq.Input.Token, 0) // a stranger suspends nobody
}

// allowsWrite charges an unverified caller for one write.
func (a *API) allowsWrite(rq *request.Context) bool {
	attempt, ok := a.bars.begin(rq.Input.HTTP.RemoteAddr, rq.Auth.ReportedClient, rq.Node.Now())
	if ok {
		attempt.fail(rq.Node.Now())
	}
	return ok
}

// barInnerID bars the other spellings of an ID.
func (a *API) barInnerID(rq *request.Context, id token.ID) error {
	if inner := adoption.InnerID(id); inner != id {
		return a.revoke(rq, fsm.Target{Token: rq.KeyResolver().TokenHash(inner)})
	}
	return nil
}

func (a *API) revoke(rq *request.Context, t fsm.Target) error {
	return adoption.Propose(rq.Ctx, a.cluster, &fsm.RevokeToken{Target: t})
}

// oldServer returns the client for the present configuration, and keeps it for later requests.
func (a *API) oldServer() (*adoption.OldServer, error) {
	n := a.cluster
	state, _ := readState(n.Root())
	var awaited error
	n.Root().View(func(v fsm.ScopeView) { awaited = engine.AwaitedTakeover(v) })
	if awaited != nil {
		return nil, awaited
	}
	config := state.Config
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.config == config {
		return a.old, nil
	}
	if n.Keys == nil {
		return nil, request.ErrNoKeys
	}
	old, err := adoption.Open(config, n.Keys, adoption.Clock{Now: n.Now, Store: n})
	if err == nil {
		a.config, a.old = config, old
	}
	return old, err
}

func (a *API) count(result string, problem error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.attempts[result]++
	if problem != nil {
		a.lastProblem = problem.Error()
	}
}

// report shows a problem that has stopped no attempt in the status.
func (a *API) report(problem error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.lastProblem = problem.Error()
}

func readState(s request.ScopeReader) (state fsm.Adoptions, now token.Instant) {
	s.View(func(v fsm.ScopeView) { state, now = v.Adoptions(), v.Now(s.LocalInstant()) })
	return state, now
}

// CollectMetrics yields the metrics of an adoption while it is active, and while it fails to check the
// tokens with a parent after its end.
func (a *API) CollectMetrics(yield func(metric.Metric)) {
	state, now := readState(a.cluster.Root())
	if !state.Active(now) && !childrenUnchecked(state, now) {
		return
	}
	if state.Checked != 0 {
		yield(metric.Metric{ID: metric.AdoptionCheckAge, Value: now.Sub(state.Checked).Seconds()})
	}
	for result, count := range a.nodeStatus().Attempts {
		yield(metric.Metric{ID: metric.AdoptionAttempts, LabelValue: result, Value: float64(count)})
	}
}

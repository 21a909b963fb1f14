package migrationapi

import (
	"errors"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/tokengrove/grove/engine/adoption"
	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/request"
)

// Bounds of the requests of one node to the old server.
const (
	maxAsking  = 16
	maxWaiting = 128
	maxWait    = 5 * time.Second
	maxTokenID = 512 // bytes
)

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
	errTooManyGuesses = apierror.New(http.StatusTooManyRequests, "too many unknown tokens: the old server is not asked about this one now; try again later")
	errOldServer      = apierror.New(http.StatusServiceUnavailable, "the token is unknown here, and the old server cannot be asked about it: try again later")
)

// API adopts tokens for the requests of one node, and serves the routes of a migration.
type API struct {
	slots   *limit.Concurrency
	guesses *guessLimit
	refused *expiringSet[token.Hash]

	mu          sync.Mutex
	config      fsm.AdoptionConfig // of old
	old         *adoption.OldServer
	attempts    map[string]uint64 // by result
	lastProblem string            // why the last token was refused or failed
}

// New returns an API without a connection to an old server.
func New() *API {
	return &API{
		slots: limit.NewConcurrency(maxAsking, maxWaiting, maxWait), guesses: newGuessLimit(), refused: newExpiringSet[token.Hash](refusalMemory),
		attempts: map[string]uint64{resultAdopted: 0, resultUnknown: 0, resultRefused: 0, resultLimited: 0, resultFailed: 0},
	}
}

// Adopt implements request.Adopter.
func (a *API) Adopt(rq *request.Context, id token.ID) (bool, error) {
	state, now := readState(rq.Node)
	if !state.Active(now) || !mayBeServiceToken(id) || rq.Input.HTTP.Header.Get(adoption.Header) != "" {
		return false, nil
	}
	hash := rq.Hash(id)
	if a.refused.has(hash, rq.Node.Now()) {
		return false, nil
	}
	t, err := a.ask(rq, state.Config, id)
	if t != nil {
		var adopted bool
		if adopted, err = a.store(rq, t, hash); adopted {
			return true, nil
		}
	}
	if err == nil {
		a.refused.add(hash, rq.Node.Now())
	}
	return false, err
}

// mayBeServiceToken spares the old server the texts that cannot be adopted, such as JWTs.
func mayBeServiceToken(id token.ID) bool {
	text := string(id)
	return len(text) <= maxTokenID && !request.IsBatchToken(id) && !strings.HasPrefix(text, "b.") && !strings.HasPrefix(text, "eyJ") &&
		!strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' })
}

// ask looks a token up at the old server. It returns nil if the token is unknown there.
func (a *API) ask(rq *request.Context, config fsm.AdoptionConfig, id token.ID) (*adoption.Token, error) {
	// The slot comes first, so that waiting requests hold none of their client's attempts.
	if err := a.slots.Acquire(rq.Ctx, rq.Input.HTTP.RemoteAddr); err != nil {
		a.count(resultLimited, nil)
		return nil, err
	}
	defer a.slots.Release()
	attempt, ok := a.guesses.begin(rq.Input.HTTP.RemoteAddr, rq.Auth.ReportedClient, rq.Node.Now())
	if !ok {
		a.count(resultLimited, nil)
		return nil, errTooManyGuesses
	}
	var t *adoption.Token
	old, err := a.oldServer(rq.Node, config)
	if err == nil {
		t, err = old.LookupForAdoption(rq.Ctx, id)
	}
	if err == nil {
		attempt.refund()
		return t, nil
	}
	attempt.fail(rq.Node.Now())
	if errors.Is(err, adoption.ErrUnknownToken) {
		a.count(resultUnknown, nil)
		return nil, nil
	}
	a.count(resultFailed, err)
	return nil, errOldServer
}

// store proposes the adoption, and waits until the local replica has applied it.
func (a *API) store(rq *request.Context, t *adoption.Token, hash token.Hash) (bool, error) {
	c, err := t.Command(hash)
	if err != nil {
		a.count(resultRefused, err)
		return false, nil
	}
	r, err := rq.Node.Store.Propose(rq.Ctx, c)
	if err == nil && (r.Code == fsm.Forbidden || r.Code == fsm.Invalid) {
		a.count(resultRefused, r.Err())
		return false, nil
	}
	if err == nil && r.Code == fsm.TooMany {
		a.count(resultFailed, r.Err())
		return false, r.Err() // the token is valid, and can be adopted when the quota has room
	}
	if err == nil {
		err = errors.Join(r.Err(), rq.Node.Store.WaitIndex(rq.Ctx, r.Index))
	}
	if err != nil {
		a.count(resultFailed, err)
		// The client's request itself has had no effect, whatever became of the adoption.
		return false, apierror.New(http.StatusServiceUnavailable, "the token of the old server could not be stored: try again later")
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
		_ = n.Audit.Write(audit.AdoptionRecord(rq.ID(), rec))
	}
}

// Renew implements request.Adopter. If the old server does not renew the token, the renewal here
// stays within the deadline that it has granted before.
func (a *API) Renew(rq *request.Context, accessor token.Accessor, increment time.Duration) error {
	state, now := readState(rq.Node)
	if !state.Active(now) || !state.Has(accessor) || rq.Input.HTTP.Header.Get(adoption.Header) != "" {
		return nil
	}
	if err := a.slots.Acquire(rq.Ctx, rq.Input.HTTP.RemoteAddr); err != nil {
		return err
	}
	defer a.slots.Release()
	t := new(adoption.Token) // without a deadline, which revokes the token
	old, err := a.oldServer(rq.Node, state.Config)
	if err == nil {
		var renewed *adoption.Token
		if renewed, err = old.Renew(rq.Ctx, accessor, increment); err == nil {
			t = renewed
		}
	}
	if err != nil && !errors.Is(err, adoption.ErrUnknownToken) {
		a.count(resultFailed, err)
		rq.Warn("the old server did not renew this adopted token, so it ends no later than before")
		return nil
	}
	_, err = rq.Node.Store.Propose(rq.Ctx, &fsm.UpdateAdopted{Changes: []fsm.AdoptionChange{{Accessor: accessor, Deadline: t.Deadline}}})
	return err
}

// oldServer returns the client for a configuration, and keeps it for later requests.
func (a *API) oldServer(n *request.Node, config fsm.AdoptionConfig) (*adoption.OldServer, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.config == config {
		return a.old, nil
	}
	if n.Keys == nil {
		return nil, request.ErrNoKeys
	}
	old, err := adoption.Open(config, n.Keys, n.Now)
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

func readState(n *request.Node) (state fsm.Adoptions, now token.Instant) {
	n.Store.View(func(m *fsm.Machine) { state, now = m.Adoptions(), m.Now(n.LocalInstant()) })
	return state, now
}

// CollectMetrics yields the metrics of an adoption while it is active.
func (a *API) CollectMetrics(n *request.Node, yield func(metric.Metric)) {
	state, now := readState(n)
	if !state.Active(now) {
		return
	}
	if state.Checked != 0 {
		yield(metric.Metric{ID: metric.AdoptionCheckAge, Value: now.Sub(state.Checked).Seconds()})
	}
	for result, count := range a.nodeStatus().Attempts {
		yield(metric.Metric{ID: metric.AdoptionAttempts, LabelValue: result, Value: float64(count)})
	}
}

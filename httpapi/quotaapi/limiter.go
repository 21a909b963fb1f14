package quotaapi

import (
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/quota"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/policycheck"
	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/request"
)

// Peers exchanges the counts of rate limits with the other nodes.
type Peers interface {
	// ShareRateCounts sends the result of collect to the other nodes after each signal of pending,
	// and passes their messages to merge. It returns at once.
	ShareRateCounts(pending <-chan struct{}, collect func() []byte, merge func([]byte) error)
}

// Limiter enforces the rate limit quotas and the rates of plans on one node. It is safe for concurrent use.
type Limiter struct {
	cluster request.Cluster
	windows *limit.Windows
	holders *holderFinder

	planRefusals atomic.Uint64

	mu       sync.Mutex
	refusals map[string]uint64 // by the name of the quota
}

// NewLimiter returns the limiter of a node. peers may be nil.
func NewLimiter(cluster request.Cluster, peers Peers) *Limiter {
	l := &Limiter{cluster: cluster, holders: newHolderFinder(cluster), refusals: map[string]uint64{}}
	l.windows = limit.NewWindows(cluster.SteadyNow, func() func(uint64) bool {
		var t fsm.RateView
		cluster.View(func(v fsm.ClusterView) { t = v.Rates() })
		return func(id uint64) bool { return id == customerQuota || t.Has(id) }
	})
	if peers != nil {
		peers.ShareRateCounts(l.windows.Pending(), l.windows.Collect, l.windows.Merge)
	}
	return l
}

// Request holds the properties of a request that select its quotas and its group.
type Request struct {
	Path, Role string
	// Applications are the external paths of an authorization check. Each of their quotas counts the
	// check once. The quota of Path stands in for those that have none.
	Applications []string
	// Authenticated reports that the caller is valid for this client, whatever it may do.
	Authenticated bool
	// Question reports that the request only asks about its token, and costs no unit of a budget.
	Question bool
	// Client is the address for which a gateway asks, or zero. See limit.AddressID.
	Client        netip.Addr
	ClientTrusted bool
	// MayRetry reports that the pipeline can pass a read barrier and ask again. Like any refusal,
	// that of a quota is then final only after the barrier, because the quota may be gone.
	MayRetry bool
}

// match is a quota with the path to which it applies, or the plan of the caller.
type match struct {
	rule *quota.RateRule
	path string
	plan *budget.Plan
}

// appendMatches appends the distinct quotas of r.
func (r *Request) appendMatches(matches []match, t fsm.RateView) []match {
	own := t.Find(r.Path, r.Role)
	if own != nil && t.Exempts(r.Path) {
		own = nil
	}
	if own != nil && len(r.Applications) == 0 {
		return append(matches, match{rule: own, path: r.Path})
	}
	for _, path := range r.Applications {
		rule := t.FindInMount(path, "")
		if rule == nil {
			rule = own
		}
		if rule != nil && !t.Exempts(path) &&
			!slices.ContainsFunc(matches, func(m match) bool { return m.rule.Name == rule.Name }) {
			matches = append(matches, match{rule: rule, path: path})
		}
	}
	return matches
}

// Count counts a request against its quotas and the plan of its caller, and reports whether it had any
// and was admitted. The error is a 429, or apierror.ErrStale if r.MayRetry is set.
func (l *Limiter) Count(rq *request.Context, r *Request) (counted bool, err error) {
	var buffer [3]match
	var tightest limit.Verdict
	var tightestLimit uint64
	for _, m := range l.allMatches(buffer[:0], rq, r) {
		group, allowance := l.groupOf(rq, r, m)
		v := l.windows.Take(group, allowance)
		switch {
		case !v.Allowed && r.MayRetry && !rq.State.BarrierPassed:
			return false, apierror.ErrStale
		case !v.Allowed:
			setHeaders(rq, allowance.Requests, v)
			return false, l.refuse(rq, r, m)
		case !counted || v.Remaining < tightest.Remaining:
			counted, tightest, tightestLimit = true, v, allowance.Requests
		}
	}
	if counted {
		setHeaders(rq, tightestLimit, tightest)
	}
	return counted, nil
}

// Exhausted implements request.RateLimits.
func (l *Limiter) Exhausted(asked *request.Context, rt *request.Route) (name string, isPlan bool, retryAfter time.Duration) {
	if !HasRates(asked) || NeverLimited(asked, rt) {
		return "", false, 0
	}
	r := &Request{Path: asked.Path, Authenticated: !asked.Caller.Hash.IsZero(), Question: IsQuestion(asked, rt)}
	if asked.Mount == nil && strings.HasPrefix(r.Path, quota.Applications) {
		r.Path, r.Applications = policycheck.Route, []string{r.Path}
	}
	for _, m := range l.allMatches(nil, asked, r) {
		v := l.windows.Peek(l.groupOf(asked, r, m))
		switch wait := time.Duration(wholeSeconds(v.Reset)) * time.Second; {
		case v.Allowed:
		case m.plan != nil:
			return m.plan.Name, true, wait
		default:
			return m.rule.Name, false, wait
		}
	}
	return "", false, 0
}

// AccountOf implements request.RateLimits.
func (l *Limiter) AccountOf(rq *request.Context) request.RateAccount {
	issued, top := l.holders.issuedToken(rq, quota.ByToken), l.holders.issuedToken(rq, quota.ByTree)
	return request.RateAccount{
		Token: accountName(issued, quota.ByToken), Tree: accountName(top, quota.ByTree),
		Meta: issued.Login.Account.Apply(l.holders.issuedMeta(*issued)), FromLogin: issued.FromLogin(),
	}
}

// groupOf returns the group of a request under a quota or a plan, and the allowance of that group.
func (l *Limiter) groupOf(rq *request.Context, r *Request, m match) (limit.Group, limit.Allowance) {
	if m.plan != nil {
		return customerGroup(rq, r, m.plan)
	}
	rule := m.rule
	g := limit.Group{Quota: rule.ID}
	a := limit.Allowance{Requests: rule.Limit, Interval: rule.Interval, Block: rule.Block}
	if rule.Holder != "" && r.Authenticated {
		if g.ID = l.holders.findCaller(rq, rule); g.ID != noHolder {
			return g, a
		}
	}
	if a.Requests = rule.OtherLimit; rule.GroupBy.UsesAddress() {
		g.ID, g.ByAddress = limit.AddressID(rq.Input.HTTP.RemoteAddr, r.Client, r.ClientTrusted), true
	}
	return g, a
}

func (l *Limiter) refuse(rq *request.Context, r *Request, m match) error {
	rq.Outcome.RateLimited, rq.Auth.Decision.Allowed = true, false
	if m.plan != nil {
		return l.refuseByPlan(r, m.plan)
	}
	l.mu.Lock()
	l.refusals[m.rule.Name]++
	l.mu.Unlock()
	if rq.State.Rates.Config().Audit {
		rq.Warn("refused by the rate limit quota %q", m.rule.Name) // an error sends no warnings to the client
	}
	return apierror.New(http.StatusTooManyRequests, fmt.Sprintf("request path %q: rate limit quota exceeded", m.path))
}

// CollectMetrics yields the refusals of each quota, and forgets those of deleted ones.
func (l *Limiter) CollectMetrics(yield func(metric.Metric)) {
	quotas := rateQuotas(l.cluster).All()
	l.mu.Lock()
	defer l.mu.Unlock()
	kept := make(map[string]uint64, len(quotas))
	for _, q := range quotas {
		kept[q.Name] = l.refusals[q.Name]
		yield(metric.Metric{ID: metric.RateQuotaRefusals, LabelValue: q.Name, Value: float64(kept[q.Name])})
	}
	l.refusals = kept
	yield(metric.Metric{ID: metric.CustomerRateRefusals, Value: float64(l.planRefusals.Load())})
	yield(metric.Metric{ID: metric.RateQuotaOverflows, Value: float64(l.windows.Overflows())})
}

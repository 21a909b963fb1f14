package client

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
)

// lateAttempts describes the attempts of a call that are late and still under way.
type lateAttempts struct {
	nodes   []int
	waiting context.Context // ends with the call, or with one of those attempts
}

// attemptHedged makes an attempt. If that is late, it hedges: it also tries the other nodes, and takes the first
// final answer. At most a majority of the nodes works on a request, because that includes a healthy one.
func (c *Client) attemptHedged(ctx context.Context, a assignment, rq *request, late lateAttempts) outcome {
	if a.patience == 0 {
		return c.attemptAssigned(ctx, a, rq)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	waiting, stopWaiting := context.WithCancel(ctx)
	defer stopWaiting()
	hedge := make(chan outcome)
	timer := time.AfterFunc(a.patience, func() {
		defer context.AfterFunc(late.waiting, stopWaiting)()
		c.balancer.noteLate(a)
		o, late := outcome{err: errNotSent}, lateAttempts{append(slices.Clip(late.nodes), a.node), waiting}
		if len(late.nodes) <= len(c.baseURLs)/2 && c.mayHedge(rq, late) {
			if o = c.tryNodes(ctx, rq, late); rq.isFinal(o.err) {
				cancel()
			}
		}
		hedge <- o
	})
	o := c.attemptAssigned(ctx, a, rq)
	if timer.Stop() {
		return o
	}
	if stopWaiting(); rq.isFinal(o.err) {
		cancel()
	}
	return o.merge(<-hedge)
}

// isFinal reports whether an answer holds whatever becomes of another attempt. That attempt may be the very
// reason for a refusal: it may have revoked the caller, or taken the last request that a quota allows.
func (rq *request) isFinal(err error) bool {
	return err == nil || isDecided(err) && !rq.writes && statusOf(err) != http.StatusTooManyRequests
}

// mayHedge reports whether two concurrent attempts at a request have the effect and the price of one.
func (c *Client) mayHedge(rq *request, late lateAttempts) bool {
	switch {
	case rq.path == authorizePath: // only the checks of this package have a request ID, and a key does not count
		return !rq.writes
	case actsOutsideLog(rq.path):
		return false
	case rq.writes && (rq.key == "" || !hasAnyPrefix(rq.path, postedReadPaths)):
		return rq.mayRepeat()
	}
	return rq.token == "" || c.readsAreFree(rq.token, late)
}

// readsAreFree asks the other nodes whether a token has neither a use limit nor a budget. The question is a check
// that costs nothing and needs no policy.
func (c *Client) readsAreFree(token string, late lateAttempts) bool {
	o := c.tryNodes(late.waiting, &request{
		method: http.MethodPost, path: authorizePath, token: token,
		body: []byte(`{"path":"auth/token/lookup-self","capability":"read","cost":0}`),
	}, late)
	var d decision
	return o.err == nil && json.Unmarshal(o.response.Data, &d) == nil &&
		d.Token != nil && !d.Token.Limited && d.Token.Budget == nil
}

// Requests for these paths log in, call another system or operate a node. An idempotency key covers only what is
// in the log. Mounts can have any name, so the segments count at any position.
var (
	outsideSegments = []string{
		"login", "callback", "creds", "leases", "config", "reset", "rotate-root", "rotate-role", "static-roles",
	}
	// replicatedSystemPaths are the paths below sys/ that are known to do none of this.
	replicatedSystemPaths = []string{
		"auth", "capabilities", "health", "mounts", "policies/", "policy", "quotas/", "wrapping/",
		"grove/budgets", "grove/customers", "grove/plans", "grove/tokens", "grove/usage",
	}
)

// postedReadPaths only read, although they take a POST. Grove ignores their keys, and charges each attempt.
var postedReadPaths = []string{"identity/lookup/", "identity/oidc/introspect"}

// nodePaths concern the node that gets the request. Several take steps that must all reach the same node.
var nodePaths = []string{
	"sys/init", "sys/seal", "sys/unseal", "sys/generate-root", "sys/rekey", "sys/rotate/", "sys/storage/raft/",
	"sys/leader", "sys/metrics", "sys/pprof/", "sys/grove/cluster", "sys/grove/memory", "sys/grove/seal",
	"sys/grove/stats", "sys/monitor", "sys/loggers", "sys/in-flight-req", "sys/config/state/", "sys/grove/debug",
	"sys/host-info",
}

func hasAnyPrefix(path string, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(path, p) })
}

func actsOutsideLog(path string) bool {
	u, err := url.Parse("/" + strings.TrimLeft(path, "/"))
	if err != nil {
		return true
	}
	if rest, ok := strings.CutPrefix(u.Path, "/sys/"); ok {
		return !hasAnyPrefix(rest, replicatedSystemPaths)
	}
	return slices.ContainsFunc(strings.Split(u.Path, "/"), func(s string) bool { return slices.Contains(outsideSegments, s) })
}

// requestKind groups requests that take about the same time.
type requestKind struct {
	method, prefix string
	waits          bool // for the next version of a secret, so it is never late
	pinned         bool // to one node; see nodePaths
}

// kind uses the first two segments of the path, which usually name a mount and an operation. Below auth/ and
// sys/, that takes three.
func (rq *request) kind() requestKind {
	path, query, _ := strings.Cut(rq.path, "?")
	segments, rest := 2, path
	if strings.HasPrefix(path, "auth/") || strings.HasPrefix(path, "sys/") {
		segments++
	}
	for range segments {
		_, rest, _ = strings.Cut(rest, "/")
	}
	return requestKind{
		method: rq.method, prefix: path[:len(path)-len(rest)],
		waits: strings.Contains(query, "after_version="), pinned: hasAnyPrefix(path, nodePaths),
	}
}

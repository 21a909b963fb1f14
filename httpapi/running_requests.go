package httpapi

import (
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/httpapi/internal/debugapi"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/internal/phase"
)

const (
	runningShards = 16
	// describeRunning lists the maxListedRequests oldest requests, and hides paths of more than
	// maxListedPath bytes.
	maxListedRequests = 1000
	maxListedPath     = 512
)

// runningRequests holds the requests that the node has not answered yet. Every request enters it, so it is
// sharded, and allocates nothing. The zero value is empty.
type runningRequests [runningShards]runningShard

type runningShard struct {
	mu       sync.Mutex
	requests []*runningRequest
	entered  uint64
	_        [24]byte // fills a cache line
}

// runningRequest copies the facts that the list shows, because the request goes on changing its context.
type runningRequest struct {
	begin                time.Time
	method, path, client string
	namespace            *namespace.Namespace
	route                *request.Route // nil if the path is not in the route table
	timeline             *phase.Timeline
	id                   uint64 // id % runningShards is the index of the shard
	position             int    // in the shard
}

// enter adds a request that has just begun. The caller must call leave.
func (all *runningRequests) enter(r *runningRequest, rq *request.Context, rt *request.Route, begin time.Time) {
	*r = runningRequest{
		begin: begin, method: rq.Input.HTTP.Method, path: rq.Path, client: rq.Input.HTTP.RemoteAddr, namespace: rq.Namespace,
		route: rt, timeline: phase.Of(rq.Ctx),
	}
	i := rand.Uint64N(runningShards)
	s := &all[i]
	s.mu.Lock()
	s.entered++
	r.id, r.position, s.requests = s.entered*runningShards+i, len(s.requests), append(s.requests, r)
	s.mu.Unlock()
}

func (all *runningRequests) leave(r *runningRequest) {
	s := &all[r.id%runningShards]
	s.mu.Lock()
	last := len(s.requests) - 1
	s.requests[r.position] = s.requests[last]
	s.requests[r.position].position = r.position
	s.requests = slices.Delete(s.requests, last, last+1)
	s.mu.Unlock()
}

func (all *runningRequests) copies() (found []runningRequest) {
	for i := range all {
		s := &all[i]
		s.mu.Lock()
		for _, r := range s.requests {
			found = append(found, *r)
		}
		s.mu.Unlock()
	}
	return found
}

var (
	// credentialVariable matches the routes whose paths can hold an accessor or a lease ID.
	credentialVariable = regexp.MustCompile(`\{(accessor|url_lease_id|prefix)\b`)
	// accessorPath matches the paths in which early clients of Vault send an accessor. They have no route.
	accessorPath = regexp.MustCompile(`^(auth/token/[a-z]+-accessor/).+`)
)

// describeRunning returns the running requests, without the tokens, accessors and lease IDs in their paths.
func (ro *router) describeRunning() map[string]debugapi.RunningRequest {
	running := ro.running.copies()
	slices.SortFunc(running, func(a, b runningRequest) int { return a.begin.Compare(b.begin) })
	described := map[string]debugapi.RunningRequest{}
	for _, r := range running[:min(len(running), maxListedRequests)] {
		path := "(too long to show)" // a cut path could show most of a token unmasked
		if r.route != nil && credentialVariable.MatchString(r.route.Path) {
			path = withoutExpressions(r.route.Path)
		} else if len(r.path) <= maxListedPath {
			rq := &request.Context{
				Node: ro.node, Namespace: r.namespace,
				Input: request.Input{Path: r.path}, Action: request.Action{Path: r.path},
			}
			path = accessorPath.ReplaceAllString(maskTokens(rq, recordedPath(rq)), "${1}{accessor}")
		}
		described[strconv.FormatUint(r.id, 10)] = debugapi.RunningRequest{
			Start: r.begin.UTC().Format(time.RFC3339Nano), Client: r.client, Method: r.method[:min(len(r.method), 16)],
			Path: "/v1/" + r.namespace.Path + path,
		}
	}
	return described
}

// reportWaiting returns the running requests whose current wait is slow. A stream or a wait for a change is in
// no phase, and so is not among them. The ID of each is its key in describeRunning.
func (ro *router) reportWaiting() (reports []phase.Report) {
	for _, r := range ro.running.copies() {
		wait, slow := r.timeline.Waiting(ro.node.SlowRequests.Threshold)
		if !slow || r.route.Has(request.Streamed) {
			continue
		}
		route := strings.TrimPrefix(wait.Subject, r.namespace.Path) + "{path}" // the subject is a mount, or ""
		if r.route != nil {
			route = withoutExpressions(r.route.Path)
		}
		reports = append(reports, phase.Report{
			ID: strconv.FormatUint(r.id, 10), Time: ro.node.RealNow().UTC(), Method: knownMethod(r.method), Route: route,
			Namespace: r.namespace.Path, Millis: time.Since(r.begin).Milliseconds(), Phases: []phase.Share{wait},
		})
	}
	node := ro.nodeID()
	for i := range reports {
		reports[i].Node = node
	}
	return reports
}

package upgrade

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/test/grovetest"
)

const (
	// roundInterval is the shortest time between two rounds.
	roundInterval = 300 * time.Millisecond
	// requestTimeout is longer than the time limit of the server.
	requestTimeout = 40 * time.Second
)

// fields is the body of a request.
type fields = map[string]any

// request is a request to the API.
type request struct {
	method, path, token string
	body                fields
	header              http.Header
}

// post returns a POST request.
func post(path, token string, body fields) request {
	return request{method: http.MethodPost, path: path, token: token, body: body}
}

// get returns a GET request.
func get(path, token string) request {
	return request{method: http.MethodGet, path: path, token: token}
}

func (q request) sendTo(n *grovetest.Node) (grovetest.Response, error) {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	if q.body == nil {
		return n.CallWithHeader(ctx, q.method, q.path, q.token, q.header, nil)
	}
	return n.CallWithHeader(ctx, q.method, q.path, q.token, q.header, q.body)
}

// expectation is the lasting effect of acknowledged writes: the answer that a read gets on every
// node for the rest of the test.
type expectation struct {
	what   string
	read   request
	status int
	data   map[string]string // fields of the answer's data, as fmt.Sprint prints them
}

// mismatch returns an error unless r is the expected answer.
func (e *expectation) mismatch(r grovetest.Response) error {
	if r.Status != e.status {
		return fmt.Errorf("%s: %s answers %d %s, want %d", e.what, e.read.path, r.Status, r.Raw, e.status)
	}
	data, _ := r.Body["data"].(fields)
	for name, want := range e.data {
		if got := fmt.Sprint(data[name]); got != want {
			return fmt.Errorf("%s: %s answers %s = %s, want %s", e.what, e.read.path, name, got, want)
		}
	}
	return nil
}

// load runs the workloads. After the first failure of the test, it sends no more requests.
type load struct {
	t        *testing.T
	root     string
	balancer *balancer
	requests atomic.Int64
	rounds   atomic.Int64 // that are complete
	inRound  sync.Mutex   // held during a round, and to pause the load

	mu           sync.Mutex
	expectations []expectation
}

// start runs rounds until stop is called. In each round, all workloads run once, concurrently.
func (l *load) start() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		tick := time.NewTicker(roundInterval)
		defer tick.Stop()
		for round := 0; ctx.Err() == nil && !l.t.Failed(); round++ {
			l.runRound(round)
			<-tick.C
		}
	})
	return func() { cancel(); running.Wait() }
}

func (l *load) runRound(round int) {
	l.inRound.Lock()
	defer l.inRound.Unlock()
	var running sync.WaitGroup
	for i, run := range workloads {
		running.Go(func() { run(l, fmt.Sprintf("w%d-r%d", i, round), round) })
	}
	running.Wait()
	l.rounds.Add(1)
}

// awaitRounds waits until n more rounds are complete.
func (l *load) awaitRounds(n int64) error {
	goal := l.rounds.Load() + n
	return grovetest.Await(l.t.Context(), "the load completes its rounds", func() bool { return l.rounds.Load() >= goal || l.t.Failed() })
}

// send sends a request to any node. The answer must have one of the statuses.
func (l *load) send(q request, statuses ...int) grovetest.Response {
	l.t.Helper()
	n, release := l.balancer.pick()
	defer release()
	return l.sendAt(n, q, statuses...)
}

// sendAt is send for a node that the balancer has picked.
func (l *load) sendAt(n *grovetest.Node, q request, statuses ...int) grovetest.Response {
	l.t.Helper()
	if l.t.Failed() {
		return grovetest.Response{}
	}
	l.requests.Add(1)
	r, err := q.sendTo(n)
	if err != nil || !slices.Contains(statuses, r.Status) {
		l.t.Errorf("%s %s at %s: %d %.500s (error: %v), want %d", q.method, q.path, describe(n), r.Status, r.Raw, err, statuses)
	}
	return r
}

// write sends a POST with the root token, which must succeed.
func (l *load) write(path string, body fields) grovetest.Response {
	l.t.Helper()
	return l.send(post(path, l.root, body), 200, 204)
}

// create creates a child of parent.
func (l *load) create(parent string, body fields) string {
	l.t.Helper()
	return l.send(post("auth/token/create", parent, body), 200).Text("auth", "client_token")
}

// expect checks an expectation on one node, and keeps it for the checks after each stage.
func (l *load) expect(e expectation) {
	l.t.Helper()
	r := l.send(e.read, e.status)
	if l.t.Failed() {
		return
	}
	if err := e.mismatch(r); err != nil {
		l.t.Error(err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.expectations = append(l.expectations, e)
}

// expectToken expects a status for the token's lookup of itself.
func (l *load) expectToken(what, token string, status int) {
	l.t.Helper()
	l.expect(expectation{what: what, read: get("auth/token/lookup-self", token), status: status})
}

// expectUnchanged expects that a token stays accepted or refused, whichever it is now. It is for
// requests whose effect depends on the cluster version.
func (l *load) expectUnchanged(what, token string) {
	l.t.Helper()
	l.expectToken(what, token, l.send(get("auth/token/lookup-self", token), 200, 403).Status)
}

// expected returns the expectations so far, oldest first.
func (l *load) expected() []expectation {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clip(l.expectations)
}

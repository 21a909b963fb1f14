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
	// roundInterval is the shortest time between two rounds of a workload.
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
	rounds   []atomic.Int64 // completed by each workload

	mu           sync.Mutex
	expectations []expectation
}

// start runs each workload in a goroutine until stop is called.
func (l *load) start() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	l.rounds = make([]atomic.Int64, len(workloads))
	var running sync.WaitGroup
	for i, run := range workloads {
		running.Go(func() {
			tick := time.NewTicker(roundInterval)
			defer tick.Stop()
			for round := 0; ctx.Err() == nil && !l.t.Failed(); round++ {
				run(l, fmt.Sprintf("w%d-r%d", i, round), round)
				l.rounds[i].Add(1)
				<-tick.C
			}
		})
	}
	return func() { cancel(); running.Wait() }
}

// awaitRounds waits until every workload has completed n more rounds.
func (l *load) awaitRounds(n int64) error {
	goals := make([]int64, len(l.rounds))
	for i := range goals {
		goals[i] = l.rounds[i].Load() + n
	}
	return grovetest.Await(l.t.Context(), "the workloads complete their rounds", func() bool {
		for i, goal := range goals {
			if l.rounds[i].Load() < goal {
				return l.t.Failed()
			}
		}
		return true
	})
}

// send sends a request to any node. The answer must have one of the statuses.
func (l *load) send(q request, statuses ...int) grovetest.Response {
	l.t.Helper()
	if l.t.Failed() {
		return grovetest.Response{}
	}
	n, release := l.balancer.pick()
	defer release()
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

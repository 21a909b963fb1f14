package revocation

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/tokengrove/grove/test/grovetest"
)

const (
	// promisedTime is the time in which Grove must have done its work once nothing prevents it.
	promisedTime = time.Minute
	// A client waits for patience if the databases work, and otherwise gives up after impatience.
	patience   = 25 * time.Second
	impatience = 2 * time.Second
	pollPause  = 500 * time.Millisecond
)

// userPrefix starts the names of all dynamic users.
const userPrefix = "v-"

// object is the body of a request.
type object = map[string]any

// anyNode returns a node that is not lost.
func (r *run) anyNode() *grovetest.Node {
	return pick(r.routing, filter(r.cluster.Nodes, func(n *grovetest.Node) bool { return n != r.lost }))
}

// call sends a request once. Without an answer, the status is 0.
func (r *run) call(timeout time.Duration, method, path, token string, body any) grovetest.Response {
	ctx, cancel := context.WithTimeout(r.t.Context(), timeout)
	defer cancel()
	response, err := r.anyNode().Call(ctx, method, path, token, body)
	if err != nil {
		response.Raw = err.Error()
	}
	return response
}

// insist repeats a request until it succeeds, because an election or a fault can interrupt it. A refusal is a fault.
func (r *run) insist(method, path, token string, body any) (response grovetest.Response) {
	r.await(fmt.Sprintf("%s %s succeeds", method, path), func() error {
		response = r.call(patience, method, path, token, body)
		if response.Status/100 == 4 {
			r.failf("%s %s is refused: %s", method, path, describe(response))
		}
		if !succeeded(response) {
			return fmt.Errorf("got %s", describe(response))
		}
		return nil
	})
	return response
}

// write is insist with the root token.
func (r *run) write(path string, body object) grovetest.Response {
	return r.insist(http.MethodPost, path, r.cluster.Root, body)
}

// await is awaitWithin for promisedTime.
func (r *run) await(what string, check func() error) { r.awaitWithin(promisedTime, what, check) }

// awaitWithin polls until check returns nil. It is a fault if no check that begins in time does.
func (r *run) awaitWithin(limit time.Duration, what string, check func() error) {
	deadline := time.Now().Add(limit)
	for pause := pollPause / 16; ; pause = min(2*pause, pollPause) {
		err := check()
		if err == nil {
			return
		}
		time.Sleep(pause)
		if time.Now().After(deadline) {
			r.failf("not within %s: %s: %v", limit, what, err)
		}
	}
}

// timeout returns how long a client waits for a request that needs the databases.
func (r *run) timeout() time.Duration {
	if r.databasesWork() {
		return patience
	}
	return impatience
}

// connect points Grove's connection at a new address of a server.
func (r *run) connect(s *server) {
	s.relay = newRelay(r.t, s.Addr())
	r.present, r.addresses = s, append(r.addresses, s.relay)
	body := r.dialect.connection(s.relay.address())
	body["allowed_roles"], body["username"], body["password"] = "*", keeper.name, keeper.password
	body["username_template"] = userPrefix + "{{random 12 | lowercase}}"
	body["verify_connection"] = r.account.missingGrant == ""
	r.write("database/config/shop", body)
	r.logf("the connection points at %s", s.name)
}

func succeeded(response grovetest.Response) bool { return response.Status/100 == 2 }

func describe(response grovetest.Response) string {
	if succeeded(response) {
		return fmt.Sprint(response.Status)
	}
	return fmt.Sprintf("%d %s", response.Status, strings.TrimSpace(response.Raw))
}

package bench

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"strconv"
	"strings"
	"time"
)

// failure is the error of a request. Its class is an HTTP status or one of the constants below.
type failure struct {
	class string
	text  string
}

// Error implements error.
func (f *failure) Error() string { return f.class + ": " + f.text }

const (
	classTimeout    = "timeout"
	classConnection = "connection"
	classMalformed  = "answer"
)

// client is one simulated API client. It is not safe for concurrent use.
type client struct {
	id      int
	node    int     // index of the current node
	conns   []*conn // one per node
	timeout time.Duration
	random  *rand.Rand // fixed seed, so runs are repeatable
	created []string   // tokens that the mixed workload may revoke
}

func newClient(id int, nodes []*node, timeout time.Duration) *client {
	c := &client{id: id, node: id % len(nodes), timeout: timeout, random: rand.New(rand.NewPCG(uint64(id), 0))}
	for _, n := range nodes {
		c.conns = append(c.conns, newConn(n))
	}
	return c
}

func (c *client) close() {
	for _, k := range c.conns {
		k.close()
	}
}

// nextNode switches the client to the next node.
func (c *client) nextNode() { c.node = (c.node + 1) % len(c.conns) }

// send sends a request to the current node. The returned body is valid until the next request to
// that node. An error is a *failure.
func (c *client) send(ctx context.Context, q *request) ([]byte, error) {
	return c.sendTo(ctx, c.node, q)
}

func (c *client) sendTo(ctx context.Context, node int, q *request) ([]byte, error) {
	status, body, err := c.conns[node].do(ctx, c.timeout, q)
	switch {
	case err != nil:
		return nil, classifyError(err)
	case status < 200 || status > 299:
		return nil, &failure{class: strconv.Itoa(status), text: errorMessage(body)}
	}
	return body, nil
}

func classifyError(err error) *failure {
	var network net.Error
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, context.DeadlineExceeded),
		errors.As(err, &network) && network.Timeout():
		return &failure{class: classTimeout, text: err.Error()}
	case errors.Is(err, errMalformed):
		return &failure{class: classMalformed, text: err.Error()}
	}
	return &failure{class: classConnection, text: err.Error()}
}

// classOf is the class of a failed request.
func classOf(err error) string {
	if f, ok := errors.AsType[*failure](err); ok {
		return f.class
	}
	return classMalformed
}

// isRefusal reports whether the server rejected the token, as opposed to failing to check it.
func isRefusal(err error) bool {
	class := classOf(err)
	return class == "403" || class == "404"
}

// Paths of the API.
const (
	pathCreate     = "/v1/auth/token/create"
	pathLookupSelf = "/v1/auth/token/lookup-self"
	pathRenewSelf  = "/v1/auth/token/renew-self"
	pathRevoke     = "/v1/auth/token/revoke"
	pathRevokeSelf = "/v1/auth/token/revoke-self"
)

// create creates a child of parent. The returned ID is valid until the next request.
func (c *client) create(ctx context.Context, parent string, body []byte) ([]byte, error) {
	return c.sendForField(ctx, &request{method: "POST", path: pathCreate, token: parent, body: body}, `"client_token"`)
}

// sendForField returns a text field of the response, which is valid until the next request.
func (c *client) sendForField(ctx context.Context, rq *request, quotedName string) ([]byte, error) {
	got, err := c.send(ctx, rq)
	if err != nil {
		return nil, err
	}
	value, ok := findStringField(got, []byte(quotedName))
	if !ok {
		return nil, &failure{class: classMalformed, text: "no " + strings.Trim(quotedName, `"`) + " in the response"}
	}
	return value, nil
}

func (c *client) lookupSelf(ctx context.Context, id string) error {
	_, err := c.send(ctx, &request{method: "GET", path: pathLookupSelf, token: id})
	return err
}

func (c *client) renewSelf(ctx context.Context, id string) error {
	_, err := c.send(ctx, &request{method: "POST", path: pathRenewSelf, token: id, body: emptyBody})
	return err
}

func (c *client) revokeSelf(ctx context.Context, id string) error {
	_, err := c.send(ctx, &request{method: "POST", path: pathRevokeSelf, token: id})
	return err
}

// revoke revokes the token id and its descendants. by is the caller's token.
func (c *client) revoke(ctx context.Context, by, id string) error {
	_, err := c.send(ctx, &request{method: "POST", path: pathRevoke, token: by, body: revokeBody(id)})
	return err
}

var emptyBody = []byte("{}")

// revokeBody does not escape id: all IDs have passed needsNoEscaping.
func revokeBody(id string) []byte { return []byte(`{"token":"` + id + `"}`) }

// tokenBody returns the create request for a token with the default policy. Zero uses means
// unlimited.
func tokenBody(ttl time.Duration, uses int) []byte {
	b := fmt.Sprintf(`{"policies":["default"],"ttl":"%ds","meta":{"svc":"bench"}`, int64(ttl/time.Second))
	if uses > 0 {
		b += fmt.Sprintf(`,"num_uses":%d`, uses)
	}
	return []byte(b + "}")
}

// childBody returns the create request for a token that inherits its parent's policies.
func childBody(ttl time.Duration) []byte {
	return fmt.Appendf(nil, `{"ttl":"%ds","display_name":"bench"}`, int64(ttl/time.Second))
}

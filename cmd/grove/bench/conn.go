package bench

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// maxIdle is the idle time after which a client reconnects. Servers close idle connections, and a
// request on a closed connection would count as failed.
const maxIdle = 20 * time.Second

// maxResponseBytes limits the size of a response body.
const maxResponseBytes = 16 << 20

// errMalformed reports a response that is not valid HTTP/1.x.
var errMalformed = errors.New("the response is not valid HTTP")

// request is one API call. Its body is read-only.
type request struct {
	method, path string // path starts with /v1/
	token        string
	headers      string // further header lines, each preceded by CRLF
	body         []byte
}

// conn is a keep-alive HTTP/1.1 connection to a node, used by one goroutine. It needs much less CPU
// than net/http's client, which passes each request through two more goroutines. That matters when
// client and server share a machine.
type conn struct {
	node     *node
	raw      net.Conn // nil: not connected
	in       *bufio.Reader
	out      []byte       // reused for requests
	body     bytes.Buffer // reused for responses
	lastUsed time.Time
	unhook   func() bool
}

func newConn(n *node) *conn { return &conn{node: n} }

// do sends a request and returns the response's status and body. The body is valid until the next
// call. An error closes the connection, and the next call reconnects. All calls must pass the same
// ctx.
func (c *conn) do(ctx context.Context, timeout time.Duration, q *request) (int, []byte, error) {
	now := time.Now()
	deadline := now.Add(timeout)
	if c.raw != nil && now.Sub(c.lastUsed) > maxIdle {
		c.close()
	}
	if c.raw == nil {
		if err := c.connect(ctx, deadline); err != nil {
			return 0, nil, err
		}
	}
	status, body, keep, err := c.exchange(ctx, deadline, q)
	if err != nil || !keep {
		c.close()
	}
	c.lastUsed = now
	return status, body, err
}

func (c *conn) exchange(ctx context.Context, deadline time.Time, q *request) (int, []byte, bool, error) {
	if err := c.raw.SetDeadline(deadline); err != nil {
		return 0, nil, false, fmt.Errorf("deadline: %w", err)
	}
	if err := ctx.Err(); err != nil { // SetDeadline may have overwritten a cancellation
		return 0, nil, false, err
	}
	c.out = q.appendTo(c.out[:0], c.node)
	if _, err := c.raw.Write(c.out); err != nil {
		return 0, nil, false, fmt.Errorf("sending: %w", err)
	}
	resp, err := readResponse(c.in, &c.body)
	if err != nil {
		return 0, nil, false, err
	}
	return resp.StatusCode, c.body.Bytes(), !resp.Close, nil
}

// readResponse reads the next final response, and replaces the content of body with its body.
func readResponse(in *bufio.Reader, body *bytes.Buffer) (*http.Response, error) {
	resp, err := http.ReadResponse(in, nil)
	for err == nil && resp.StatusCode < 200 {
		resp, err = http.ReadResponse(in, nil)
	}
	if errors.Is(err, io.ErrUnexpectedEOF) || errors.As(err, new(net.Error)) {
		return nil, fmt.Errorf("reading the response: %w", err)
	} else if err != nil {
		return nil, fmt.Errorf("%w: %w", errMalformed, err)
	}
	body.Reset()
	if n, err := body.ReadFrom(io.LimitReader(resp.Body, maxResponseBytes+1)); err != nil {
		return nil, fmt.Errorf("reading the response's body: %w", err)
	} else if n > maxResponseBytes {
		return nil, fmt.Errorf("the response's body has more than %d bytes", maxResponseBytes)
	}
	return resp, nil
}

func (c *conn) connect(ctx context.Context, deadline time.Time) error {
	d := net.Dialer{Deadline: deadline}
	raw, err := d.DialContext(ctx, "tcp", c.node.dial)
	if err != nil {
		return err
	}
	if c.node.tls != nil {
		t := tls.Client(raw, c.node.tls)
		hello, cancel := context.WithDeadline(ctx, deadline)
		defer cancel()
		if err := t.HandshakeContext(hello); err != nil {
			raw.Close() // the handshake error is the one to report
			return fmt.Errorf("TLS to %s: %w", c.node.dial, err)
		}
		raw = t
	}
	c.raw = raw
	if c.in == nil {
		c.in = bufio.NewReaderSize(raw, 8<<10)
	} else {
		c.in.Reset(raw)
	}
	// Cancellation interrupts a pending request by moving its deadline into the past.
	c.unhook = context.AfterFunc(ctx, func() { raw.SetDeadline(time.Unix(1, 0)) })
	return nil
}

func (c *conn) close() {
	if c.raw == nil {
		return
	}
	c.unhook()
	c.raw.Close() // no response is pending, so an error is harmless
	c.raw = nil
}

func (q *request) appendTo(b []byte, n *node) []byte {
	b = append(b, q.method...)
	b = append(b, ' ')
	b = append(b, n.base...)
	b = append(b, q.path...)
	b = append(b, " HTTP/1.1\r\nHost: "...)
	b = append(b, n.host...)
	b = append(b, "\r\nUser-Agent: grove-bench\r\nX-Vault-Request: true\r\nX-Vault-Token: "...)
	b = append(b, q.token...)
	if n.namespace != "" {
		b = append(b, "\r\nX-Vault-Namespace: "...)
		b = append(b, n.namespace...)
	}
	b = append(b, q.headers...)
	if len(q.body) > 0 {
		b = append(b, "\r\nContent-Type: application/json"...)
	}
	if q.method != "GET" {
		b = append(b, "\r\nContent-Length: "...)
		b = strconv.AppendInt(b, int64(len(q.body)), 10)
	}
	b = append(b, "\r\n\r\n"...)
	return append(b, q.body...)
}

// node is one server under load.
type node struct {
	url  string
	dial string      // host:port
	host string      // value of the Host header
	base string      // path before /v1/
	tls  *tls.Config // nil: plain HTTP

	namespace string // "": the root namespace
}

func newNode(address string, t *tls.Config) (*node, error) {
	u, err := url.Parse(address)
	if err != nil || u.Hostname() == "" || u.User != nil || u.RawQuery != "" ||
		u.Scheme != "http" && u.Scheme != "https" {
		return nil, fmt.Errorf("address %q: want http://host:port or https://host:port", address)
	}
	n := &node{url: address, host: u.Host, base: strings.TrimRight(u.EscapedPath(), "/")}
	if u.Scheme == "https" {
		n.tls = &tls.Config{MinVersion: tls.VersionTLS12}
		if t != nil {
			n.tls = t.Clone()
		}
		n.tls.ServerName = cmp.Or(n.tls.ServerName, u.Hostname())
		n.tls.NextProtos = []string{"http/1.1"}
	}
	port := cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme])
	n.dial = net.JoinHostPort(u.Hostname(), port)
	return n, nil
}

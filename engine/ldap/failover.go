package ldap

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/remote"
)

const (
	failureBackoff = 30 * time.Second // how long a failed server is tried last
	maxServers     = 1024             // the size of the server cache
)

// address is the parsed URL of a server.
type address struct {
	host, port string
	secure     bool // ldaps://
}

// parseURLs parses a comma-separated list of server URLs.
func parseURLs(text string) ([]address, error) {
	var all []address
	for part := range strings.SplitSeq(text, ",") {
		part = strings.TrimSpace(part)
		u, err := url.Parse(part)
		if err != nil || u.Scheme != "ldap" && u.Scheme != "ldaps" || u.Hostname() == "" ||
			strings.Trim(u.Path, "/") != "" || u.User != nil || u.RawQuery != "" || u.Fragment != "" {
			return nil, fmt.Errorf("want ldap://host[:port] or ldaps://host[:port], separated by commas, not %q", part)
		}
		a := address{host: u.Hostname(), port: u.Port(), secure: u.Scheme == "ldaps"}
		if a.port == "" {
			a.port = map[bool]string{false: "389", true: "636"}[a.secure]
		}
		all = append(all, a)
	}
	return all, nil
}

// server tracks the health of a recently used server. It is safe for concurrent use.
type server struct {
	address
	// backoffUntil is the time, in Unix nanoseconds, until which this server is tried last. It is 0
	// for a healthy server.
	backoffUntil atomic.Int64
	// bindDuration is the duration of the last successful bind of a user.
	bindDuration atomic.Int64
}

// serverName describes a server in errors.
const serverName = "the LDAP server"

// serverError is a refusal by a server that says nothing about the user. Unauthenticated clients see its text, so it
// contains no names or addresses. A server that does not answer causes a *remote.CallError instead.
type serverError struct {
	text string
	// failover means that another server of the directory may succeed.
	failover bool
}

// Error implements error.
func (f *serverError) Error() string { return f.text }

// Unwrap makes the error a 503.
func (f *serverError) Unwrap() error { return engine.Unreachable("%s %s", serverName, f.text) }

// failureOf describes err if another server may succeed, and otherwise returns "".
func failureOf(err error) string {
	if e, ok := errors.AsType[*serverError](err); ok && e.failover {
		return e.text
	}
	if e, ok := errors.AsType[*remote.CallError](err); ok && e.Asked {
		return e.Reason
	}
	return ""
}

// serverKey identifies a server. A mount that may not reach an address must not mark it as failed for others.
type serverKey struct {
	outside *remote.Outside
	address address
}

// serverAt returns the server at an address, and creates it on first use.
func (m *method) serverAt(outside *remote.Outside, a address) *server {
	key := serverKey{outside, a}
	if s, ok := m.servers.Get(key); ok {
		return s
	}
	created := &server{address: a}
	if s, ok, _ := m.servers.PeekOrAdd(key, created); ok {
		return s
	}
	return created
}

// failoverOrder returns the servers in the order to try them: recently failed servers come last.
func (m *method) failoverOrder(outside *remote.Outside, all []address) []*server {
	var healthy, failed []*server
	now := time.Now().UnixNano()
	for _, a := range all {
		if s := m.serverAt(outside, a); s.recentlyFailed(now) {
			failed = append(failed, s)
		} else {
			healthy = append(healthy, s)
		}
	}
	return append(healthy, failed...)
}

// recentlyFailed reports whether the server is in backoff. When the backoff ends, one caller gets
// false and probes the server. The others avoid it until that probe succeeds.
func (s *server) recentlyFailed(now int64) bool {
	until := s.backoffUntil.Load()
	return until != 0 && (now < until || !s.backoffUntil.CompareAndSwap(until, now+int64(failureBackoff)))
}

// withFailover runs f in a session with a server of the directory. If that server fails, it tries
// the next one, so f may run several times.
//
// The default of connection_timeout is too long to leave time for several servers. With that value, a server gets a
// short try while others are left, and the whole time after all of them have failed.
func (m *method) withFailover(ctx context.Context, d *directory, f func(*session) error) error {
	all, err := parseURLs(d.Server.URL)
	if err != nil {
		return fmt.Errorf("parsing the stored url: %w", err)
	}
	order := m.failoverOrder(d.outside, all)
	for i := 0; i < len(order); i++ {
		c := connecting{timeout: remote.Configured(d.Server.ConnectTimeout), hasNext: i < len(all)-1}
		isShort := c.hasNext && d.Server.ConnectTimeout == defaultConnectTimeout
		if isShort {
			c.timeout = remote.NextServer
		}
		if err = order[i].withSession(ctx, d, &c, f); failureOf(err) == "" || ctx.Err() != nil || hasPassed(deadlineOf(ctx)) {
			return err
		}
		if isShort && c.timedOut {
			order = append(order, order[i])
		}
	}
	if len(all) > 1 {
		return engine.Unreachable("none of the %d LDAP servers is available: the last one %s", len(all), failureOf(err))
	}
	return err
}

// connecting is one attempt to connect to a server.
type connecting struct {
	timeout  remote.Timeout
	hasNext  bool // another server is left to try
	timedOut bool // the result
}

// withSession passes the gate of the server, connects, and runs f.
func (s *server) withSession(ctx context.Context, d *directory, c *connecting, f func(*session) error) error {
	err := d.outside.Call(ctx, remote.Target{Key: "ldap://" + s.hostPort(), Name: serverName}, func() error {
		ctx, freeMemory := context.WithCancel(ctx)
		defer freeMemory()
		session, err := s.connect(ctx, d, c)
		if err != nil {
			return err
		}
		defer session.conn.Close() // an error cannot change the result
		return f(session)
	})
	if failureOf(err) != "" {
		s.backoffUntil.Store(time.Now().Add(failureBackoff).UnixNano())
	} else if !remote.NotAsked(err) {
		s.backoffUntil.Store(0)
	}
	return err
}

// hostPort returns the address to dial.
func (a address) hostPort() string { return net.JoinHostPort(a.host, a.port) }

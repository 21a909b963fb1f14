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
	"github.com/tokengrove/grove/internal/phase"
)

const (
	loginTimeout   = 15 * time.Second // for all servers together
	failureBackoff = 30 * time.Second // how long a failed server is tried last
	// maxConcurrent limits the logins in flight to one server, so that an unresponsive server
	// cannot occupy all request slots of the node.
	maxConcurrent = 32
	maxServers    = 64 // the size of the server cache
	maxURLs       = 16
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
		switch {
		case err != nil || u.Scheme != "ldap" && u.Scheme != "ldaps" || u.Hostname() == "" ||
			strings.Trim(u.Path, "/") != "" || u.User != nil || u.RawQuery != "" || u.Fragment != "":
			return nil, fmt.Errorf("want ldap://host[:port] or ldaps://host[:port], separated by commas, not %q", part)
		case len(all) == maxURLs:
			return nil, fmt.Errorf("at most %d servers are allowed", maxURLs)
		}
		a := address{host: u.Hostname(), port: u.Port(), secure: u.Scheme == "ldaps"}
		if a.port == "" {
			a.port = map[bool]string{false: "389", true: "636"}[a.secure]
		}
		all = append(all, a)
	}
	return all, nil
}

// server tracks the load and health of a recently used server. It is safe for concurrent use.
type server struct {
	address
	inFlight chan struct{}
	// backoffUntil is the time, in Unix nanoseconds, until which this server is tried last. It is 0
	// for a healthy server.
	backoffUntil atomic.Int64
	// bindDuration is the duration of the last successful bind of a user.
	bindDuration atomic.Int64
}

// serverError describes the failure of a server. Unauthenticated clients see its text, so it
// contains no names or addresses.
type serverError struct {
	text string
	// failover means that another server of the directory may succeed.
	failover bool
}

// Error implements error.
func (f *serverError) Error() string { return f.text }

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
	created := &server{address: a, inFlight: make(chan struct{}, maxConcurrent)}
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
func (m *method) withFailover(ctx context.Context, d *directory, f func(*session) error) error {
	all, err := parseURLs(d.Server.URL)
	if err != nil {
		return fmt.Errorf("parsing the stored url: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, loginTimeout)
	defer cancel()
	var serverErr *serverError
	for i, s := range m.failoverOrder(d.outside, all) {
		err := s.withSession(ctx, d, len(all)-i, f)
		if !errors.As(err, &serverErr) {
			return err
		}
		if !serverErr.failover || ctx.Err() != nil {
			break
		}
	}
	if len(all) > 1 && serverErr.failover {
		return engine.Unreachable("none of the %d LDAP servers is available: the last one %s", len(all), serverErr.text)
	}
	return engine.Unreachable("the LDAP server %s", serverErr.text)
}

// withSession connects to the server and runs f. The timeout is the remaining time divided by
// servers, the number of servers still to try.
func (s *server) withSession(ctx context.Context, d *directory, servers int, f func(*session) error) error {
	select {
	case s.inFlight <- struct{}{}:
		defer func() { <-s.inFlight }()
	default:
		return &serverError{
			fmt.Sprintf("is slow, and %d logins are already waiting: try again later", maxConcurrent), true,
		}
	}
	defer phase.Begin(ctx, phase.Outside).End()
	end, _ := ctx.Deadline()
	share := time.Until(end) / time.Duration(servers)
	if d.Server.RequestTimeout > 0 {
		share = min(share, d.Server.RequestTimeout)
	}
	ctx, cancel := context.WithTimeout(ctx, share)
	defer cancel()
	session, err := s.dial(ctx, d)
	if err == nil {
		err = f(session)
		session.conn.Close() // an error cannot change the result
	}
	if serverErr, ok := errors.AsType[*serverError](err); ok && serverErr.failover {
		s.backoffUntil.Store(time.Now().Add(failureBackoff).UnixNano())
	} else {
		s.backoffUntil.Store(0)
	}
	return err
}

// hostPort returns the address to dial.
func (a address) hostPort() string { return net.JoinHostPort(a.host, a.port) }

// Package hostname connects to the members of a cluster by their names, also while the resolver is slow or silent.
//
// Contract: a lookup has its own deadline and outlasts its caller. The last answer serves while the resolver does
// not respond, so the caller must check who has answered, as TLS does.
package hostname

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// lookupTimeout covers three name servers, each with the two attempts of five seconds that are the default.
	lookupTimeout = 30 * time.Second
	// freshAnswerWait is the time from the start of a lookup in which callers prefer its answer to the last one.
	// A failover spends it twice if the resolver has just fallen silent.
	freshAnswerWait = 5 * time.Millisecond
	// slowLookup is the duration from which a lookup counts as failing.
	slowLookup = 2 * time.Second
)

// Resolver is the part of net.Resolver that a Cache uses.
type Resolver interface {
	LookupHost(ctx context.Context, host string) ([]string, error)
}

// Cache holds the last answer for each name. The zero value uses the system's resolver.
type Cache struct {
	Resolver Resolver

	mu    sync.Mutex
	names map[string]*name
}

// name is the state of one host name. Cache.mu guards it.
type name struct {
	addresses []string // the last answer
	err       error    // of the last lookup
	slow      bool     // the last lookup took at least slowLookup
	began     time.Time
	running   chan struct{} // closed at the end of the running lookup; nil without one
}

// Lookup returns the addresses of host. It waits for the resolver only briefly if there is an earlier answer.
func (c *Cache) Lookup(ctx context.Context, host string) ([]string, error) {
	if !isName(host) {
		return []string{host}, nil
	}
	n, before := c.start(host)
	var useLast <-chan time.Time
	if before.addresses != nil {
		if before.slow {
			return before.addresses, nil
		}
		useLast = time.After(time.Until(before.began.Add(freshAnswerWait)))
	}
	select {
	case <-before.running:
	case <-useLast:
		return before.addresses, nil
	case <-ctx.Done():
		return nil, fmt.Errorf("looking up %s: %w", host, ctx.Err())
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if n.addresses == nil {
		return nil, n.err
	}
	return n.addresses, nil
}

func isName(host string) bool {
	_, err := netip.ParseAddr(host)
	return err != nil && host != ""
}

// start begins a lookup unless one is running. It returns the name, and a copy of its present state.
func (c *Cache) start(host string) (*name, name) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.names[host]
	if n == nil {
		if c.names == nil {
			c.names = map[string]*name{}
		}
		n = new(name)
		c.names[host] = n
	}
	if n.running == nil {
		n.running, n.began = make(chan struct{}), time.Now()
		go c.resolve(host, n) // ends within lookupTimeout
	}
	return n, *n
}

func (c *Cache) resolve(host string, n *name) {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	var resolver Resolver = net.DefaultResolver
	if c.Resolver != nil {
		resolver = c.Resolver
	}
	addresses, err := resolver.LookupHost(ctx, host)
	failure, _ := errors.AsType[*net.DNSError](err)
	c.mu.Lock()
	defer c.mu.Unlock()
	if isGone := failure != nil && failure.IsNotFound; err == nil || isGone {
		n.addresses = addresses
	}
	n.err, n.slow = err, time.Since(n.began) >= slowLookup
	close(n.running)
	n.running = nil
}

// Refresh starts a lookup of each host, so that there is a recent answer when the resolver fails. It forgets the
// other names, unless their lookups are running.
func (c *Cache) Refresh(hosts []string) {
	for _, host := range hosts {
		if isName(host) {
			c.start(host)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.names, func(host string, n *name) bool { return n.running == nil && !slices.Contains(hosts, host) })
}

// Warning names the hosts whose lookups fail or are slow. It is empty if there are none.
func (c *Cache) Warning(hosts []string) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	var parts []string
	for _, host := range slices.Compact(slices.Sorted(slices.Values(hosts))) {
		switch n := c.names[host]; {
		case n == nil:
		case n.err != nil:
			parts = append(parts, fmt.Sprintf("the lookup of %s fails: %s", host, reasonOf(n.err)))
		case n.slow, n.running != nil && time.Since(n.began) >= slowLookup:
			parts = append(parts, fmt.Sprintf("the lookup of %s takes over %s", host, slowLookup))
		}
	}
	return strings.Join(parts, "; ")
}

// reasonOf leaves out the address of the name server, because anybody can read a warning.
func reasonOf(err error) string {
	switch failure, _ := errors.AsType[*net.DNSError](err); {
	case failure != nil && failure.IsNotFound:
		return "no such host"
	case failure != nil && failure.IsTimeout:
		return "no name server answers"
	}
	return "the name server refuses it, or has an error"
}

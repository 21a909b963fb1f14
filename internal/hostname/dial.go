package hostname

import (
	"context"
	"net"
	"slices"
	"time"
)

// nextAddressDelay is the time after which the next address of a name is tried too, as in package net.
const nextAddressDelay = 300 * time.Millisecond

// Dial opens a TCP connection. The timeout begins after the lookup.
func (c *Cache) Dial(ctx context.Context, address string, timeout time.Duration) (net.Conn, error) {
	dialer := &net.Dialer{Timeout: timeout}
	host, port, err := net.SplitHostPort(address)
	if err != nil || !isName(host) {
		return dialer.DialContext(ctx, "tcp", address)
	}
	addresses, err := c.Lookup(ctx, host)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: err}
	}
	return c.dialAny(ctx, host, addresses, func(ctx context.Context, ip string) (net.Conn, error) {
		return dialer.DialContext(ctx, "tcp", net.JoinHostPort(ip, port))
	})
}

// DialContext is Dial for an http.Transport.
func (c *Cache) DialContext(ctx context.Context, _, address string) (net.Conn, error) {
	return c.Dial(ctx, address, lookupTimeout)
}

// dialFunc connects to one address of a name.
type dialFunc func(ctx context.Context, ip string) (net.Conn, error)

// dialResult is the outcome of a dialFunc.
type dialResult struct {
	ip   string
	conn net.Conn
	err  error
}

// dialAny returns the first connection that opens, or the error of the first address. While it waits, it looks the name
// up again and tries new addresses too: a member that has moved leaves an address at which nobody answers.
func (c *Cache) dialAny(ctx context.Context, host string, addresses []string, dial dialFunc) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results, returned := make(chan dialResult), make(chan struct{})
	defer close(returned)
	try := func(ip string) {
		conn, err := dial(ctx, ip)
		select {
		case results <- dialResult{ip, conn, err}:
		case <-returned:
			if err == nil {
				conn.Close()
			}
		}
	}

	var firstErr error
	addresses, answered := c.withLatest(host, addresses)
	for started, failures := 0, 0; failures < len(addresses); {
		if started < len(addresses) {
			go try(addresses[started])
			started++
		}
		select {
		case r := <-results:
			if r.err == nil {
				return r.conn, nil
			}
			if failures++; r.ip == addresses[0] {
				firstErr = r.err
			}
		case <-answered:
			addresses, answered = c.withLatest(host, addresses)
		case <-time.After(nextAddressDelay):
			c.start(host)
			addresses, answered = c.withLatest(host, addresses)
		}
	}
	return nil, firstErr
}

// withLatest returns addresses with those of the last answer appended, and a channel for the end of the running lookup,
// or nil.
func (c *Cache) withLatest(host string, addresses []string) (_ []string, answered <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.names[host]
	if n == nil {
		return addresses, nil
	}
	for _, ip := range n.addresses {
		if !slices.Contains(addresses, ip) {
			addresses = append(slices.Clip(addresses), ip)
		}
	}
	return addresses, n.running
}

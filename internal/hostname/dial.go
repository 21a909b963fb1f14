package hostname

import (
	"context"
	"net"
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
	hosts, err := c.Lookup(ctx, host)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: err}
	}
	return dialAny(ctx, dialer, hosts, port)
}

// DialContext is Dial for an http.Transport.
func (c *Cache) DialContext(ctx context.Context, _, address string) (net.Conn, error) {
	return c.Dial(ctx, address, lookupTimeout)
}

// dialAny returns the first connection that opens, or the error of the first host.
func dialAny(ctx context.Context, dialer *net.Dialer, hosts []string, port string) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	opened, failed, errs := make(chan net.Conn), make(chan struct{}, len(hosts)), make([]error, len(hosts))
	dial := func(i int) {
		conn, err := dialer.DialContext(ctx, "tcp", net.JoinHostPort(hosts[i], port))
		if err == nil {
			select {
			case opened <- conn:
				return
			case <-ctx.Done():
				conn.Close()
				err = ctx.Err()
			}
		}
		errs[i] = err
		failed <- struct{}{}
	}
	for started, failures := 0, 0; failures < len(hosts); {
		var tryNext <-chan time.Time
		if started < len(hosts) {
			go dial(started)
			started, tryNext = started+1, time.After(nextAddressDelay)
		}
		select {
		case conn := <-opened:
			return conn, nil
		case <-failed:
			failures++
		case <-tryNext:
		}
	}
	return nil, errs[0]
}

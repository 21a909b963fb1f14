package server

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/extauthz"
	"github.com/tokengrove/grove/httpapi/request"
)

// listenerConfig is one listener.
type listenerConfig struct {
	address       string
	tls           *listenerTLS // nil: plain HTTP
	timeouts      timeouts
	connections   connectionLimits
	proxies       httpapi.Proxies
	proxyProtocol proxyProtocol
	requests      request.Listener
	metricsOnly   metricsOnly
	restrictions  listenerRestrictions
	extAuthz      *extAuthzOptions // nil for a listener of the API
	latch         *devLatch        // nil except in a development cluster
}

// Defaults of the API's HTTP servers.
const (
	readHeaderTimeout = 10 * time.Second
	readTimeout       = 60 * time.Second
	writeTimeout      = 60 * time.Second
	idleTimeout       = 5 * time.Minute
	drainTimeout      = 5 * time.Second
	// maxHeaderBytes limits the memory that one request's headers can use.
	maxHeaderBytes = 64 << 10
)

func (in *instance) listen(cs []listenerConfig) ([]net.Listener, error) {
	var ls []net.Listener
	for _, c := range cs {
		l, err := net.Listen("tcp", c.address)
		if err != nil {
			for _, l := range ls {
				l.Close()
			}
			return nil, fmt.Errorf("listener %s: %w", c.address, ExplainStartError(err))
		}
		if c.extAuthz == nil {
			in.addrs = append(in.addrs, l.Addr().String())
		}
		limited := limitListener(l, c.connections, c.tls == nil && c.extAuthz == nil, in.log)
		limited.proxies.Addresses = slices.Concat(c.proxies.Addresses, c.proxyProtocol.balancers())
		l = c.proxyProtocol.wrap(limited, cmp.Or(c.timeouts.ReadHeader, readHeaderTimeout))
		if c.tls != nil {
			l = tls.NewListener(l, c.tls.config())
			in.tlsListeners = append(in.tlsListeners, c.tls)
		}
		ls = append(ls, l)
	}
	return ls, nil
}

func (in *instance) serve(l net.Listener, api http.Handler, c listenerConfig) {
	if c.latch != nil {
		api = c.latch.wrap(api)
	}
	h := c.restrictions.wrap(c.proxies.Handler(c.metricsOnly.wrap(api)))
	t := c.timeouts.withDefaults()
	c.requests.WriteTimeout = t.Write
	s := &http.Server{
		Handler: h, ReadHeaderTimeout: t.ReadHeader, ReadTimeout: t.Read, WriteTimeout: t.Write, IdleTimeout: t.Idle,
		BaseContext:    func(net.Listener) context.Context { return c.requests.Context() },
		ConnContext:    connectionContext,
		ConnState:      trackIdleness,
		MaxHeaderBytes: maxHeaderBytes,
		// Only the bytes are limited, and each value takes at least one.
		MaxHeaderValueCount: maxHeaderBytes,
		// WriteTimeout only resets a stream, and that frame cannot reach a client that reads nothing.
		HTTP2:    &http.HTTP2Config{WriteByteTimeout: t.Write},
		ErrorLog: in.log.StandardLogger(&hclog.StandardLoggerOptions{ForceLevel: hclog.Debug}),
	}
	if c.extAuthz != nil {
		s.Handler, s.Protocols = extauthz.NewHandler(api, c.extAuthz.Gateway), new(http.Protocols)
		s.Protocols.SetHTTP2(true)
		s.Protocols.SetUnencryptedHTTP2(c.tls == nil)
		in.log.Info("serving ext_authz", "address", l.Addr(), "gateway", c.extAuthz.Gateway)
	}
	s.Handler = watchClients(s.Handler)
	in.servers = append(in.servers, s)
	in.running.Go(func() {
		if err := s.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			in.failed <- fmt.Errorf("serving %s: %w", l.Addr(), err)
		}
	})
}

// stopServers closes the listeners, and waits for their requests until ctx ends.
func (in *instance) stopServers(ctx context.Context) (err error) {
	for _, s := range in.servers {
		if s.Shutdown(ctx) != nil { // timed out: drop the remaining connections
			err = errors.Join(err, s.Close())
		}
	}
	return err
}

func (t timeouts) withDefaults() timeouts {
	return timeouts{
		ReadHeader: cmp.Or(t.ReadHeader, readHeaderTimeout), Read: cmp.Or(t.Read, readTimeout),
		Write: cmp.Or(t.Write, writeTimeout), Idle: cmp.Or(t.Idle, idleTimeout),
	}
}

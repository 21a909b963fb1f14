package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptrace"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/test/grovetest"
)

// clientTimeout lies well above the request deadline of both products.
const clientTimeout = 3 * time.Minute

// clientCall is a prepared request.
type clientCall struct {
	method, path, token string
	body                any
	certificate         *tls.Certificate // of the client; nil: none
}

// answer is the outcome of a call.
type answer struct {
	status int     // 0: the connection failed
	text   string  // the body or the error
	millis float64 // until the answer
}

func (c clientCall) send(ctx context.Context, n *grovetest.Node) answer {
	start := time.Now()
	r, err := n.Call(ctx, c.method, c.path, c.token, c.body)
	if err != nil {
		r.Raw = err.Error()
	}
	return answer{r.Status, strings.TrimSpace(r.Raw), time.Since(start).Seconds() * 1000}
}

// trust returns the settings of a client that trusts the listener of o.
func (f *fixture) trust(o grovetest.Options) *tls.Config {
	text, err := os.ReadFile(o.CertificateFile)
	f.check(err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(text)
	return &tls.Config{RootCAs: roots}
}

// newClient returns client number i of a server. Each number has its own loopback address, as pods
// do, so that the limits of one address do not apply to all clients together.
func (f *fixture) newClient(i int, url string, config *tls.Config) *grovetest.Node {
	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 1, byte(i/250), byte(1+i%250))}}
	transport := &http.Transport{DialContext: dialer.DialContext, TLSClientConfig: config.Clone(), ForceAttemptHTTP2: true}
	f.Cleanup(transport.CloseIdleConnections)
	return &grovetest.Node{URL: url, Client: &http.Client{Transport: transport, Timeout: clientTimeout}}
}

// crowd is a set of simultaneous calls.
type crowd struct {
	sent    sync.WaitGroup // until every call is written or has failed
	ended   sync.WaitGroup
	waiting atomic.Int64
	answers []answer // complete after ended; their times count from the common start
}

// startCrowd sends all calls at once. The clients take turns.
func startCrowd(ctx context.Context, calls []clientCall, clients []*grovetest.Node) *crowd {
	c := &crowd{answers: make([]answer, len(calls))}
	c.sent.Add(len(calls))
	c.waiting.Store(int64(len(calls)))
	start := time.Now()
	for i := range calls {
		c.ended.Go(func() {
			sent := sync.OnceFunc(c.sent.Done)
			defer sent()
			trace := &httptrace.ClientTrace{WroteRequest: func(httptrace.WroteRequestInfo) { sent() }}
			c.answers[i] = calls[i].send(httptrace.WithClientTrace(ctx, trace), clients[i%len(clients)])
			c.answers[i].millis = time.Since(start).Seconds() * 1000
			c.waiting.Add(-1)
		})
	}
	return c
}

// printFailures prints the first answer with each status but 200.
func printFailures(trial string, answers []answer) {
	seen := map[int]bool{http.StatusOK: true}
	for _, a := range answers {
		if !seen[a.status] {
			fmt.Fprintf(os.Stderr, "%s: status %d: %.300s\n", trial, a.status, a.text)
		}
		seen[a.status] = true
	}
}

// describeEnds says how many calls have ended with each status, and when.
func describeEnds(answers []answer) string {
	times := map[int]samples{}
	for _, a := range answers {
		times[a.status] = append(times[a.status], a.millis)
	}
	var parts []string
	for _, status := range slices.Sorted(maps.Keys(times)) {
		outcome := fmt.Sprint("status ", status)
		if status == 0 {
			outcome = "a failed connection"
		}
		s := times[status]
		parts = append(parts, fmt.Sprintf("%s with %s after %s (%s to %s)",
			count(len(s)), outcome, millis(s.median()), millis(slices.Min(s)), millis(slices.Max(s))))
	}
	return strings.Join(parts, "; ")
}

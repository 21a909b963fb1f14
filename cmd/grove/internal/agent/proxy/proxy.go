// Package proxy serves the agent's listeners. It forwards requests to the server, adds the agent's
// token where the configuration says so, and caches leases.
package proxy

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"net/http/httputil"
	"path"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/vault/api"

	"github.com/tokengrove/grove/cmd/grove/internal/agent/config"
	"github.com/tokengrove/grove/cmd/grove/internal/agent/credential"
	"github.com/tokengrove/grove/cmd/grove/internal/agent/upstream"
	"github.com/tokengrove/grove/cmd/grove/internal/keepalive"
)

// Config connects the listeners to the rest of the agent.
type Config struct {
	config.Proxy
	Namespace string // of the agent
	Server    *upstream.Server
	Store     *credential.Store
	Retries   int // of a request for which no connection could be opened
	Log       hclog.Logger
	// Token waits for the first login and returns the current token, or "" if ctx ends first.
	Token func(ctx context.Context) string
	Quit  func()
}

const (
	// maxBuffered is the largest request that the proxy holds for a retry, or compares with earlier ones.
	// Larger ones stream.
	maxBuffered = 1 << 20
	// anySize is the limit for a response that the proxy must understand.
	anySize = math.MaxInt64 - 1
	// loginWait lets an application start together with its agent, also if the login is slow. It ends
	// before the usual timeout of a client, which would hide the reason.
	loginWait = 55 * time.Second
)

// Proxy handles the requests of all listeners.
type Proxy struct {
	cfg     Config
	reverse httputil.ReverseProxy
	cache   leaseCache
}

// New returns a Proxy.
func New(c Config) *Proxy {
	p := &Proxy{cfg: c, cache: leaseCache{store: c.Store, log: c.Log}}
	p.reverse = httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(c.Server.URL)
			r.Out.Header.Del("Accept-Encoding") // the proxy reads some responses
			p.prependNamespace(r.Out.Header)
		},
		Transport: p,
		ErrorLog:  c.Log.StandardLogger(&hclog.StandardLoggerOptions{ForceLevel: hclog.Debug}),
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			respondWithError(w, http.StatusBadGateway, "the agent cannot forward the request: "+err.Error())
		},
	}
	return p
}

// Serve serves a listener until ctx ends, and then gives its requests a moment to finish.
func (p *Proxy) Serve(ctx context.Context, l net.Listener, c config.Listener) error {
	server := &http.Server{
		Handler:           http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { p.handle(w, r, &c) }),
		ReadHeaderTimeout: 10 * time.Second, IdleTimeout: 5 * time.Minute, ErrorLog: p.reverse.ErrorLog,
		MaxHeaderValueCount: http.DefaultMaxHeaderBytes, // only the bytes are limited, as at the server
	}
	defer server.Close()
	ended := make(chan error, 1)
	go func() { ended <- server.Serve(l) }()
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
	}
	grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Second)
	defer cancel()
	_ = server.Shutdown(grace) // Close ends the remaining requests
	<-ended
	return nil
}

func (p *Proxy) handle(w http.ResponseWriter, r *http.Request, l *config.Listener) {
	quits := r.URL.Path == p.cfg.RoutePrefix()+"v1/quit" && l.AllowsQuit
	clears := r.URL.Path == "/agent/v1/cache-clear" || r.URL.Path == "/proxy/v1/cache-clear"
	switch {
	case l.RequiresHeader && r.Header.Get(api.RequestHeaderName) != "true":
		respondWithError(w, http.StatusPreconditionFailed,
			"missing '"+api.RequestHeaderName+"' header: this listener has require_request_header, so send it with the value true")
	case l.MetricsOnly, strings.HasPrefix(r.URL.Path, p.cfg.RoutePrefix()) && !quits && !clears:
		respondWithError(w, http.StatusNotFound, "this listener of the agent has no such route")
	case (quits || clears) && r.Method != http.MethodPost && r.Method != http.MethodPut:
		respondWithError(w, http.StatusMethodNotAllowed, "this route needs the method POST")
	case quits:
		p.cfg.Quit()
	case clears:
		p.clearCache(w, r)
	default:
		p.reverse.ServeHTTP(w, r)
	}
}

func respondWithError(w http.ResponseWriter, status int, message string) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	json.NewEncoder(w).Encode(map[string][]string{"errors": {message}})
}

// RoundTrip implements http.RoundTripper for the reverse proxy, whose copy of the request it changes.
func (p *Proxy) RoundTrip(r *http.Request) (*http.Response, error) {
	hasCredential := r.Header.Get(api.AuthHeaderName) != "" || r.Header.Get("Authorization") != ""
	if !p.cfg.AddsToken || hasCredential && !p.cfg.ForcesToken {
		return p.forward(r)
	}
	ctx, cancel := context.WithTimeout(r.Context(), loginWait)
	defer cancel()
	token := p.cfg.Token(ctx)
	if token == "" {
		return nil, fmt.Errorf("it has not logged in within %s, and its log has the cause", loginWait)
	}
	r.Header.Del("Authorization")
	r.Header.Set(api.AuthHeaderName, token)
	response, err := p.forward(r)
	if err == nil && strings.Contains(path.Clean(r.URL.Path), "/auth/token/") {
		hideToken(response, token)
	}
	return response, err
}

// hideToken blanks the agent's token and its accessor in the response to a lookup or a renewal.
func hideToken(response *http.Response, token string) {
	body, whole := peek(&response.Body, anySize)
	if !whole { // the part that has arrived may hold the token
		response.Body.Close()
		response.Body = io.NopCloser(failedReader{io.ErrUnexpectedEOF})
		return
	}
	type named struct {
		ID, Accessor string
		ClientToken  string `json:"client_token"`
	}
	var envelope struct{ Data, Auth named }
	_ = json.Unmarshal(body, &envelope) // other responses name no token
	for _, n := range []named{envelope.Data, envelope.Auth} {
		if n.ID == token || n.ClientToken == token {
			body = bytes.ReplaceAll(body, []byte(`"accessor":"`+n.Accessor+`"`), []byte(`"accessor":""`))
		}
	}
	for _, field := range []string{`"id":"`, `"client_token":"`} {
		body = bytes.ReplaceAll(body, []byte(field+token+`"`), []byte(field+`"`))
	}
	response.Body.Close()
	response.Body, response.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	response.Header.Del("Content-Length")
}

func (p *Proxy) forward(r *http.Request) (*http.Response, error) {
	body, whole := peek(&r.Body, maxBuffered)
	send := func() (*http.Response, error) {
		if !whole {
			return p.cfg.Server.RoundTrip(r)
		}
		response, err := p.send(r, body)
		if err == nil {
			p.observe(r, body, response)
		}
		return response, err
	}
	if !p.cfg.Caches {
		return send()
	}
	return p.cache.roundTrip(r, body, whole, send)
}

// send repeats only a request that cannot have reached the server.
func (p *Proxy) send(r *http.Request, body []byte) (*http.Response, error) {
	for retry := 0; ; retry++ {
		attempt := r.Clone(r.Context())
		if r.Body != nil {
			attempt.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(body)), nil }
			attempt.Body, _ = attempt.GetBody()
		}
		response, err := p.cfg.Server.RoundTrip(attempt)
		if op, ok := errors.AsType[*net.OpError](err); !ok || op.Op != "dial" || retry >= p.cfg.Retries ||
			!keepalive.Pause(r.Context(), upstream.Backoff(retry, 100*time.Millisecond, time.Second)) {
			return response, err
		}
	}
}

// peek reads the start of a body, and leaves all of it to be read again.
func peek(body *io.ReadCloser, limit int64) (start []byte, whole bool) {
	if *body == nil {
		return nil, true
	}
	start, err := io.ReadAll(io.LimitReader(*body, limit+1))
	rest := io.Reader(*body)
	if err != nil {
		rest = failedReader{err}
	}
	*body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(start), rest), *body}
	return start, err == nil && int64(len(start)) <= limit
}

type failedReader struct{ err error }

func (r failedReader) Read([]byte) (int, error) { return 0, r.err }

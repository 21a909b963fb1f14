package proxy

import (
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/vault/api"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/cmd/grove/internal/agent/config"
	"github.com/tokengrove/grove/cmd/grove/internal/agent/credential"
	"github.com/tokengrove/grove/cmd/grove/internal/agent/upstream"
)

// newProxy returns a caching proxy in front of a handler.
func newProxy(t *testing.T, handler http.HandlerFunc) *Proxy {
	backend := httptest.NewServer(handler)
	t.Cleanup(backend.Close)
	server, err := upstream.New(upstream.Config{
		Address: backend.URL, LoadTLS: func() (*tls.Config, error) { return &tls.Config{}, nil },
	})
	if err != nil {
		t.Fatal(err)
	}
	log := hclog.NewNullLogger()
	store := credential.NewStore(credential.Config{Client: server.Client, Log: log})
	t.Cleanup(store.Close)
	return New(Config{Proxy: config.Proxy{Caches: true}, Server: server, Store: store, Log: log})
}

// issuer answers logins and creations with the tokens t1, t2 and so on, and all other requests with 204.
func issuer(metadata string) http.HandlerFunc {
	var issued atomic.Int32
	return func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		if !isLogin(routeOf(r)) && !createsToken(routeOf(r)) {
			w.WriteHeader(http.StatusNoContent)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"auth":{"client_token":"t%d","renewable":true,"lease_duration":3600,"metadata":{"m":%q}}}`,
			issued.Add(1), metadata)
	}
}

func post(t *testing.T, p *Proxy, path, token, body string) {
	t.Helper()
	r, w := httptest.NewRequest("POST", path, strings.NewReader(body)), httptest.NewRecorder()
	r.Header.Set(api.AuthHeaderName, token)
	if p.handle(w, r, &config.Listener{}); w.Code >= 300 {
		t.Fatalf("%s: got %d %s, want success", path, w.Code, w.Body)
	}
}

func TestLargeLoginIsRenewed(t *testing.T) {
	large := strings.Repeat("x", maxBuffered+1)
	for name, c := range map[string]struct{ request, response string }{
		"request": {request: large}, "response": {response: large},
	} {
		p := newProxy(t, issuer(c.response))
		post(t, p, "/v1/auth/jwt/login", "", c.request+"amy")
		post(t, p, "/v1/auth/jwt/login", "", c.request+"bob")
		if got := len(p.cfg.Store.Select(isCached)); got != 2 {
			t.Errorf("large %s: got %d entries, want 2", name, got)
		}
	}
}

func TestCacheHoldsEachLoginUntilItsEnd(t *testing.T) {
	const logins = 1100
	p := newProxy(t, issuer(""))
	for i := range logins {
		post(t, p, "/v1/auth/approle/login", "", fmt.Sprint(i))
	}
	for _, step := range []struct {
		path, token, body string
		want              int
	}{
		{"/v1/auth/token/create", "t1", "", logins + 1},
		{"/v1/auth/token/create", "t1101", "", logins + 2},
		{"/v1/auth/token/revoke-self", "t1", "", logins - 1},
		{"/agent/v1/cache-clear", "", `{"type":"token","value":"t2"}`, logins - 2},
		{"/agent/v1/cache-clear", "", `{"type":"all"}`, 0},
	} {
		post(t, p, step.path, step.token, step.body)
		if got := len(p.cfg.Store.Select(isCached)); got != step.want {
			t.Errorf("%s %s: got %d entries, want %d", step.path, step.body, got, step.want)
		}
	}
}

func TestCacheWarnsOnceOfWhatItDoesNotRenew(t *testing.T) {
	var log cmdtest.Buffer
	p := newProxy(t, issuer(""))
	p.cache.log = hclog.New(&hclog.LoggerOptions{Output: &log})
	for _, step := range []struct {
		path, token, body string
		want              int
	}{
		{"/v1/auth/approle/login", "", "", 0},
		{"/v1/auth/token/create", "t1", "", 0},
		{"/v1/secret/shop", "foreign", "", 0},
		{"/v1/auth/token/create", "foreign", `{"display_name":"run"}`, 0},
		{"/v1/auth/token/create", "foreign", "", 1},
		{"/v1/auth/token/create", "foreign", "", 1},
	} {
		post(t, p, step.path, step.token, step.body)
		if got := strings.Count(log.String(), "does not renew"); got != step.want {
			t.Errorf("%+v: got %d warnings", step, got)
		}
	}
}

func TestEveryRouteNeedsTheRequestHeader(t *testing.T) {
	for _, program := range []config.Program{config.AgentProgram, config.ProxyProgram} {
		p := newProxy(t, issuer(""))
		p.cfg.Program, p.cfg.Quit = program, func() {}
		for _, path := range []string{
			p.cfg.RoutePrefix() + "v1/quit", "/agent/v1/cache-clear", "/proxy/v1/cache-clear", "/v1/secret/shop",
		} {
			for _, header := range []string{"", "true"} {
				w, r := httptest.NewRecorder(), httptest.NewRequest("POST", path, strings.NewReader(`{"type":"all"}`))
				r.Header.Set("X-Vault-Request", header)
				p.handle(w, r, &config.Listener{RequiresHeader: true, AllowsQuit: true})
				if refused := w.Code == http.StatusPreconditionFailed; refused != (header == "") {
					t.Errorf("%s with the header %q: got %d, want 412 exactly without the header", path, header, w.Code)
				}
			}
		}
	}
}

package httpapi_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi"
)

func TestForwardedClientAddress(t *testing.T) {
	t.Parallel()
	proxies := []string{"192.0.2.1", "2001:db8::/32"}
	strict := httpapi.Proxies{Addresses: proxies, RejectNotPresent: true, RejectNotAuthorized: true}
	lenient := httpapi.Proxies{Addresses: proxies}
	skips := func(n int) httpapi.Proxies { return httpapi.Proxies{Addresses: proxies, HopSkips: n} }
	const proxy, other = "192.0.2.1:77", "198.51.100.1:77"
	for name, c := range map[string]struct {
		proxies httpapi.Proxies
		remote  string
		header  []string
		want    string // the address that counts, or why the request is refused
	}{
		"no proxies":              {httpapi.Proxies{RejectNotPresent: true}, proxy, []string{"203.0.113.7"}, proxy},
		"of a proxy":              {strict, proxy, []string{"203.0.113.7"}, "203.0.113.7:77"},
		"of a prefix":             {strict, "[2001:db8::9]:77", []string{"2001:db9::1"}, "[2001:db9::1]:77"},
		"the last one":            {strict, proxy, []string{"10.0.0.1, 203.0.113.7"}, "203.0.113.7:77"},
		"of several lines":        {strict, proxy, []string{"203.0.113.7", "10.0.0.1"}, "10.0.0.1:77"},
		"behind two proxies":      {skips(1), proxy, []string{"10.0.0.1,203.0.113.7", "10.0.0.2"}, "203.0.113.7:77"},
		"behind too many":         {skips(2), proxy, []string{"10.0.0.1, 203.0.113.7"}, "hops to skip (2) would skip before earliest chain link (chain length 2)"},
		"with a port":             {strict, proxy, []string{"203.0.113.7:4711"}, "203.0.113.7:77"},
		"no address":              {strict, proxy, []string{"unknown"}, "unknown:77"},
		"missing":                 {strict, proxy, nil, "missing x-forwarded-for header"},
		"empty":                   {strict, proxy, []string{""}, "missing x-forwarded-for header"},
		"missing, and allowed":    {lenient, proxy, nil, proxy},
		"of somebody":             {strict, other, []string{"203.0.113.7"}, "client address not authorized for x-forwarded-for"},
		"of somebody, and no use": {lenient, other, []string{"203.0.113.7"}, other},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := httptest.NewRequest("GET", "/v1/auth/token/lookup-self", nil)
			r.RemoteAddr = c.remote
			if c.header != nil {
				r.Header["X-Forwarded-For"] = c.header
			}
			w := httptest.NewRecorder()
			c.proxies.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				w.Write([]byte(r.RemoteAddr))
				if r.RemoteAddr == other && r.Header["X-Forwarded-For"] != nil {
					t.Error("a header that nobody believes is handed on")
				}
			})).ServeHTTP(w, r)
			got := w.Body.String()
			if w.Code == http.StatusOK && got != c.want {
				t.Errorf("the client is %s, want %s", got, c.want)
			}
			if w.Code != http.StatusOK && (w.Code != http.StatusBadRequest || !strings.HasPrefix(got, `{"errors":["`) || !strings.Contains(got, c.want)) {
				t.Errorf("%d %s, want 400 with %q", w.Code, got, c.want)
			}
		})
	}
}

func TestOnlyStatusProbesNeedNoProxy(t *testing.T) {
	t.Parallel()
	strict := httpapi.Proxies{Addresses: []string{"198.51.100.1"}, RejectNotPresent: true, RejectNotAuthorized: true}
	handler := strict.Handler(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	for route, want := range map[string]int{
		"HEAD sys/health": 200, "GET sys/grove/cluster": 200, "GET sys/init": 200,
		"PUT sys/init": 400, "PUT sys/storage/raft/join": 400, "GET sys/grove/cluster/../seal": 400,
	} {
		method, path, _ := strings.Cut(route, " ")
		r, direct, forged := httptest.NewRequest(method, "/v1/"+path, nil), httptest.NewRecorder(), httptest.NewRecorder()
		handler.ServeHTTP(direct, r)
		r.Header.Set("X-Forwarded-For", "203.0.113.7")
		handler.ServeHTTP(forged, r)
		if direct.Code != want || forged.Code != 400 {
			t.Errorf("%s: got %d, and %d with an untrusted header; want %d and 400", route, direct.Code, forged.Code, want)
		}
	}
}

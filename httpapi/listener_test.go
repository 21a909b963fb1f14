package httpapi_test

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/request"
)

func TestListenerOptions(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	public, small := request.Listener{PublicMetrics: true}, request.Listener{MaxBody: 10}
	for _, c := range []struct {
		listener                  request.Listener
		method, path, token, body string
		want                      int
	}{
		{public, "GET", "sys/metrics", "", "", 200},
		{public, "GET", "sys/metrics?format=prometheus", "an expired token", "", 200},
		{public, "GET", "sys/grove/stats", "", "", 403},
		{small, "GET", "sys/metrics", "", "", 403},
		{request.Listener{NoMetrics: true, PublicMetrics: true}, "GET", "sys/metrics", apitest.RootID, "", 403},
		{small, "POST", "auth/token/create", apitest.RootID, `{"ttl":10}`, 200},
		{small, "POST", "auth/token/create", apitest.RootID, `{"ttl":100}`, 413},
		{request.Listener{MaxBody: -1}, "POST", "auth/token/create", apitest.RootID, `{"ttl":100}`, 200},
	} {
		r, w := httptest.NewRequestWithContext(c.listener.Context(), c.method, "/v1/"+c.path, strings.NewReader(c.body)), httptest.NewRecorder()
		r.Header.Set("X-Vault-Token", c.token)
		if s.Handler.ServeHTTP(w, r); w.Code != c.want {
			t.Errorf("%+v: got %d %s, want %d", c, w.Code, w.Body, c.want)
		}
	}
}

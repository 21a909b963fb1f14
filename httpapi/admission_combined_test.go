package httpapi_test

import (
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/client"
	"github.com/tokengrove/grove/test/combined"
)

// TestAdmissionOfCombinedRequests: in every state of a token, a part has the status, the gate, the charge,
// the rate and the audit records of the same request alone. So has a check that asks for a brief answer.
func TestAdmissionOfCombinedRequests(t *testing.T) {
	t.Parallel()
	check := &routeRequest{
		line: "POST sys/grove/authorize", body: `{"path": "app/shop/orders/7", "capability": "read"}`,
	}
	forEachState(t, parseMatrix(routeMatrix), func(t *testing.T, s *matrixServer, _ string) {
		alone, compared := s.Handler, 0
		compare := func(r *routeRequest, brief string) {
			want := s.observe(func() *apitest.Response { return s.send(r) })
			got := s.observe(func() *apitest.Response {
				s.Handler = combined.Handler{Next: alone, Brief: brief}
				defer func() { s.Handler = alone }()
				return s.send(r)
			})
			if got.outcome != want.outcome || got.gate != want.gate || got.response.Status != want.response.Status {
				t.Errorf("%s, brief %q: got %v at the gate %q with %d %.100q, want %v at %q with %d", r.line, brief,
					got.outcome, got.gate, got.response.Status, got.response.Raw, want.outcome, want.gate, want.response.Status)
			}
		}
		compare(check, "decision")
		compare(check, "caller")
		for _, r := range append([]*routeRequest{check}, s.routeRequests()...) {
			if method, path, _ := strings.Cut(r.line, " "); client.CombinedMethod(path) == method {
				compare(r, "")
				compared++
			}
		}
		if compared != 14 {
			t.Errorf("compared %d routes, want all 14 that can be combined", compared)
		}
	})
}

package httpapi

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/clusterapi"
	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/searchapi"
)

// TestUploadsAreNotCounted: a streamed upload does not count against the body memory. Only POST and
// PUT are uploads.
func TestUploadsAreNotCounted(t *testing.T) {
	t.Parallel()
	a := &router{node: &request.Node{Log: hclog.NewNullLogger()}, limits: newLimits(Limits{BodyBytes: 1})}
	a.register(routeTable(&clusterapi.API{}, &searchapi.API{}, nil, nil, nil), metric.New(func(func(metric.Metric)) {}))
	h := a.limitBodyMemory(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, _, err := field.ReadBody(w, r, field.MaxBody); err != nil {
			a.writeError(w, apierror.From(err))
		}
	}))
	long := `{"a":"` + strings.Repeat("x", limit.SmallBody) + `"}`
	for method, want := range map[string]int{"PUT": 200, "PATCH": 503} {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest(method, "/v1/sys/storage/raft/snapshot", strings.NewReader(long)))
		if w.Code != want {
			t.Errorf("%s: %d %s, want %d", method, w.Code, w.Body, want)
		}
	}
}

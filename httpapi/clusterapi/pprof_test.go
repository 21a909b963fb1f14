package clusterapi_test

import (
	"context"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestProfiles(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	for _, path := range []string{"sys/pprof/heap", "sys/pprof/profile?seconds=1", "sys/pprof/trace?seconds=1"} {
		if b := s.Get(rootID, path).Want(200).Raw; !strings.HasPrefix(b, "\x1f\x8b") && !strings.HasPrefix(b, "go 1.") {
			t.Errorf("%s: %.20q is no profile", path, b)
		}
	}
	if b := s.Get(rootID, "sys/pprof/goroutine?debug=1").Want(200).Raw; !strings.HasPrefix(b, "goroutine profile:") {
		t.Errorf("as text: %.20q", b)
	}
	s.Get(rootID, "sys/pprof/other").Refused(404, "no profile other: allocs, ")
	s.Get(rootID, "sys/pprof/profile?seconds=0").Refused(400, "at most 5m0s, not 0s")
	s.Get(rootID, "sys/pprof/profile?seconds=301").Refused(400, "at most 5m0s, not 5m1s")
	s.Get("", "sys/pprof/heap").Refused(403, "permission denied")
}

// deadlineRecorder records the write deadline that a handler sets.
type deadlineRecorder struct {
	*httptest.ResponseRecorder
	deadline time.Time
}

func (d *deadlineRecorder) SetWriteDeadline(t time.Time) error {
	d.deadline = t
	return nil
}

// TestLongProfile: a profile may take longer than the server's write timeout, and ends with its
// client's connection. The test is not parallel, because a process runs only one trace at a time.
func TestLongProfile(t *testing.T) {
	s := apitest.NewServer(t)
	ctx, disconnect := context.WithCancel(t.Context())
	disconnect()
	r := httptest.NewRequestWithContext(ctx, "GET", "/v1/sys/pprof/trace?seconds=120", nil)
	r.Header.Set("X-Vault-Token", rootID)
	w := &deadlineRecorder{ResponseRecorder: httptest.NewRecorder()}
	end := time.Now().Add(2 * time.Minute)
	s.Handler.ServeHTTP(w, r)
	if time.Now().After(end) {
		t.Error("the trace continued after the client had disconnected")
	}
	if w.Code != 200 || !w.deadline.After(end) {
		t.Errorf("status %d, write deadline %v; want 200 and a deadline after %v", w.Code, w.deadline, end)
	}
}

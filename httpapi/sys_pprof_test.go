package httpapi

import (
	"context"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func TestProfiles(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	for _, path := range []string{"sys/pprof/heap", "sys/pprof/profile?seconds=1", "sys/pprof/trace?seconds=1"} {
		if b := s.get(rootID, path).want(200).raw; !strings.HasPrefix(b, "\x1f\x8b") && !strings.HasPrefix(b, "go 1.") {
			t.Errorf("%s: %.20q is no profile", path, b)
		}
	}
	if b := s.get(rootID, "sys/pprof/goroutine?debug=1").want(200).raw; !strings.HasPrefix(b, "goroutine profile:") {
		t.Errorf("as text: %.20q", b)
	}
	s.get(rootID, "sys/pprof/other").refused(404, "no profile other: allocs, ")
	s.get(rootID, "sys/pprof/profile?seconds=0").refused(400, "at most 5m0s, not 0s")
	s.get(rootID, "sys/pprof/profile?seconds=301").refused(400, "at most 5m0s, not 5m1s")
	s.get("", "sys/pprof/heap").refused(403, "permission denied")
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
	s := newServer(t)
	ctx, disconnect := context.WithCancel(t.Context())
	disconnect()
	r := httptest.NewRequestWithContext(ctx, "GET", "/v1/sys/pprof/trace?seconds=120", nil)
	r.Header.Set("X-Vault-Token", rootID)
	w := &deadlineRecorder{ResponseRecorder: httptest.NewRecorder()}
	end := time.Now().Add(2 * time.Minute)
	s.handler.ServeHTTP(w, r)
	if time.Now().After(end) {
		t.Error("the trace continued after the client had disconnected")
	}
	if w.Code != 200 || !w.deadline.After(end) {
		t.Errorf("status %d, write deadline %v; want 200 and a deadline after %v", w.Code, w.deadline, end)
	}
}

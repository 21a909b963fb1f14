package load

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/tokengrove/grove/test/chaos/history"
	"github.com/tokengrove/grove/test/chaos/target"
)

func TestOutcomes(t *testing.T) {
	t.Parallel()
	for status, want := range map[int]history.Outcome{
		200: history.Applied, 204: history.Applied, 400: history.Refused, 403: history.Refused, 404: history.Refused, 422: history.Refused,
		500: history.Unknown, 502: history.Unknown, 503: history.Not,
	} {
		if got := parseResponse(status, []byte(`{"errors":["x"]}`)); got.outcome != want || got.answer.Error != "x" {
			t.Errorf("status %d: %s %q, want %s", status, got.outcome, got.answer.Error, want)
		}
	}
	if got := parseResponse(200, []byte(`{"auth":`)); got.outcome != history.Unknown {
		t.Errorf("half an answer is %s, want unknown", got.outcome)
	}
}

// TestOnce checks that a request is sent only once. If its connection breaks, the outcome is
// unknown. If the connection is refused, the request certainly had no effect.
func TestOnce(t *testing.T) {
	t.Parallel()
	var came atomic.Int32
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		// the first request is answered, so that the client reuses its connection
		if came.Add(1) > 1 {
			panic(http.ErrAbortHandler)
		}
	}))
	defer s.Close()
	w := newTransport([]target.Node{{Name: "a", URL: s.URL}, {Name: "b", URL: "http://" + closedAddress(t, s.Listener.Addr().String())}}, false)
	defer w.close()
	a := request{method: "GET", path: "auth/token/lookup-self", token: "x", key: "k"}
	if r := w.send(t.Context(), 0, a); r.outcome != history.Applied {
		t.Fatalf("%+v", r)
	}
	if r := w.send(t.Context(), 0, a); r.outcome != history.Unknown {
		t.Errorf("a broken connection is %s, want unknown", r.outcome)
	}
	if n := came.Load(); n != 2 {
		t.Errorf("the server got %d requests, want 2", n)
	}
	if r := w.send(t.Context(), 1, a); r.outcome != history.Not {
		t.Errorf("a node that is down is %s, want not", r.outcome)
	}
}

// closedAddress returns an address on which no server can listen during the test: the local address
// of a connection to server.
func closedAddress(t *testing.T, server string) string {
	t.Helper()
	c, err := net.Dial("tcp", server)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c.LocalAddr().String()
}

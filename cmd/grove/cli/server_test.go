package cli

import (
	"context"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/cmd/grove/process"
)

// testServer is a run of `grove server` in this process.
type testServer struct {
	addrs  []string // API
	root   string
	stderr *cmdtest.Buffer
	stdout *cmdtest.Buffer
	stop   context.CancelFunc
	code   chan int
}

// startServer starts a server and waits until it is ready.
func startServer(t *testing.T, vars map[string]string, hangup chan os.Signal, args ...string) *testServer {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	s := &testServer{stdout: &cmdtest.Buffer{}, stderr: &cmdtest.Buffer{}, stop: cancel, code: make(chan int, 1)}
	ready := make(chan struct{})
	env := &process.Env{
		DevMultiplier: 4,
		Stdin:         strings.NewReader(""), Stdout: s.stdout, Stderr: s.stderr, Getenv: func(k string) string { return vars[k] },
		NotifyHangup: func() <-chan os.Signal { return hangup },
		OnReady: func(addrs []string, root string) {
			s.addrs, s.root = addrs, root
			close(ready)
		},
	}
	go func() {
		s.code <- Run(ctx, append([]string{"server"}, args...), env)
		close(s.code)
	}()
	select {
	case <-ready:
	case code := <-s.code:
		cancel()
		t.Fatalf("the server ended with %d:\n%s", code, s.stderr)
	case <-time.After(cmdtest.Timeout):
		cancel()
		t.Fatalf("the server did not start:\n%s", s.stderr)
	}
	// The server must end before the folders that it writes to are removed. The first TempDir of a test
	// schedules the removal of all later ones, and clean-ups run in reverse order.
	t.TempDir()
	t.Cleanup(func() { s.stopAndWait(t) })
	return s
}

// startDevServer starts `grove server -dev` on free ports, with additional flags.
func startDevServer(t *testing.T, flags ...string) *testServer {
	t.Helper()
	return startServer(t, nil, nil, append([]string{"-dev", "-dev-listen-address=127.0.0.1:0"}, flags...)...)
}

// stopAndWait stops the server and expects exit code 0. Further calls have no effect.
func (s *testServer) stopAndWait(t *testing.T) {
	t.Helper()
	s.stop()
	select {
	case code := <-s.code:
		if code != 0 {
			t.Errorf("exit code %d:\n%s", code, s.stderr)
		}
	case <-time.After(cmdtest.Timeout):
		t.Fatalf("the server does not stop:\n%s", s.stderr)
	}
}

// outcomeUnknown appears in the response to a write that was interrupted by a leader change.
const outcomeUnknown = "is unknown"

// runWithRetry runs a client command and retries while there is no leader, because a busy machine
// can cause an election at any time. The command may therefore take effect twice.
func runWithRetry(t *testing.T, vars map[string]string, args ...string) (r result) {
	t.Helper()
	eventually(t, "an answer to grove "+args[0], func() bool {
		r = runCLI(t.Context(), vars, "", args...)
		return !strings.Contains(r.errOut, "Code: 503") && !strings.Contains(r.errOut, outcomeUnknown)
	})
	return r
}

// mustRun runs a client command that must succeed, and returns its output.
func mustRun(t *testing.T, addr, token string, args ...string) string {
	t.Helper()
	return mustRunWith(t, map[string]string{"VAULT_ADDR": addr, "VAULT_TOKEN": token}, args...)
}

func mustRunWith(t *testing.T, vars map[string]string, args ...string) string {
	t.Helper()
	r := runWithRetry(t, vars, args...)
	if r.code != 0 {
		t.Fatalf("grove %q at %s: code %d\n%s", args, vars["VAULT_ADDR"], r.code, r.errOut)
	}
	return r.out
}

// mustBeDenied runs a client command that the API must refuse.
func mustBeDenied(t *testing.T, addr, token string, args ...string) {
	t.Helper()
	r := runWithRetry(t, map[string]string{"VAULT_ADDR": addr, "VAULT_TOKEN": token}, args...)
	if r.code != 2 || !strings.Contains(r.errOut, "Code: 403") {
		t.Fatalf("grove %q at %s: %+v, want code 2 and a 403", args, addr, r)
	}
}

// eventually polls until ok.
func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.Now().Add(cmdtest.Timeout); !ok(); <-tick.C {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting for: %s", what)
		}
	}
}

// httpClient has its own transport. Closing any httptest.Server closes the idle connections of the
// default one, which can fail a request of a parallel test.
var httpClient = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 8}}

// cheapHash is a bcrypt hash of "pw" with the lowest cost, which keeps logins fast.
const cheapHash = "$2a$04$S/K1mJycPH.yixw0pEzgkOJdg1tnYxFlZQG6RXjlY26Z6JDrKqCLq"

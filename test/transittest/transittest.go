// Package transittest runs the key service of a transit seal on loopback.
//
// By default the service is a small server that follows the documented API of the transit engine. If
// GROVE_TRANSIT_SERVER names a binary of OpenBao or Vault, it is that program in development mode.
package transittest

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/tokengrove/grove/test/freeport"
)

// The mount, the key and a token that may use it.
const (
	Mount = "unseal"
	Key   = "grove"
	Token = "the-token-of-the-transit-seal"
)

// Server is a key service that a test can stop and resume at one address.
type Server struct {
	t       testing.TB
	addr    string
	engine  http.Handler
	observe atomic.Pointer[func(*http.Request)]

	mu      sync.Mutex
	running *http.Server
}

// Start runs a Server until the end of the test.
func Start(t testing.TB) *Server {
	t.Helper()
	port, err := freeport.Get(1)
	if err != nil {
		t.Fatal(err)
	}
	s := &Server{t: t, addr: fmt.Sprintf("127.0.0.1:%d", port), engine: newFakeEngine()}
	if binary := os.Getenv("GROVE_TRANSIT_SERVER"); binary != "" {
		s.engine = startRealEngine(t, binary)
	}
	s.Resume()
	t.Cleanup(s.Stop)
	return s
}

// Options returns the options of a seal block for this server.
func (s *Server) Options() map[string]string {
	return map[string]string{"address": "http://" + s.addr, "token": Token, "mount_path": Mount + "/", "key_name": Key}
}

// Block returns a seal block for this server.
func (s *Server) Block(disabled bool) string {
	return fmt.Sprintf("seal \"transit\" {\n  address = \"http://%s\"\n  token = %q\n  mount_path = \"%s/\"\n  "+
		"key_name = %q\n  disabled = %t\n}\n",
		s.addr, Token, Mount, Key, disabled)
}

// Observe makes the server call f before it answers a request. nil ends that.
func (s *Server) Observe(f func(*http.Request)) { s.observe.Store(&f) }

// GrantSeconds sets the lifetime that each renewal reports. It does not affect a real server.
func (s *Server) GrantSeconds(seconds int) {
	if e, isFake := s.engine.(*fakeEngine); isFake {
		e.mu.Lock()
		defer e.mu.Unlock()
		e.tokenSeconds = seconds
	}
}

// Stop closes the port and all connections. The keys remain.
func (s *Server) Stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running.Close()
}

// Resume opens the port after Stop.
func (s *Server) Resume() {
	s.t.Helper()
	l, err := net.Listen("tcp", s.addr)
	if err != nil {
		s.t.Fatal(err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running = &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if f := s.observe.Load(); f != nil && *f != nil {
			(*f)(r)
		}
		s.engine.ServeHTTP(w, r)
	})}
	go s.running.Serve(l) // until Stop
}

// RotateKey adds a version of the key, and makes the service refuse all versions below oldest.
func (s *Server) RotateKey(oldest int) {
	s.t.Helper()
	administer(s.t, s.engine, Mount+"/keys/"+Key+"/rotate", "{}")
	administer(s.t, s.engine, Mount+"/keys/"+Key+"/config", fmt.Sprintf(`{"min_decryption_version": %d}`, oldest))
}

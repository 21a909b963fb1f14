package upstream

import (
	"net/http"
	"sync"
	"time"
)

const maxIdleTime = time.Second

// freshTransport sends the agent's own requests over connections that are new or have just worked. An
// idle connection may have gone silent, and a credential can expire before a request on it times out.
type freshTransport struct {
	server *Server

	mu     sync.Mutex
	closed time.Time // when the idle connections were last closed
}

func (t *freshTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	t.mu.Lock()
	if time.Since(t.closed) >= maxIdleTime {
		t.server.Close()
		t.closed = time.Now()
	}
	t.mu.Unlock()
	return t.server.send(r)
}

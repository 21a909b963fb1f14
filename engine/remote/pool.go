package remote

import (
	"slices"
	"sync"
)

// maxServers is the capacity of a Pool, which serves all namespaces. A mount typically uses one or two servers.
const maxServers = 256

// Pool caches a client and its connections for each recently used server. It is safe for concurrent
// use.
type Pool struct {
	name string

	mu     sync.Mutex
	recent []*Server // most recently used last
}

// NewPool returns an empty pool. name describes its servers in errors, for example "the Kubernetes
// API".
func NewPool(name string) *Pool { return &Pool{name: name} }

// Get returns the server that o reaches at base, a result of ParseBase. ca holds the trusted CAs in
// PEM; empty means the system roots. Get fails only if ca is invalid.
func (s *Pool) Get(o *Outside, base, ca string) (*Server, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.IndexFunc(s.recent, func(r *Server) bool { return r.outside == o && r.base == base && r.ca == ca })
	if i >= 0 {
		found := s.recent[i]
		s.recent = append(slices.Delete(s.recent, i, i+1), found)
		return found, nil
	}
	created, err := newServer(o, s.name, base, ca)
	if err != nil {
		return nil, err
	}
	if len(s.recent) >= maxServers {
		s.recent[0].http.CloseIdleConnections()
		s.recent = slices.Delete(s.recent, 0, 1)
	}
	s.recent = append(s.recent, created)
	return created, nil
}

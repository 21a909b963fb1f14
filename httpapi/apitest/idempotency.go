package apitest

// KeyHeader is the header of a request that may be repeated.
const KeyHeader = "Idempotency-Key"

// CallTwice sends a request twice with one key and expects identical responses.
func (s *Server) CallTwice(method, id, path string, body any, key string) *Response {
	s.Helper()
	first := s.Call(method, id, path, body, KeyHeader, key)
	if first.Header.Get("Idempotency-Replayed") != "" {
		s.Errorf("%s: the first answer says it is replayed", first.What)
	}
	s.ExpectReplay(first, method, id, path, body, key)
	return first
}

// ExpectReplay repeats a request and expects the response a.
func (s *Server) ExpectReplay(a *Response, method, id, path string, body any, key string) {
	s.Helper()
	n := len(s.Store.Log)
	b := s.Call(method, id, path, body, KeyHeader, key)
	if b.Status != a.Status || b.Raw != a.Raw || b.Header.Get("X-Vault-Index") != a.Header.Get("X-Vault-Index") {
		s.Errorf("%s: again: %d %s index %s\nwant %d %s index %s",
			a.What, b.Status, b.Raw, b.Header.Get("X-Vault-Index"), a.Status, a.Raw, a.Header.Get("X-Vault-Index"))
	}
	if b.Header.Get("Idempotency-Replayed") != "true" {
		s.Errorf("%s: again: the answer does not say that it is replayed", a.What)
	}
	if len(s.Store.Log) != n {
		s.Errorf("%s: again: proposed %T", a.What, s.Store.Log[n])
	}
}

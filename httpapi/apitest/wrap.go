package apitest

import (
	"github.com/tokengrove/grove/fsm"
)

// WrapHeader is the header that asks for a wrapped response.
const WrapHeader = "X-Vault-Wrap-TTL"

// Wrapped requests wrapping and checks that the response has only the wrapping token.
func (s *Server) Wrapped(method, id, path string, body any, headers ...string) *Response {
	s.Helper()
	a := s.Call(method, id, path, body, append(headers, WrapHeader, "60")...).Want(200)
	return a.Is("data", nil).Is("auth", nil).Is("lease_id", "").Is("request_id", "").Is("warnings", nil).
		Is("mount_type", "").
		Is("wrap_info.ttl", 60).Is("wrap_info.creation_path", path)
}

// Unwrap asks for the response behind a wrapping token.
func (s *Server) Unwrap(id, wrapping string) *Response {
	s.Helper()
	return s.Post(id, "sys/wrapping/unwrap", Obj{"token": wrapping})
}

// TokenCount counts tokens.
func (s *Server) TokenCount() (n int) {
	s.Store.View(func(m *fsm.Machine) { n = int(m.Tokens().Count(m.Now(0))) })
	return n
}

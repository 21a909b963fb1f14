package apitest

import (
	"github.com/tokengrove/grove/engine/enginetest"
)

// CreateBob mounts userpass at a path and makes bob there.
func (s *Server) CreateBob(at string, more ...Obj) {
	s.Helper()
	s.Post(RootID, "sys/auth/"+at, Obj{"type": "userpass"}).Want(204)
	s.Post(RootID, "auth/"+at+"/users/bob", Merged(Obj{"password_hash": enginetest.CheapHash("pw")}, more...)).Want(204)
}

// Login logs bob in and returns the response.
func (s *Server) Login(at, password string) *Response {
	s.Helper()
	return s.Post("", "auth/"+at+"/login/bob", Obj{"password": password})
}

// CreateAppRole mounts approle at "m", makes a role and returns its role ID and a secret ID.
func (s *Server) CreateAppRole(role Obj) (roleID, secretID string) {
	s.Helper()
	s.Post(RootID, "sys/auth/m", Obj{"type": "approle"}).Want(204)
	s.Post(RootID, "auth/m/role/r", role).Want(204)
	return s.Get(RootID, "auth/m/role/r/role-id").Text("data.role_id"),
		s.Post(RootID, "auth/m/role/r/secret-id", nil).Want(200).Text("data.secret_id")
}

package sysapi_test

import (
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

// TestVisibleMounts: a token learns of the mounts that it may use, and of no others.
func TestVisibleMounts(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	const list = "sys/internal/ui/mounts"
	weak := s.Token(obj{"policies": arr{"default"}})
	s.Post(rootID, "sys/auth/people", obj{"type": "userpass"}).Want(204)
	s.Get(weak, list+"/cubbyhole/x/y").Want(200).Is("data.type", "cubbyhole").Is("data.path", "cubbyhole/").Is("data.options", nil)
	s.Get(weak, list+"/cubbyhole").Want(200).Is("data.path", "cubbyhole/")
	for _, path := range []string{"auth/people/users/amy", "nothing/here"} {
		s.Get(weak, list+"/"+path).Refused(403, "preflight capability check returned 403")
	}
	s.Get(rootID, list+"/auth/people/users/amy").Want(200).Is("data.path", "people/").Is("data.type", "userpass")
	s.Get("", list+"/cubbyhole/x").Refused(403, "permission denied")
	s.Get("hvs.unknown", list+"/cubbyhole/x").Refused(403, "permission denied")

	if a := s.Get(weak, list).Want(200); a.At("data.auth.people/") != nil || a.At("data.secret.cubbyhole/") == nil {
		t.Errorf("with the policy default: %s", a.Raw)
	}
	s.Get(rootID, list).Want(200).Is("data.auth.people/.type", "userpass")
	s.Get("", list).Want(200).Is("data.auth", obj{}).Is("data.secret", obj{})
	s.Post(rootID, "sys/auth/people/tune", obj{"listing_visibility": "unauth"}).Want(204)
	s.Get("", list).Want(200).Is("data.auth", obj{"people/": obj{"type": "userpass", "description": "", "options": obj{}}})

	once := s.Token(obj{"policies": arr{"default"}, "num_uses": 1})
	s.Get(once, list+"/cubbyhole/x").Want(200)
	s.WantUses(once, 1)
}

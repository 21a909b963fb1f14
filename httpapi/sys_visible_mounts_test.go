package httpapi

import (
	"testing"
)

// TestVisibleMounts: a token learns of the mounts that it may use, and of no others.
func TestVisibleMounts(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	const list = "sys/internal/ui/mounts"
	weak := s.token(obj{"policies": arr{"default"}})
	s.post(rootID, "sys/auth/people", obj{"type": "userpass"}).want(204)
	s.get(weak, list+"/cubbyhole/x/y").want(200).is("data.type", "cubbyhole").is("data.path", "cubbyhole/").is("data.options", nil)
	s.get(weak, list+"/cubbyhole").want(200).is("data.path", "cubbyhole/")
	for _, path := range []string{"auth/people/users/amy", "nothing/here"} {
		s.get(weak, list+"/"+path).refused(403, "preflight capability check returned 403")
	}
	s.get(rootID, list+"/auth/people/users/amy").want(200).is("data.path", "people/").is("data.type", "userpass")
	s.get("", list+"/cubbyhole/x").refused(403, "permission denied")
	s.get("hvs.unknown", list+"/cubbyhole/x").refused(403, "permission denied")

	if a := s.get(weak, list).want(200); a.at("data.auth.people/") != nil || a.at("data.secret.cubbyhole/") == nil {
		t.Errorf("with the policy default: %s", a.raw)
	}
	s.get(rootID, list).want(200).is("data.auth.people/.type", "userpass")
	s.get("", list).want(200).is("data.auth", obj{}).is("data.secret", obj{})
	s.post(rootID, "sys/auth/people/tune", obj{"listing_visibility": "unauth"}).want(204)
	s.get("", list).want(200).is("data.auth", obj{"people/": obj{"type": "userpass", "description": "", "options": obj{}}})

	once := s.token(obj{"policies": arr{"default"}, "num_uses": 1})
	s.get(once, list+"/cubbyhole/x").want(200)
	s.wantUses(once, 1)
}

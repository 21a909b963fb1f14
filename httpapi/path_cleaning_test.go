package httpapi_test

import (
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

// TestUnprintablePaths: unprintable paths are refused, because names end up in terminals and logs.
func TestUnprintablePaths(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	for _, name := range []string{"a%1B%5B2K", "a%0A", "a%7F", "a%C2%A0b", "%E2%80%AEa"} {
		s.Put(rootID, "sys/policies/acl/"+name, obj{"policy": `path "a" {}`}).Refused(400, "cannot be printed")
	}
	s.Put(rootID, "sys/policies/acl/caf%C3%A9%20b", obj{"policy": `path "a" {}`}).Want(204)
}

// TestOtherNamespaces: a request for another namespace has no effect on the root namespace.
func TestOtherNamespaces(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	for name, status := range map[string]int{"": 200, "/": 200, "root": 200, "root/": 200, "team-a": 404, "root/a": 404} {
		s.Call("POST", rootID, "auth/token/create", obj{"ttl": "1m"}, "X-Vault-Namespace", name).Want(status)
	}
}

// TestUncleanWrites: only a read gets a redirect that clients follow with a GET.
func TestUncleanWrites(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	for _, method := range []string{"POST", "PUT", "PATCH", "DELETE"} {
		for _, path := range []string{"cubbyhole//a", "cubbyhole/./a", "cubbyhole/b/../a", "/cubbyhole//a", "sys/leases/revoke-prefix/auth//", "../v1/cubbyhole/a"} {
			s.Call(method, rootID, path, obj{"a": "b"}).Refused(400, "doubled slash")
		}
		s.Call(method, rootID, "/cubbyhole/a?b=c", obj{"a": "b"}).Want(307).HasHeader("Location", "/v1/cubbyhole/a?b=c")
	}
	s.List(rootID, "cubbyhole//a").Want(307).HasHeader("Location", "/v1/cubbyhole/a")
	if len(s.Store.Log) > 0 {
		t.Errorf("proposed %T", s.Store.Log[0])
	}
}

// TestUncleanPaths: as in Vault, unclean reads are redirected and writes to a folder are refused.
func TestUncleanPaths(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	if a := s.Get(rootID, "auth/token//lookup-self").Want(301); a.Header.Get("Location") != "/v1/auth/token/lookup-self" || a.Raw != "" {
		t.Errorf("two slashes: %v, %q", a.Header, a.Raw)
	}
	for _, path := range []string{"auth/token/create/", "sys/policies/acl/", "cubbyhole/a/", "nowhere/"} {
		for _, id := range []string{rootID, ""} {
			s.Post(id, path, obj{}).Refused(400, "cannot write to a path ending in '/'")
		}
	}
}

package httpapi

import (
	"net/url"
	"testing"
)

func TestCleanRedirect(t *testing.T) {
	t.Parallel()
	for asked, want := range map[string]string{
		"/v1/auth/token/lookup-self":       "",
		"/v1/auth/token/roles/":            "",
		"/v1/auth/token/create/.a..b":      "",
		"/v1/auth/token/roles/..%2Fx":      "",
		"/v1/cubbyhole/a%2F%2Fb":           "",
		"/v1/auth//token/roles/?list=true": "/v1/auth/token/roles/?list=true",
		"//v1/sys/health":                  "/v1/sys/health",
		"//elsewhere.example/..":           "/",
		"/v1/auth/./token/../x":            "/v1/auth/x",
		"/v1//a%2Fb":                       "/v1/a%2Fb",
	} {
		u, err := url.Parse("http://grove" + asked)
		if err != nil {
			t.Fatal(err)
		}
		if got := cleanRedirect(u); got != want {
			t.Errorf("%s: %q, want %q", asked, got, want)
		}
	}
}

// TestUnprintablePaths: unprintable paths are refused, because names end up in terminals and logs.
func TestUnprintablePaths(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	for _, name := range []string{"a%1B%5B2K", "a%0A", "a%7F", "a%C2%A0b", "%E2%80%AEa"} {
		s.put(rootID, "sys/policies/acl/"+name, obj{"policy": `path "a" {}`}).refused(400, "cannot be printed")
	}
	s.put(rootID, "sys/policies/acl/caf%C3%A9%20b", obj{"policy": `path "a" {}`}).want(204)
}

// TestOtherNamespaces: a request for another namespace has no effect on the root namespace.
func TestOtherNamespaces(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	for name, status := range map[string]int{"": 200, "/": 200, "root": 200, "root/": 200, "team-a": 400, "root/a": 400} {
		s.call("POST", rootID, "auth/token/create", obj{"ttl": "1m"}, "X-Vault-Namespace", name).want(status)
	}
}

// TestUncleanPaths: as in Vault, unclean paths are redirected and writes to a folder are refused.
func TestUncleanPaths(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	if a := s.get(rootID, "auth/token//lookup-self").want(301); a.header.Get("Location") != "/v1/auth/token/lookup-self" || a.raw != "" {
		t.Errorf("two slashes: %v, %q", a.header, a.raw)
	}
	for _, path := range []string{"auth/token/create/", "sys/policies/acl/", "cubbyhole/a/", "nowhere/"} {
		for _, id := range []string{rootID, ""} {
			s.post(id, path, obj{}).refused(400, "cannot write to a path ending in '/'")
		}
	}
}

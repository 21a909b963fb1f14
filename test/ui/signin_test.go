package ui

import "testing"

func TestSignInWithToken(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	b := s.browse(s.Root)
	b.open("/ui/sign-in")
	b.fill("#token", s.Root)
	b.follow("main button")
	b.waitLive()
	b.audit("cluster")
}

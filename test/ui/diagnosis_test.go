package ui

import (
	"strings"
	"testing"
)

func TestHomeShowsFindingsOnlyToAdministrators(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	s.signIn(s.Root).get("/ui/home").want(200, "needs attention", "No audit device is enabled", "grove audit enable").
		wantNo(">Passed<", "revocations, ", `id="team"`)
	holder := s.api("POST", "auth/token/create", obj{"policies": []string{"default"}}).Text("auth", "client_token")
	if body := s.signIn(holder).get("/ui/home").want(200).Body; strings.Contains(body, "checks passed") {
		t.Errorf("got a diagnosis on the page of a holder:\n%s", body)
	}
}

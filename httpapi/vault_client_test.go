package httpapi

import (
	"testing"
)

// TestLocalMounts: the local flag is read back as written, which Terraform requires.
func TestLocalMounts(t *testing.T) {
	t.Parallel()
	s := newServer(t, allEngines)
	s.post(rootID, "sys/mounts/db", obj{"type": "database", "local": true}).refused(400, "once all servers run this release")
	s.raiseClusterVersion()
	s.post(rootID, "sys/mounts/db", obj{"type": "database", "local": true}).want(204)
	s.post(rootID, "sys/auth/people", obj{"type": "userpass", "local": true}).want(204)
	s.get(rootID, "sys/mounts/db").is("data.local", true)
	s.get(rootID, "sys/auth/people").is("data.local", true)
	s.get(rootID, "sys/auth/token").is("data.local", false)
}

// TestTeamWithoutMapping: reading it is no error.
func TestTeamWithoutMapping(t *testing.T) {
	t.Parallel()
	s := newServer(t, allEngines)
	s.post(rootID, "sys/auth/github", obj{"type": "github"}).want(204)
	a := s.get(rootID, "auth/github/map/teams/ops").want(200)
	if data, ok := a.body["data"]; !ok || data != nil {
		t.Errorf("got %s, want data null", a.raw)
	}
}

package httpapi_test

import (
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

// TestLocalMounts: the local flag is read back as written, which Terraform requires.
func TestLocalMounts(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines)
	s.Post(rootID, "sys/mounts/db", obj{"type": "database", "local": true}).Refused(400, "once all servers run this release")
	s.RaiseClusterVersion()
	s.Post(rootID, "sys/mounts/db", obj{"type": "database", "local": true}).Want(204)
	s.Post(rootID, "sys/auth/people", obj{"type": "userpass", "local": true}).Want(204)
	s.Get(rootID, "sys/mounts/db").Is("data.local", true)
	s.Get(rootID, "sys/auth/people").Is("data.local", true)
	s.Get(rootID, "sys/auth/token").Is("data.local", false)
}

// TestTeamWithoutMapping: reading it is no error.
func TestTeamWithoutMapping(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines)
	s.Post(rootID, "sys/auth/github", obj{"type": "github"}).Want(204)
	a := s.Get(rootID, "auth/github/map/teams/ops").Want(200)
	if data, ok := a.Body["data"]; !ok || data != nil {
		t.Errorf("got %s, want data null", a.Raw)
	}
}

package ui

import (
	_ "embed"
	"testing"
)

//go:embed testdata/live.js
var liveScript string

func TestScriptsOfLiveUpdates(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	b := s.browse(s.Root)
	b.open("/ui/missing")
	b.audit("not-found")
	for _, failure := range evaluate[[]string](b, liveScript) {
		t.Errorf("not true: %s", failure)
	}

	// A page without a stream checks its session when it becomes visible, and periodically.
	s.api("POST", "auth/token/revoke-self", nil)
	b.waitFor(`document.dispatchEvent(new Event("visibilitychange"))`)
	b.waitText("Your token was revoked")
}

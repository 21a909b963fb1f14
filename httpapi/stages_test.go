package httpapi_test

import (
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
)

// TestOrderOfStages: at every entrance, the health of the node comes before the role of its cluster, and
// both come before the gates.
func TestOrderOfStages(t *testing.T) {
	t.Parallel()
	for _, path := range []string{"auth/token/create", "auth/userpass/login/amy", "sys/grove/authorize"} {
		t.Run(path, func(t *testing.T) {
			s, health := apitest.NewServer(t), &fakeHealth{refusal: fsm.Errorf(fsm.Unavailable, "cut off")}
			s.Configure(func(c *httpapi.Config) { c.Health, c.Archive = health, interruptedArchive{} })
			s.Post("unknown", path, chargedCheck).Refused(503, "cut off")
			health.refusal = nil
			s.Post("unknown", path, chargedCheck).Refused(503, "replaced")
		})
	}
}

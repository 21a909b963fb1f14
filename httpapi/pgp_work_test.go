package httpapi_test

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/limit"
)

// The check of a stranger's key passes while the only slot for long work is taken, so it cannot take that slot.
func TestPGPKeysOfStrangersNeedNoSlotOfTokenHolders(t *testing.T) {
	t.Parallel()
	s, scheduler := apitest.NewBareServer(t), limit.NewScheduler(2, 64, time.Second)
	httpapi.NodeOf(s.Handler).Engines.Scheduler = scheduler
	release, err := scheduler.AcquireBackground(t.Context(), engine.LongWork)
	if err != nil {
		t.Fatal(err)
	}
	defer release()
	s.Put("", "sys/init", map[string]any{"root_token_pgp_key": "x"}).Refused(400, "not an OpenPGP public key")
}

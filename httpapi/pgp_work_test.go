package httpapi_test

import (
	"testing"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/apitest"
)

// The check of a stranger's key passes while long work has the only processor, so it is not in that queue.
func TestPGPKeysOfStrangersNeedNoSlotOfTokenHolders(t *testing.T) {
	t.Parallel()
	s := apitest.NewBareServer(t)
	defer occupyProcessor(s, engine.LongWork).End()
	s.Put("", "sys/init", map[string]any{"root_token_pgp_key": "x"}).Refused(400, "not an OpenPGP public key")
}

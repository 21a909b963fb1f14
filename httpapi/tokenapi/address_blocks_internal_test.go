package tokenapi

import (
	"testing"

	"github.com/tokengrove/grove/engine"
)

func TestBlocksWithinAgreesWithTheEngines(t *testing.T) {
	t.Parallel()
	blocks := []string{
		"0.0.0.0/0", "10.0.0.0/8", "10.1.2.3/16", "10.1.2.3", "10.2.0.0/24", "::/0", "2001:db8::/32", "2001:db8::1",
		"::ffff:10.1.2.3", "invalid",
	}
	for _, inner := range blocks {
		for _, outer := range blocks {
			a, b := []string{inner}, []string{outer}
			if got, want := len(blocksWithin(a, b)) == 1, engine.CIDRsWithin(a, b); got != want {
				t.Errorf("%s is within %s: got %v, want %v", inner, outer, got, want)
			}
		}
	}
}

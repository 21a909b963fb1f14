package tokencrypto

import (
	"sync"
	"testing"

	"github.com/tokengrove/grove/fsm/token"
)

// TestHasher: Hasher agrees with Salt.Hash under concurrent and repeated use.
func TestHasher(t *testing.T) {
	t.Parallel()
	salt := token.Salt{1, 2, 3}
	h := &Hasher{Salt: salt}
	ids := []token.ID{"", "hvs.abc", "s", token.ID(make([]byte, 1000)), "hvs.0123456789012345678901234"}
	var all sync.WaitGroup
	for range 4 {
		all.Go(func() {
			for range 200 {
				for _, id := range ids {
					if got, want := h.Hash(id), salt.Hash(id); got != want {
						t.Errorf("hash of %q is %x, want %x", id, got, want)
					}
				}
			}
		})
	}
	all.Wait()
	if (&Hasher{Salt: token.Salt{9}}).Hash("a") == h.Hash("a") {
		t.Error("two salts give one hash")
	}
}

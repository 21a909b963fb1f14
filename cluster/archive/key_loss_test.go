package archive

import (
	"errors"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cluster/seal"
)

func TestOnlyTheSealKeyOpensAnArchiveWithoutKeyFiles(t *testing.T) {
	inEachStore(t, func(t *testing.T, store Store) {
		h, ctx := startHistory(t, store), t.Context()
		unsealKeys := h.addUnsealKeys()
		h.ship(1)
		for _, name := range must(store.List(ctx, keyFolder)) {
			h.check(store.Delete(ctx, keyFolder+"/"+name))
		}
		h.check(store.Delete(ctx, keyFolder))

		_, err := Open(ctx, store, Keys{Unseal: unsealKeys})
		if !errors.Is(err, ErrLocked) || !strings.Contains(err.Error(), store.URL(keyFolder)+" are missing") {
			t.Fatalf("got %v, want an error about the key files", err)
		}
		h.archive = h.open(Keys{Seal: []seal.Key{h.openers.Key}})
		h.wantState(must(h.archive.Replay(ctx, Target{})), h.moment())
		if _, err := h.archive.VerifyKeys(ctx); !isDamage(err) {
			t.Errorf("got %v, want a verification that fails", err)
		}
		h.elect()
		h.wantState(must(h.open(Keys{Unseal: unsealKeys}).Replay(ctx, Target{})), h.moment())
	})
}

package kvapi

import (
	"errors"
	"testing"

	"github.com/tokengrove/grove/fsm/token"
)

func TestWaitsAreLimited(t *testing.T) {
	var w waitCounts
	enter := func(h token.Hash, want error) {
		t.Helper()
		if err := w.enter(h); !errors.Is(err, want) {
			t.Fatalf("with %d waits: got %v, want %v", w.total, err, want)
		}
	}
	for i := range maxNodeWaits {
		enter(token.Hash{byte(i / maxTokenWaits)}, nil)
	}
	full, other := token.Hash{0}, token.Hash{0, 1}
	enter(full, errTokenWaits)
	enter(other, errNodeWaits)
	w.leave(full)
	enter(other, nil)
}

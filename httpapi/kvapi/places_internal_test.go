package kvapi

import (
	"fmt"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/limit"
)

func TestWaitsOfOneHolderGrowWithTheMemory(t *testing.T) {
	t.Parallel()
	for memory, want := range map[int64]int{0: 2048, 1 << 30: 5000, 10 << 30: 50_000} {
		places := limit.NewPlaces(waitPlaces(memory))
		for places.Enter(limit.Share{Tree: [16]byte{1}}, 1) == nil {
		}
		if got := places.Taken(); got < want {
			t.Errorf("with %d bytes, a holder gets %d waits, want at least %d", memory, got, want)
		}
	}
}

func TestPatchesOfDifferentSecretsDoNotWait(t *testing.T) {
	t.Parallel()
	p := newPatchTurns()
	for i := range 5000 {
		path := fsm.SecretPath{Name: fmt.Sprint(i)}
		select {
		case p.join(path) <- struct{}{}:
		default:
			t.Fatalf("the turn of secret %d is taken", i)
		}
		if len(p.join(path)) != 1 {
			t.Fatalf("a second patch of secret %d finds the turn free", i)
		}
	}
	for i := range 2 * 5000 {
		p.leave(fsm.SecretPath{Name: fmt.Sprint(i / 2)})
	}
	if len(p.turns) != 0 {
		t.Errorf("%d turns remain, want none", len(p.turns))
	}
}

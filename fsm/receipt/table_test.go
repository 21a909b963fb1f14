package receipt

import (
	"iter"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/tokengrove/grove/fsm/token"
)

func TestFrozenCopiesKeepTheirReceipts(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var table Table
	var now token.Instant
	var model []Receipt
	var frozen []iter.Seq[Receipt]
	var wanted [][]Receipt
	sizes := []int{0, 1, 7, chunkLen - 1, chunkLen, chunkLen + 1, 2 * chunkLen}
	for range 100 {
		for range sizes[random.IntN(len(sizes))] {
			now++
			r := Receipt{Key: Key{byte(now), byte(now >> 8), byte(now >> 16)}, At: now, Bytes: receiptBytes}
			table.Add(r.Key, now, nil)
			model = append(model, r)
		}
		drop := min(len(model), sizes[random.IntN(len(sizes))])
		table.DropExpired(now.Add(Lifetime), drop)
		for i, r := range model {
			if got, want := table.Has(r.Key, now), i >= drop; got != want {
				t.Fatalf("Has of receipt %d after dropping %d: got %v, want %v", i, drop, got, want)
			}
		}
		model = model[drop:]
		frozen, wanted = append(frozen, table.Freeze()), append(wanted, model)
	}
	for i, want := range wanted {
		if got := slices.Collect(frozen[i]); !slices.Equal(got, want) {
			t.Errorf("copy %d differs: got %d receipts, want %d", i, len(got), len(want))
		}
	}
}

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

func TestFullTableEvictsTheTeamWithTheMost(t *testing.T) {
	const limit = 100 * 2 * receiptBytes
	var table, restored Table
	table.AddFor("blue", Key{0, 1}, 1, nil)
	table.Add(Key{0, 2}, 2, nil)
	for i := range byte(200) {
		table.Trim(limit)
		table.AddFor("red", Key{i}, 3, nil)
	}
	for r := range table.Freeze() {
		if err := restored.Restore(r); err != nil {
			t.Fatal(err)
		}
	}
	for _, table := range []*Table{&table, &restored} {
		table.Trim(limit / 2)
		for key, want := range map[Key]bool{{0, 1}: true, {0, 2}: true, {0}: false, {199}: true} {
			if got := table.Has(key, 3); got != want {
				t.Errorf("Has(%v): got %t, want %t", key[:2], got, want)
			}
		}
		table.DropExpired(token.Instant(2).Add(Lifetime), limit)
		if got := len(slices.Collect(table.Freeze())); got != 48 {
			t.Errorf("got %d receipts after the first two have expired, want 48", got)
		}
	}
}

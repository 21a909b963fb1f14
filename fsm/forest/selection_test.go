package forest

import (
	"fmt"
	"math/bits"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm/token"
)

func selectRevocation(t *testing.T, f *Forest, text string) *Revocation {
	t.Helper()
	revocation := f.LiveView(1).NewRevocation(1)
	if err := revocation.AddMatches(mustParseFilter(t, text), Environment{Now: 1}); err != nil {
		t.Fatal(err)
	}
	revocation.AddDescendants()
	return revocation
}

func wantMarkingOrder(t *testing.T, f *Forest, want []token.Hash) {
	t.Helper()
	check(t, f)
	var got []token.Hash
	for row := range f.Freeze().RevokedTokens {
		got = append(got, row.Token)
	}
	if !slices.Equal(got, want) {
		t.Fatalf("the snapshot lists %v, want %v", got, want)
	}
	for i, h := range want {
		f.SetRevocations().Apply(1)
		if state := f.nodes.get(f.Find(h)).state; state != Revoking {
			t.Fatalf("token %d is in state %d after its step, want %d", i, state, Revoking)
		}
	}
}

func TestRevokedSetIsMarkedOldestFirst(t *testing.T) {
	t.Parallel()
	const tokens = 600
	f, random := New(), rand.New(rand.NewPCG(1, 2))
	for n := range tokens {
		mustInsert(t, f, plainRecord(n, "p", 0), 0)
	}
	var want []token.Hash
	for _, n := range random.Perm(tokens) { // each new token takes a random slot
		f.UndoInsert(f.Find(hashOf(n)))
		f.nextSeq += random.Uint64N(1 << random.IntN(50))
		mustInsert(t, f, plainRecord(n, "p", 0), 0)
		want = append(want, hashOf(n))
	}
	f.SetRevocations().Add(selectRevocation(t, f, `path == "p"`))
	wantMarkingOrder(t, f, want)
}

func TestReusedSlotIsMarkedWithItsOwnSet(t *testing.T) {
	t.Parallel()
	f := New()
	slot := mustInsert(t, f, plainRecord(0, "p", 0), 0)
	mustInsert(t, f, plainRecord(1, "p", 0), 0)
	f.SetRevocations().Add(selectRevocation(t, f, `path == "p"`))
	f.Revoke(slot)
	f.Reclaim(1)
	if got := mustInsert(t, f, plainRecord(2, "p", 0), 0); got != slot || !f.Alive(got, 1) {
		t.Fatalf("the new token has slot %d, alive: %t, want it alive in slot %d", got, f.Alive(got, 1), slot)
	}
	f.SetRevocations().Add(selectRevocation(t, f, `path == "p"`))
	wantMarkingOrder(t, f, []token.Hash{hashOf(1), hashOf(2)})
}

// TestSummaryBeyondOneByte uses counts and lengths of texts at which a second byte is needed.
func TestSummaryBeyondOneByte(t *testing.T) {
	t.Parallel()
	f := New()
	var want []NameCount
	for _, size := range []int{513, 256, 255, 128, 127} {
		text := strings.Repeat("a", size)
		for range size {
			for _, team := range []string{"red", "blue"} {
				rec := plainRecord(f.Len(), "p", 0)
				rec.Policies, rec.DisplayName, rec.Meta = []string{text}, text, map[string]string{text: "red", "team": team}
				mustInsert(t, f, rec, 0)
			}
		}
		want = append(want, NameCount{text, uint64(size)})
	}
	if got := selectRevocation(t, f, `meta.team == "red"`).Summarize(10).Policies; !slices.Equal(got, want) {
		t.Errorf("got the policies %.5v, want %.5v", got, want)
	}
}

// TestSimilarLabelsHaveIndependentBits compares with random bits, of which two labels share 0.26.
func TestSimilarLabelsHaveIndependentBits(t *testing.T) {
	t.Parallel()
	const pairs = 2000
	shared := 0
	for n := range pairs {
		shared += bits.OnesCount32(uint32(labelBits(fmt.Sprint("team-", n)) & labelBits(fmt.Sprint("team-", n+1))))
	}
	if got := float64(shared) / pairs; got > 0.33 {
		t.Errorf("consecutive names share %.2f bits on average, want at most 0.33", got)
	}
}

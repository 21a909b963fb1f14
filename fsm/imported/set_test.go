package imported

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestSetEqualsASortedListAndKeepsItsCopies(t *testing.T) {
	random := rand.NewChaCha8([32]byte{1})
	marks := make([]Mark, 6000)
	for i := range marks {
		random.Read(marks[i][i%2*14:]) // half of them share a long prefix
	}
	slices.SortFunc(marks, func(a, b Mark) int { return bytes.Compare(a[:], b[:]) })
	marks = slices.Compact(marks)

	var all, early Set
	order := rand.New(random).Perm(len(marks))
	for n, i := range order {
		if all = all.With(marks[i]).With(marks[i]); n == 999 {
			early = all
		}
	}
	if got := slices.Collect(all.All); !slices.Equal(got, marks) || all.Len() != len(marks) {
		t.Errorf("the set has %d marks and yields %d, want %d in order", all.Len(), len(got), len(marks))
	}
	for n, i := range order {
		if !all.Has(marks[i]) || early.Has(marks[i]) != (n < 1000) {
			t.Fatalf("mark %d: in the set %v, in its copy of 1,000 marks %v", n, all.Has(marks[i]), early.Has(marks[i]))
		}
	}
}

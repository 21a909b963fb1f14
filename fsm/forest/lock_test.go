package forest

import (
	"maps"
	"math/rand/v2"
	"testing"
)

// TestToggleCoverAgreesWithAMap toggles tokens on two pages of the set, and tokens that are younger than the set.
func TestToggleCoverAgreesWithAMap(t *testing.T) {
	const older, younger = 64*setPageWords + 100, 50
	f := New()
	var refs []Ref
	insert := func(count int) {
		for range count {
			r, err := f.Insert(plainRecord(len(refs)+1, "auth/token/create", 0), 0)
			if err != nil {
				t.Fatal(err)
			}
			refs = append(refs, r)
		}
	}
	insert(older)
	lock := Lock{Covered: f.TokenSet(f.LiveView(0).NewRevocation(0))}
	insert(younger)

	type version struct {
		lock    Lock
		covered map[Ref]bool
	}
	var versions []version
	covered, random := map[Ref]bool{}, rand.New(rand.NewPCG(1, 2))
	for range 400 {
		r := refs[len(refs)-1-random.IntN(200)]
		lock = lock.ToggleCover(f.Token(r))
		covered[r] = !covered[r]
		versions = append(versions, version{lock, maps.Clone(covered)})
	}
	for i, v := range versions { // a later toggle must not change an earlier version, which a Frozen may hold
		for _, r := range refs[len(refs)-300:] {
			if got := v.lock.Covers(f.Token(r)); got != v.covered[r] {
				t.Fatalf("after toggle %d, token %d is covered: got %v, want %v", i, r, got, v.covered[r])
			}
		}
	}
}

package revokedpath

import (
	"testing"

	"github.com/tokengrove/grove/fsm/token"
)

// TestLostRanges checks that exactly the versions in a lost range are revoked, and that merging
// ranges never revives a token.
func TestLostRanges(t *testing.T) {
	t.Parallel()
	var b Table
	at := func(i uint64) Version { return Version{i / 10, i} }
	for i := range uint64(MaxLostRanges) {
		b.AddLostRange(LostRange{at(10*i + 3), at(10*i + 7), 1, 5, 0})
	}
	wantRevoked := func(i uint64, want bool) {
		t.Helper()
		if got := b.Revokes("any", at(i)); got != want {
			t.Errorf("issued at %d: revoked %v, want %v", i, got, want)
		}
	}
	for i := range uint64(10 * MaxLostRanges) {
		wantRevoked(i, i%10 > 3 && i%10 < 7)
	}
	last := at(10*MaxLostRanges + 7)
	before := b
	b.AddLostRange(LostRange{at(10*MaxLostRanges + 3), last, 1, 0, 0})
	wantRevoked(3, false)
	wantRevoked(8, true) // between the two oldest
	wantRevoked(18, false)
	if b.LostAtStart(at(3), 4) || !b.LostAtStart(at(3), 5) || b.LostAtStart(at(2), 5) || !b.LostAtStart(at(2), 6) ||
		b.LostAtStart(at(7), 5) {
		t.Error("want the tokens up to the first version to be revoked from the time Since on")
	}
	if before.Revokes("any", at(8)) {
		t.Error("a copy was changed")
	}
	if err := b.Check(last); err != nil || len(b.LostRanges()) != MaxLostRanges {
		t.Errorf("%d ranges, %v", len(b.LostRanges()), err)
	}
	if b.Check(at(0)) == nil {
		t.Error("a range after the state was not found")
	}
	all := before
	all.AddLostRange(LostRange{Version{}, last, 1, 0, 0})
	if len(all.LostRanges()) != 1 || all.Check(last) != nil {
		t.Errorf("%d ranges, want one that covers all", len(all.LostRanges()))
	}
	b.AddLostRange(LostRange{last, Version{last.Restores, last.Index + 1}, token.Instant(1).Add(Retention), 0, 0})
	if len(b.LostRanges()) != 1 {
		t.Errorf("%d ranges, want only the one that is not over", len(b.LostRanges()))
	}
}

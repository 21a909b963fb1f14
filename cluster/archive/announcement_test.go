package archive

import "testing"

func TestOnlyAnAuthenticAndCurrentAnnouncementCounts(t *testing.T) {
	inEachStore(t, func(t *testing.T, store Store) {
		h, ctx := startHistory(t, store), t.Context()
		forged, earlier := h.tenure, h.tenure
		forged.ClaimKey = newSealKey()
		earlier.Since--
		h.check(AnnounceStandby(ctx, store, h.tenure, 1, "b"))
		h.check(AnnounceStandby(ctx, store, h.tenure, 1, "second standby"))
		h.check(AnnounceStandby(ctx, store, forged, 2, "stranger"))
		h.check(AnnounceStandby(ctx, store, earlier, 3, "standby of an earlier tenure"))
		claims := must(ListClaims(ctx, store, h.tenure))
		for revision, want := range map[uint64]string{1: "b", 2: "", 3: "", 4: ""} {
			if got, err := claims.Standby(ctx, revision); got != want || err != nil {
				t.Errorf("revision %d: got %q, %v, want %q", revision, got, err, want)
			}
		}
		if _, err := claims.Check(ctx); err != nil {
			t.Errorf("an announcement has stopped the writer: %v", err)
		}
	})
}

package detach

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestHangingCallsAreAbandonedAndDoNotPileUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d Detacher
		returns := make(chan struct{})
		hang := func(context.Context) error { <-returns; return nil }
		work := func(context.Context) error { return nil }
		want := func(what, place string, call func(context.Context) error, want error, took time.Duration) {
			t.Helper()
			start := time.Now()
			if err := d.At(place).Do(t.Context(), CallTimeout, call); !errors.Is(err, want) || time.Since(start) != took {
				t.Errorf("%s: got %v after %v, want %v after %v", what, err, time.Since(start), want, took)
			}
		}
		for range maxAbandoned + 1 {
			want("a hanging call", "old", hang, ErrHanging, CallTimeout+abandonGrace)
		}
		want("one too many", "old", hang, ErrHanging, 0)
		want("another folder", "new", work, nil, 0)
		<-time.After(abandonPause)
		want("a folder that was mounted anew", "old", work, nil, 0)
		want("a further hanging call", "old", hang, ErrHanging, CallTimeout+abandonGrace)
		close(returns)
		synctest.Wait()
		want("a folder that has returned", "old", work, nil, 0)
	})
}

package server

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestAStopThatHangsEndsTheCommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		err := runWithStopDeadline(ctx, func() error { <-t.Context().Done(); return nil })
		if took, want := time.Since(start), time.Hour+stopTimeout; err != errStopHangs || took != want {
			t.Errorf("got %v after %v, want errStopHangs after %v", err, took, want)
		}
	})
}

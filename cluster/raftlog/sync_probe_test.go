package raftlog

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestProbesShareAStalledSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p syncProber
		for _, want := range []time.Duration{2 * time.Second, 4 * time.Second, 5 * time.Second} {
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
			got, err := p.measure(ctx, func() error { time.Sleep(5 * time.Second); return nil })
			cancel()
			if got != want || (err == nil) != (want == 5*time.Second) {
				t.Errorf("got %v, %v, want %v", got, err, want)
			}
		}
	})
}

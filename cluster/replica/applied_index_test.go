package replica

import "testing"

func TestLagging(t *testing.T) {
	r := New(Config{})
	for _, step := range []struct {
		applied, committed uint64
		want               bool
	}{{0, maxLag, false}, {0, 2 * maxLag, true}, {2*maxLag - 1, 2 * maxLag, true}, {2 * maxLag, 3 * maxLag, false}} {
		r.applied.advance(step.applied)
		r.NoteCommitted(step.committed)
		if got := r.Lagging(); got != step.want {
			t.Errorf("at %d of %d: got %v, want %v", step.applied, step.committed, got, step.want)
		}
	}
}

package health

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
)

func TestAnElectionDoesNotEndALag(t *testing.T) {
	t.Parallel()
	now := time.Now()
	for age, want := range map[time.Duration]bool{7 * time.Second: false, 10 * time.Second: true, fsm.UnknownAge: false} {
		st := fsm.ClusterStatus{StateAge: age, LeaderSince: now.Add(-4 * time.Second)}
		if got := WasBehind(&st, now); got != want {
			t.Errorf("a state of age %s, 4 s after the loss of the leader: got %t, want %t", age, got, want)
		}
	}
}

package fault

import (
	"context"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tokengrove/grove/test/chaos/history"
	"github.com/tokengrove/grove/test/chaos/target"
)

// instantCluster recovers at once. It checks the pause between a long fault and the next one.
type instantCluster struct {
	t          *testing.T
	mu         sync.Mutex
	began      map[int]time.Time // by the number of the step
	longEnded  time.Time
	longFaults int
}

func (*instantCluster) Leader(context.Context) int         { return 0 }
func (*instantCluster) Voters(context.Context) [][]int     { return nil }
func (*instantCluster) Await(context.Context, []int) error { return nil }

func (c *instantCluster) Inject(_ context.Context, s Step) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if pause := time.Since(c.longEnded); pause < time.Second {
		c.t.Errorf("fault %d (%s) begins %v after a long one, want a second or more", s.Number, s.Kind, pause)
	}
	c.began[s.Number] = time.Now()
	return nil
}

func (c *instantCluster) Heal(_ context.Context, s Step) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.began[s.Number]) >= 15*time.Second {
		c.longEnded = time.Now()
		c.longFaults++
	}
	return nil
}

func TestProbesCanSeeTheRecoveryFromALongFault(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w, err := history.Make(filepath.Join(t.TempDir(), "history.zst"), history.Header{})
		if err != nil {
			t.Fatal(err)
		}
		defer w.Close(nil)
		log := target.NewLog(target.NewClock(), w)
		defer log.Close()
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Minute)
		defer cancel()
		c := &instantCluster{t: t, began: map[int]time.Time{}}
		if err := Run(ctx, New(1, 5).WithSpells(Spells{Length: 2 * time.Minute}), c, log, func() {}); err != nil {
			t.Fatal(err)
		}
		if c.longFaults < 10 {
			t.Errorf("got %d long faults, want 10 or more", c.longFaults)
		}
	})
}

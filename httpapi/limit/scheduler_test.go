package limit

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tokengrove/grove/engine"
)

func jobOf(holder byte, work engine.Work) Job {
	return Job{Work: work, Share: &Share{Tree: [16]byte{holder}}}
}

func TestAFloodOfJobsDelaysOthersByAFewTurns(t *testing.T) {
	t.Parallel()
	same := func(job Job) func(int) Job { return func(int) Job { return job } }
	short, long := same(jobOf(1, engine.ShortWork)), same(jobOf(1, engine.LongWork))
	loginsOfOneUser := func(i int) Job { return Job{Share: &Share{Tree: [16]byte{byte(i)}, Entity: [16]byte{1}}} }
	manyAddresses := func(i int) Job { return Job{Remote: fmt.Sprintf("192.0.2.%d:1", i)} }
	manyHolders := func(i int) Job { return jobOf(byte(i), engine.Work(i%2)) }
	guesses := same(Job{Work: engine.PublicGuess})
	for _, c := range []struct {
		name  string
		flood func(int) Job // each job takes a second
		job   Job
		wait  time.Duration // at most
		err   error
	}{
		{"another holder", short, jobOf(2, engine.ShortWork), time.Second, nil},
		{"the same holder", short, short(0), 0, ErrTooMuchWork},
		{"a request that has begun", short, Job{Share: short(0).Share, Continues: true}, 8 * time.Second, nil},
		{"another user", loginsOfOneUser, jobOf(2, engine.ShortWork), time.Second, nil},
		{"a login", short, Job{}, time.Second, nil},
		{"a holder beside logins", manyAddresses, short(0), time.Second, nil},
		{"short work beside long work", long, jobOf(2, engine.ShortWork), 0, nil},
		{"long work of another holder", long, jobOf(2, engine.LongWork), 2 * time.Second, nil},
		{"sudo", manyHolders, Job{Work: engine.LongWork, Share: &Share{Sudo: true}}, 0, nil},
		{"a stored serial beside invented ones", guesses, Job{Work: engine.PublicStatus}, 0, nil},
		{"one more invented serial", guesses, guesses(0), 0, ErrOverloaded},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := NewScheduler(2, 64, time.Minute)
			ctx, cancel := context.WithCancel(t.Context())
			var flood sync.WaitGroup
			for i := range 100 {
				flood.Go(func() {
					if release, err := s.Acquire(ctx, c.flood(i)); err == nil {
						<-time.After(time.Second)
						release()
					}
				})
			}
			synctest.Wait()
			start := time.Now()
			release, err := s.Acquire(ctx, c.job)
			if err != c.err || time.Since(start) > c.wait {
				t.Errorf("%s: got %v after %v, want %v within %v", c.name, err, time.Since(start), c.err, c.wait)
			}
			if cancel(); err == nil {
				release()
			}
			flood.Wait()
			if h := s.holders; h.places.Taken()+h.long.running+h.slots.running+h.common.running != 0 {
				t.Errorf("%s: got places or slots in use after all jobs, want none", c.name)
			}
		})
	}
}

func TestPublicWorkGetsAThirdOfAProcessor(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, start := NewScheduler(8, 64, time.Minute), time.Now()
		for range 2 {
			release, err := s.Acquire(t.Context(), Job{Work: engine.PublicList})
			if err != nil {
				t.Fatal(err)
			}
			<-time.After(time.Second)
			release()
		}
		if got, want := time.Since(start), 4*time.Second-publicBurst; got != want {
			t.Errorf("two jobs of a second took %v, want %v", got, want)
		}
	})
}

func TestBackgroundWorkTakesOneProcessorAndCountsAsLongWork(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, ctx := NewScheduler(2, 64, time.Minute), t.Context()
		if _, err := s.AcquireBackground(ctx, engine.LongWork); err != nil {
			t.Fatal(err)
		}
		_, second := s.AcquireBackground(ctx, engine.ShortWork)
		_, long := s.Acquire(ctx, jobOf(1, engine.LongWork))
		_, short := s.Acquire(ctx, jobOf(1, engine.ShortWork))
		if second == nil || long == nil || short != nil {
			t.Errorf("got %v for a second rotation, %v for long work and %v for short work; want only the last to run",
				second, long, short)
		}
	})
}

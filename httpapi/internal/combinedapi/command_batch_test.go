package combinedapi

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/request"
)

var errOddCost = errors.New("odd cost")

// echoStore answers a SpendBudget with its cost, and with an error if that is odd.
type echoStore struct {
	request.Store
	batches []int // their sizes
}

func (s *echoStore) Propose(_ context.Context, c fsm.Command) (r fsm.Result, err error) {
	if r.Count = c.(*fsm.SpendBudget).Cost; r.Count%2 == 1 {
		err = errOddCost
	}
	return r, err
}

func (s *echoStore) ProposeAll(ctx context.Context, commands []fsm.Command) (results []fsm.Result, errs []error) {
	s.batches = append(s.batches, len(commands))
	for _, c := range commands {
		r, err := s.Propose(ctx, c)
		results, errs = append(results, r), append(errs, err)
	}
	return results, errs
}

func TestCommandsLeaveTogetherWithTheirOwnOutcomes(t *testing.T) {
	const writers = 10
	for name, tc := range map[string]struct {
		finished, hanging int // other parts
		wait              time.Duration
	}{
		"all parts write":       {},
		"some have no commands": {finished: 3},
		"one part hangs":        {hanging: 1, wait: maxGathering},
	} {
		synctest.Test(t, func(t *testing.T) {
			store, start := new(echoStore), time.Now()
			b := newCommandBatch(request.NewCluster(store, nil), writers+tc.finished+tc.hanging)
			spend := func(cost uint64) {
				r, err := b.propose(context.Background(), &fsm.SpendBudget{Cost: cost})
				if r.Count != cost || (err != nil) != (cost%2 == 1) {
					t.Errorf("%s: command %d got the result of %d, and the error %v", name, cost, r.Count, err)
				}
			}
			var parts sync.WaitGroup
			for i := range uint64(writers) {
				parts.Go(func() {
					spend(i)
					spend(writers + i) // goes alone
					b.finishPart()
				})
			}
			synctest.Wait()
			for range tc.finished {
				b.finishPart()
			}
			parts.Wait()
			if waited := time.Since(start); waited != tc.wait || !slices.Equal(store.batches, []int{writers}) {
				t.Errorf("%s: got the batches %v after %s, want [%d] after %s", name, store.batches, waited, writers, tc.wait)
			}
		})
	}
}

package nodeinfo

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/tokengrove/grove/cluster/task"
)

const (
	// measureTimeout bounds the call that tells a slow member from a silent one. It covers a new
	// connection on a slow link.
	measureTimeout = 10 * time.Second
	// maxExtraTimeout limits how much longer than usual a probe waits for a slow member.
	maxExtraTimeout = 2 * time.Second
)

// probeTimeouts adds twice the duration of a member's last answer to the usual timeout. A silent
// member keeps the usual one, so a lost majority is still noticed quickly.
type probeTimeouts struct {
	usual time.Duration
	tasks *task.Group

	extra     sync.Map // from an address to a time.Duration
	measuring sync.Map // the addresses with a call in the background
	answers   sync.Map // from an address to its answerTimes
}

// answerTimes holds the durations of a member's latest answers, the newest first.
type answerTimes [4]time.Duration

// roundTrip returns the shortest of the latest answers from addr, because the others include a handshake
// or the wait for a processor. It returns zero if the last call has failed.
func (t *probeTimeouts) roundTrip(addr string) time.Duration {
	stored, _ := t.answers.Load(addr)
	times, _ := stored.(answerTimes)
	return slices.Min(times[:])
}

func (t *probeTimeouts) recordAnswer(addr string, took time.Duration) {
	times := answerTimes{took, took, took, took}
	if stored, ok := t.answers.Load(addr); ok {
		earlier := stored.(answerTimes)
		copy(times[1:], earlier[:])
	}
	t.answers.Store(addr, times)
}

// probe asks one member.
type probe func(context.Context) ([]byte, error)

// call runs ask with the timeout for addr. After a timeout it repeats ask in the background, to learn
// how long the member needs.
func (t *probeTimeouts) call(ctx context.Context, addr string, ask probe) ([]byte, error) {
	stored, _ := t.extra.Load(addr)
	extra, _ := stored.(time.Duration)
	out, err := t.measure(ctx, addr, t.usual+extra, ask)
	if !errors.Is(err, context.DeadlineExceeded) || ctx.Err() != nil {
		return out, err
	}
	t.extra.CompareAndDelete(addr, stored)
	if _, running := t.measuring.LoadOrStore(addr, true); !running {
		t.tasks.Go(func() {
			defer t.measuring.Delete(addr)
			t.measure(t.tasks.Context(), addr, measureTimeout, ask)
		})
	}
	return out, err
}

func (t *probeTimeouts) measure(ctx context.Context, addr string, timeout time.Duration, ask probe) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	start := time.Now()
	out, err := ask(ctx)
	if err == nil {
		t.extra.Store(addr, min(2*time.Since(start), maxExtraTimeout))
		t.recordAnswer(addr, time.Since(start))
	} else if !errors.Is(err, context.Canceled) {
		t.answers.Delete(addr)
	}
	return out, err
}

// Package detach gives deadlines to calls that nothing can interrupt, such as the read of a file.
//
// Contract: a caller waits at most a second beyond its deadline. An abandoned call may still take effect
// at any later time, so it must never delete a name that is used again.
package detach

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

const (
	// CallTimeout bounds a call to a store that moves no file.
	CallTimeout = 30 * time.Second
	// minTransferRate is the least that a working store moves in a second, in bytes.
	minTransferRate = 256 << 10

	// abandonGrace lets a call to a working store end by itself, so that it does not outlive its caller.
	abandonGrace = time.Second
	// Each abandoned call may hold a thread. For each one beyond maxAbandoned, a place gets no calls for
	// abandonPause. A fixed limit would lock out a folder that was mounted anew.
	maxAbandoned = 64
	abandonPause = 10 * time.Second
)

// TransferTimeout bounds a call to a store that moves size bytes.
func TransferTimeout(size int64) time.Duration {
	return CallTimeout + time.Duration(max(0, size)/minTransferRate)*time.Second
}

// ErrHanging is wrapped if a call was abandoned, or refused because of earlier ones.
var ErrHanging = errors.New("does not answer")

// Detacher runs calls that nothing can interrupt, such as those to a network file system without its
// server. Its goroutines are the only ones for which a closing node does not wait. The zero value is ready.
type Detacher struct {
	mu      sync.Mutex
	hanging map[string]abandonedCalls // by place
}

// abandonedCalls describes the abandoned calls to one place that have not returned.
type abandonedCalls struct {
	count int
	last  time.Time
}

// Place is a folder or a store whose calls a Detacher runs.
type Place struct {
	detacher *Detacher
	name     string
}

// At returns the place with a name, which appears in errors.
func (d *Detacher) At(name string) Place { return Place{d, name} }

// Do is Call for a call without a result.
func (p Place) Do(ctx context.Context, timeout time.Duration, call func(context.Context) error) error {
	_, err := Call(ctx, p, timeout, func(ctx context.Context) (struct{}, error) { return struct{}{}, call(ctx) })
	return err
}

// Call returns the result of call, or abandons it shortly after the timeout or the end of ctx. An
// abandoned call may still take effect, and must share no variable with its caller.
func Call[T any](
	ctx context.Context, p Place, timeout time.Duration, call func(context.Context) (T, error),
) (zero T, err error) {
	if ctx.Err() != nil {
		return zero, ctx.Err()
	} else if err := p.admit(); err != nil {
		return zero, err
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var result T
	done, abandoned := make(chan error), make(chan struct{})
	go func() {
		var err error
		result, err = call(ctx)
		select {
		case done <- err:
		case <-abandoned:
			p.countAbandoned(-1)
		}
	}()
	select {
	case err := <-done:
		return result, err
	case <-ctx.Done():
	}
	select {
	case err := <-done:
		return result, err
	case <-time.After(abandonGrace):
		p.countAbandoned(1)
		close(abandoned)
		return zero, fmt.Errorf("%s %w: %w", p.name, ErrHanging, ctx.Err())
	}
}

func (p Place) admit() error {
	d := p.detacher
	d.mu.Lock()
	defer d.mu.Unlock()
	if calls := d.hanging[p.name]; time.Since(calls.last) < time.Duration(calls.count-maxAbandoned)*abandonPause {
		return fmt.Errorf("%s %w: %d earlier calls still hang", p.name, ErrHanging, calls.count)
	}
	return nil
}

func (p Place) countAbandoned(change int) {
	d := p.detacher
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.hanging == nil {
		d.hanging = map[string]abandonedCalls{}
	}
	calls := d.hanging[p.name]
	if calls.count += change; change > 0 {
		calls.last = time.Now()
	}
	if d.hanging[p.name] = calls; calls.count == 0 {
		delete(d.hanging, p.name)
	}
}

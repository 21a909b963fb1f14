package render

import (
	"context"
	"sync"
	"sync/atomic"
)

// inputs holds the secrets and files that the templates have read with one token. An input stays the
// same for a whole pass, so that a certificate and its key in two templates match.
type inputs struct {
	entries map[string]*input
	changed chan struct{} // receives a value when an input is due
	wg      sync.WaitGroup
}

type input struct {
	value any // of the type that its key's loader returns
	err   error
	used  bool
	due   atomic.Bool
	stop  context.CancelFunc
}

// waitFunc returns when an input must be read again, or when ctx ends.
type waitFunc func(ctx context.Context)

func newInputs() *inputs {
	return &inputs{entries: map[string]*input{}, changed: make(chan struct{}, 1)}
}

// loadInput returns the input of a key, and calls load if there is none.
func loadInput[T any](ctx context.Context, in *inputs, key string, load func() (T, waitFunc, error)) (T, error) {
	entry := in.entries[key]
	if entry == nil {
		value, wait, err := load()
		ctx, stop := context.WithCancel(ctx)
		entry = &input{value: value, err: err, stop: stop}
		in.entries[key] = entry
		if err == nil {
			in.wg.Go(func() { in.watch(ctx, entry, wait) })
		}
	}
	entry.used = true
	return entry.value.(T), entry.err
}

func (in *inputs) watch(ctx context.Context, entry *input, wait waitFunc) {
	if wait(ctx); ctx.Err() != nil {
		return
	}
	entry.due.Store(true)
	select {
	case in.changed <- struct{}{}:
	default:
	}
}

// startPass drops the inputs that are due or have failed.
func (in *inputs) startPass() {
	in.drop(func(entry *input) bool { return entry.err != nil || entry.due.Load() })
	for _, entry := range in.entries {
		entry.used = false
	}
}

func (in *inputs) has(key string) bool { return in.entries[key] != nil }

func (in *inputs) dropUnused() { in.drop(func(entry *input) bool { return !entry.used }) }

func (in *inputs) close() {
	in.drop(func(*input) bool { return true })
	in.wg.Wait()
}

func (in *inputs) drop(matches func(*input) bool) {
	for key, entry := range in.entries {
		if matches(entry) {
			entry.stop()
			delete(in.entries, key)
		}
	}
}

package memory

import (
	"context"
	"errors"
	"io"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/tokengrove/grove/fsm"
)

const mib = 1 << 20

var (
	drill    = Work{Name: "a drill", States: 1, Yields: true}
	recovery = Work{Name: "a recovery", States: 3}
	undo     = Work{Name: "an undo", States: 4, Urgent: true}
)

// newTestAccount returns the account of a node, and the size of its heap.
func newTestAccount(bytes, used int64) (*Account, *atomic.Int64) {
	heap := new(atomic.Int64)
	heap.Store(used)
	return NewAccount(Config{Node: "n1", Bytes: bytes, Heap: func(bool) int64 { return heap.Load() }}), heap
}

func acquire(t *testing.T, a *Account, w Work) (context.Context, *Reservation) {
	t.Helper()
	ctx, r, err := a.Acquire(t.Context(), w)
	if err != nil {
		t.Fatal(err)
	}
	return ctx, r
}

func wantError(t *testing.T, err error, code fsm.Code, text string) {
	t.Helper()
	if e, ok := errors.AsType[*fsm.Error](err); !ok || e.Code != code || !strings.Contains(e.Message, text) {
		t.Fatalf("got %v, want code %d with %q", err, code, text)
	}
}

func TestTheAdvisedLimitSufficesForTheWholeWork(t *testing.T) {
	for _, memory := range []int64{230 * mib, 460 * mib, 3686 * mib, 60000 * mib} {
		state := memory / 3
		a, _ := newTestAccount(memory, state)
		_, r := acquire(t, a, undo)
		r.Expect(state, 0)
		err := r.Reserve(2 * state)
		wantError(t, err, fsm.Invalid, "an undo needs up to")
		container, _ := strconv.ParseInt(regexp.MustCompile(`at least (\d+) MiB`).FindStringSubmatch(err.Error())[1], 10, 64)

		a, _ = newTestAccount(container*mib*9/10, state)
		_, r = acquire(t, a, undo)
		if err := r.Reserve(undo.States * state); err != nil {
			t.Errorf("with the advised %d MiB: got %v, want room for the whole undo", container, err)
		}
	}
}

func TestGarbageCausesNoRefusal(t *testing.T) {
	heap := func(collect bool) int64 { return map[bool]int64{false: 450 * mib, true: 100 * mib}[collect] }
	_, r := acquire(t, NewAccount(Config{Bytes: 460 * mib, Heap: heap}), undo)
	if err := r.Reserve(200 * mib); err != nil {
		t.Error(err)
	}
}

func TestOnlyUrgentWorkWaitsAndOnlyADrillYields(t *testing.T) {
	for _, holder := range []Work{drill, recovery} {
		synctest.Test(t, func(t *testing.T) {
			a, _ := newTestAccount(0, 0)
			ctx, r := acquire(t, a, holder)
			_, _, err := a.Acquire(t.Context(), recovery)
			wantError(t, err, fsm.Unavailable, holder.Name+" is using")

			next := make(chan error, 1)
			go func() {
				_, _, err := a.Acquire(t.Context(), undo)
				next <- err
			}()
			synctest.Wait()
			if interrupted := ctx.Err() != nil; interrupted != holder.Yields || len(next) > 0 {
				t.Errorf("%s: got interrupted=%v and %d further holders", holder.Name, interrupted, len(next))
			}
			r.Release()
			if err := <-next; err != nil {
				t.Error(err)
			}
		})
	}
}

func TestASnapshotInterruptsWorkOnlyIfBothDoNotFit(t *testing.T) {
	for _, tc := range []struct {
		name                  string
		reserved              int64
		installs, interrupted bool
	}{
		{"both fit", 100 * mib, false, false},
		{"the holder has not allocated its reservation yet", 250 * mib, false, true},
		{"the snapshot is that of the holder", 250 * mib, true, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			a, _ := newTestAccount(460*mib, 115*mib)
			ctx, r := acquire(t, a, undo)
			reserve := map[bool]func(int64) error{false: r.Reserve, true: r.BeginInstallation}[tc.installs]
			if err := reserve(tc.reserved); err != nil {
				t.Fatal(err)
			}
			stop := context.AfterFunc(ctx, r.Release)
			a.MakeRoom(115 * mib)()
			if stop(); (r.Err() != nil) != tc.interrupted {
				t.Errorf("%s: got %v, want interrupted=%v", tc.name, r.Err(), tc.interrupted)
			}
		})
	}
}

func TestTheRefusalOfASnapshotNamesItsWholeSize(t *testing.T) {
	a, heap := newTestAccount(460*mib, 0)
	_, r := acquire(t, a, drill)
	snapshot := r.Meter(strings.NewReader(strings.Repeat("x", 1000)))
	var err error
	for ; err == nil; heap.Add(mib) { // each byte becomes a MiB of state
		_, err = io.ReadFull(snapshot, make([]byte, 1))
	}
	wantError(t, err, fsm.Invalid, "a drill needs up to 100")
}

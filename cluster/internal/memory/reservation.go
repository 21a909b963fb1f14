package memory

import (
	"cmp"
	"context"
	"errors"
	"io"

	"github.com/tokengrove/grove/fsm"
)

// Reservation is the hold of one piece of work on the account.
type Reservation struct {
	account  *Account
	work     Work
	start    int64 // the heap before the work
	cancel   context.CancelFunc
	released chan struct{}

	// Account.mu guards these fields.
	expected int64 // the most that the whole work may need
	promised int64 // the heap that the last Reserve has allowed
	installs bool
	failure  error // the refusal or interruption that has ended the work
}

// Release gives the account back.
func (r *Reservation) Release() {
	a := r.account
	a.mu.Lock()
	a.holder = nil
	a.mu.Unlock()
	r.cancel()
	close(r.released)
	a.turn.Release()
}

// Expect announces a state of that size, and extra bytes beside its copies. It reserves nothing, but a refusal
// then names an amount that suffices for the whole work, instead of for its next step.
func (r *Reservation) Expect(state, extra int64) {
	r.account.mu.Lock()
	defer r.account.mu.Unlock()
	r.expected = max(r.expected, r.work.States*state+extra)
}

// Reserve returns an *fsm.Error unless n further bytes fit. Work that grows gradually calls it with 0.
func (r *Reservation) Reserve(n int64) error {
	a := r.account
	a.mu.Lock()
	installing := a.installing
	a.mu.Unlock()
	// Garbage may take half of the margin, so that work near the limit does not collect at every call.
	heap := a.cfg.Heap(false)
	fits := a.fits(heap+n+installing, 2)
	if !fits {
		heap = a.cfg.Heap(true)
		fits = a.fits(heap+n+installing, 1)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case r.failure != nil:
	case fits:
		r.promised = heap + n
	case installing > 0:
		r.interrupt("a snapshot of the leader")
	default:
		r.expected = max(r.expected, heap+n-r.start)
		r.failure = r.refusal()
	}
	return r.failure
}

// BeginInstallation reserves n bytes for the snapshot that the work passes to Raft. Nothing interrupts the work
// afterwards.
func (r *Reservation) BeginInstallation(n int64) error {
	if err := r.Reserve(n); err != nil {
		return err
	}
	r.account.mu.Lock()
	defer r.account.mu.Unlock()
	r.installs = r.failure == nil
	return r.failure
}

// interrupt ends the work. The caller holds Account.mu.
func (r *Reservation) interrupt(by string) {
	if r.failure == nil {
		r.failure = fsm.Errorf(fsm.Unavailable, "%s was interrupted, because %s needs the memory of node %q: try again",
			r.work.Name, by, r.account.cfg.Node)
	}
	r.cancel()
}

// refusal describes what the work needs. The caller holds Account.mu.
func (r *Reservation) refusal() error {
	a := r.account
	free := max(0, a.cfg.Bytes-a.margin()-r.start)
	return Refusal(r.work, a.cfg.Node, r.start, r.expected, free)
}

// Refusal returns the error for work that needs more than is free on a node that already holds used bytes. It is
// Invalid, so that no client repeats the request at another node.
func Refusal(w Work, node string, used, needed, free int64) error {
	advice := "Restart one node with a memory limit of at least %d MiB, and send the request to that node's own address"
	if w.EveryNode {
		advice = "Restart every node, one after the other, with a memory limit of at least %d MiB, and try again"
	}
	return fsm.Errorf(fsm.Invalid, "not enough memory: %s needs up to %d MiB, and node %q has %d MiB to spare. "+advice+
		". Raise both the limit of the container or systemd unit, and GOMEMLIMIT if it is set",
		w.Name, needed>>20+1, node, free>>20, limitFor(used+needed)>>20)
}

// limitFor returns the limit of a container in which a heap of n bytes fits, with a quarter more for errors of the
// estimates and for growth until the next attempt.
func limitFor(n int64) int64 {
	const step = 64 << 20
	n += n / 4
	n += min(n/(marginShare-1), maxMargin)
	return (n*10/9/step + 1) * step // a node counts on nine tenths of its container
}

// Err returns the refusal or interruption that has ended the work, or nil.
func (r *Reservation) Err() error {
	r.account.mu.Lock()
	defer r.account.mu.Unlock()
	return r.failure
}

// Explain replaces the error of the work with its cause Err, unless the outcome of a write is unknown.
func (r *Reservation) Explain(err error) error {
	if e, ok := errors.AsType[*fsm.Error](err); err == nil || ok && e.Code == fsm.OutcomeUnknown {
		return err
	}
	return cmp.Or(r.Err(), err)
}

// Meter returns a reader of a snapshot that fails when the state in it no longer fits. A snapshot does not tell
// the size of its state, so the refusal extrapolates it from the part that was read.
func (r *Reservation) Meter(snapshot io.Reader) io.Reader {
	return &meter{reservation: r, src: snapshot}
}

type meter struct {
	reservation *Reservation
	src         io.Reader
	read        int64
}

func (m *meter) Read(b []byte) (int, error) {
	if err := m.reservation.Reserve(0); err != nil {
		return 0, m.extrapolate(err)
	}
	n, err := m.src.Read(b)
	m.read += int64(n)
	return n, err
}

func (m *meter) extrapolate(cause error) error {
	r := m.reservation
	if e, _ := errors.AsType[*fsm.Error](cause); e.Code != fsm.Invalid || m.read == 0 {
		return cause
	}
	built := r.account.cfg.Heap(false) - r.start
	rest, _ := io.Copy(io.Discard, m.src) // a part also improves the estimate
	r.Expect(int64(float64(built)*float64(m.read+rest)/float64(m.read)), 0)
	r.account.mu.Lock()
	defer r.account.mu.Unlock()
	r.failure = r.refusal()
	return r.failure
}

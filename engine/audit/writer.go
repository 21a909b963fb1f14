package audit

import (
	"cmp"
	"errors"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	queueLines = 1024      // capacity of a writer's queue
	writeBytes = 256 << 10 // size at which a writer stops adding lines to one write
	// retryInterval is the time between two test records for a failing sink.
	retryInterval = time.Second
)

var (
	errStuck   = errors.New("the device is stuck: a write takes longer than its write_timeout")
	errTimeout = errors.New("the device did not write the record within its write_timeout")
	errClosed  = errors.New("the device is closed")
)

// sink is the output of a device. Only the writer's goroutine opens, writes and closes it.
type sink interface {
	open() error
	// write writes complete lines and returns the number of bytes written.
	write(b []byte) (int, error)
	close()
	// oneLinePerWrite reports whether the sink is message-based, so lines cannot be batched.
	oneLinePerWrite() bool
}

// line is an encoded record, or a batch of records, that is queued for a sink. The buffered channel
// done receives the result of the write.
type line struct {
	b     []byte
	short []byte // optional replacement if b is too long for one message
	done  chan error
	// queued is when the write timeout began. It is zero for the writer's own test records.
	queued       time.Time
	waitsForRoom bool // the queue was full
}

// writer queues lines and writes them to a sink on its own goroutine, so that callers can time out
// even if the sink blocks.
type writer struct {
	sink     sink
	timeout  time.Duration
	report   func(err error) // see Config.Report
	testLine func() (line, error)

	lines     chan line
	reopenCh  chan struct{}
	quit      chan struct{}
	stopped   chan struct{} // closed when run has returned
	timers    sync.Pool     // for await; Reset discards an earlier expiry
	busySince atomic.Int64  // start of the current sink call in Unix nanoseconds; 0 if idle
	overran   atomic.Bool   // the last sink call has ended too late
	broken    atomic.Bool   // the last sink call has failed or overrun, and not because of its record

	// Only the writer's goroutine uses these fields.
	isOpen   bool
	failing  bool
	testedAt time.Time
	joined   []byte
}

// startWriter starts the goroutine, which opens the sink in the background.
func startWriter(s sink, timeout time.Duration, report func(error), testLine func() (line, error)) *writer {
	w := &writer{
		sink: s, timeout: timeout, report: report, testLine: testLine,
		lines: make(chan line, queueLines), reopenCh: make(chan struct{}, 1),
		quit: make(chan struct{}), stopped: make(chan struct{}),
	}
	w.timers.New = func() any { return time.NewTimer(timeout) }
	w.reopen()
	go w.run()
	return w
}

// reopen asks the goroutine to close and reopen the sink.
func (w *writer) reopen() {
	select {
	case w.reopenCh <- struct{}{}:
	default:
	}
}

// close stops the goroutine and waits for it, at most for the write timeout. It does not wait for a
// stuck one.
func (w *writer) close() {
	close(w.quit)
	if w.stuck() {
		return
	}
	t := time.NewTimer(w.timeout)
	defer t.Stop()
	select {
	case <-w.stopped:
	case <-t.C:
	}
}

// run writes queued lines until close is called. It tries a broken sink with test records, because a
// stuck device gets no records, and an unhealthy node no requests.
func (w *writer) run() {
	defer close(w.stopped)
	defer w.closeSink()
	for {
		select {
		case <-w.quit:
			w.rejectQueued()
			return
		case <-w.reopenCh:
			w.markBusy()
			w.closeSink()
			if err := w.openSink(); err != nil || !w.broken.Load() { // only a write proves a recovery
				w.endCall(err, time.Time{})
			}
			w.busySince.Store(0)
		case first := <-w.lines:
			runtime.Gosched() // let runnable requests add their lines to this write
			w.markBusy()
			w.flush(w.collectLines(first))
		case w.testedAt = <-w.nextTest():
			if l, err := w.testLine(); err == nil {
				w.markBusy()
				w.flush([]line{l})
			}
		}
	}
}

// nextTest returns a channel that yields when a test record is due, or nil for a working sink.
func (w *writer) nextTest() <-chan time.Time {
	switch {
	case len(w.lines) > 0: // late lines would undo the result of the test
		return nil
	case w.overran.Load(): // the first test is due at once, because the device may be back already
		return time.After(time.Until(w.testedAt.Add(retryInterval)))
	case w.broken.Load():
		return time.After(retryInterval)
	}
	return nil
}

func (w *writer) markBusy() { w.busySince.Store(time.Now().UnixNano()) }

// rejectQueued fails all queued lines with errClosed.
func (w *writer) rejectQueued() {
	for {
		select {
		case l := <-w.lines:
			l.done <- errClosed
		default:
			return
		}
	}
}

// collectLines returns first and further queued lines, until their size reaches writeBytes.
func (w *writer) collectLines(first line) []line {
	if w.sink.oneLinePerWrite() {
		return []line{first}
	}
	ls, size := append(make([]line, 0, 1+len(w.lines)), first), len(first.b)
	for size < writeBytes {
		select {
		case l := <-w.lines:
			ls, size = append(ls, l), size+len(l.b)
		default:
			return ls
		}
	}
	return ls
}

// flush writes the lines and reports each result. If the write fails on a sink that was already
// open, the connection may be stale, so flush reopens the sink and retries once.
func (w *writer) flush(ls []line) {
	var err error
	queued := ls[0].queued
	for fresh := false; len(ls) > 0 && !fresh; {
		fresh = !w.isOpen
		if err = w.openSink(); err != nil {
			break
		}
		var n int
		n, err = w.sink.write(w.joinLines(ls))
		if l := &ls[0]; l.short != nil && errors.Is(err, syscall.EMSGSIZE) {
			l.b, l.short = l.short, nil
			n, err = w.sink.write(l.b)
		}
		ls = ackWritten(ls, n)
		if err == nil && len(ls) == 0 {
			break
		}
		w.closeSink()
	}
	w.endCall(err, queued)
	for _, l := range ls {
		l.done <- err
	}
}

// joinLines returns the bytes of all lines, which are valid until the next call.
func (w *writer) joinLines(ls []line) []byte {
	if len(ls) == 1 {
		return ls[0].b
	}
	b := w.joined[:0]
	for _, l := range ls {
		b = append(b, l.b...)
	}
	if cap(b) <= 2*writeBytes {
		w.joined = b
	}
	return b
}

// ackWritten acknowledges the lines within the first n bytes and returns the rest.
func ackWritten(ls []line, n int) []line {
	for len(ls) > 0 && len(ls[0].b) <= n {
		n -= len(ls[0].b)
		ls[0].done <- nil
		ls = ls[1:]
	}
	return ls
}

// openSink opens the sink if it is closed.
func (w *writer) openSink() error {
	if w.isOpen {
		return nil
	}
	err := w.sink.open()
	w.isOpen = err == nil
	return err
}

func (w *writer) closeSink() {
	if w.isOpen {
		w.sink.close()
		w.isOpen = false
	}
}

// endCall records the outcome of a sink call, and calls report when the sink starts to fail or recovers.
//
// The time that the oldest line was queued counts, as it does for its request. A line can wait for one write
// before its own, so only a write within half the timeout proves a recovery.
func (w *writer) endCall(err error, queued time.Time) {
	limit := w.timeout
	if w.overran.Load() {
		limit /= 2
	}
	overran := time.Since(cmp.Or(queued, time.Unix(0, w.busySince.Load()))) >= limit
	if overran {
		err = cmp.Or(err, errStuck)
	}
	w.overran.Store(overran)
	w.broken.Store(err != nil && !errors.Is(err, syscall.EMSGSIZE)) // a client chooses the size of a record
	w.busySince.Store(0)
	if (err != nil) != w.failing {
		w.failing = err != nil
		w.report(err)
	}
}

// stuck reports whether the current or the last sink call has exceeded the write timeout.
func (w *writer) stuck() bool {
	since := w.busySince.Load()
	return w.overran.Load() || since != 0 && time.Now().UnixNano()-since > int64(w.timeout)
}

// works reports whether the sink is likely to accept a record.
func (w *writer) works() bool { return !w.broken.Load() && !w.stuck() }

// submit queues l without blocking, or fails l if the sink is stuck. It returns false if the queue
// is full.
func (w *writer) submit(l line) (ok bool) {
	if w.stuck() {
		l.done <- errStuck
		return true
	}
	select {
	case w.lines <- l:
		return true
	default:
		return false
	}
}

// await waits for the result of l until the write timeout. If submit found the queue full, await
// queues l first.
func (w *writer) await(l line, submitted bool) error {
	if len(l.done) > 0 { // written together with an earlier line
		return <-l.done
	}
	t := w.timers.Get().(*time.Timer)
	t.Reset(w.timeout - time.Since(l.queued))
	defer w.timers.Put(t)
	defer t.Stop()
	if !submitted {
		select {
		case w.lines <- l:
		case <-t.C:
			return errTimeout
		case <-w.stopped:
			return errClosed
		}
	}
	select {
	case err := <-l.done:
		return err
	case <-t.C:
		return errTimeout
	case <-w.stopped:
		select {
		case err := <-l.done: // finished just before the goroutine exited
			return err
		default:
			return errClosed
		}
	}
}

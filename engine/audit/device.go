package audit

import (
	"errors"
	"sync/atomic"
	"syscall"
	"time"

	table "github.com/tokengrove/grove/fsm/audit"
)

// Size limits of a device.
const (
	queueLines       = 1024
	writeBytes       = 256 << 10
	batchBytes       = 64 << 10 // size of a batch in writeAll
	safeMessageBytes = 8 << 10  // fits into any datagram or syslog message
)

var (
	errStuck   = errors.New("the device is stuck: a write takes longer than its write_timeout")
	errTimeout = errors.New("the device did not write the record within its write_timeout")
	errClosed  = errors.New("the device is closed")
)

// line is an encoded record, or a batch of records, that is queued for a sink. The buffered channel
// done receives the result of the write.
type line struct {
	b     []byte
	short []byte // optional replacement if b is too long for one message
	done  chan error
}

// encodeRecord formats r for this device.
func (d *device) encodeRecord(r *Record, hs []table.Header) (l line, err error) {
	l.done = make(chan error, 1)
	if l.b, err = d.line(r, hs); err == nil && len(l.b) > safeMessageBytes && d.sink.oneLinePerWrite() {
		l.short, err = d.line(r.short(), hs)
	}
	return l, err
}

// device is a running audit device. It formats records and passes them to its writer.
type device struct {
	table.Device
	options
	lines     chan line
	reopenCh  chan struct{} // requests a reopen
	quit      chan struct{}
	stopped   chan struct{} // closed when the goroutine has ended
	busySince atomic.Int64  // start of the current sink call in Unix nanoseconds; 0 if idle
	failures  atomic.Uint64 // number of records not written
	report    func(path string, err error)
	isOpen    bool // used only by run
	failing   bool // used only by run; true if the last write failed
}

// start starts the device d without waiting for its sink to open.
func (c *Config) start(d table.Device) (*device, error) {
	o, err := c.parse(&d)
	if err != nil {
		return nil, err
	}
	out := &device{
		Device: d, options: o, report: c.Report, lines: make(chan line, queueLines), reopenCh: make(chan struct{}, 1),
		quit: make(chan struct{}), stopped: make(chan struct{}),
	}
	out.reopen()
	go out.run()
	return out, nil
}

// reopen asks the goroutine to close and reopen the sink.
func (d *device) reopen() {
	select {
	case d.reopenCh <- struct{}{}:
	default:
	}
}

// close stops the goroutine and waits for it, at most for the write timeout.
func (d *device) close() {
	close(d.quit)
	t := time.NewTimer(d.timeout)
	defer t.Stop()
	select {
	case <-d.stopped:
	case <-t.C:
	}
}

// run writes queued lines until close is called.
func (d *device) run() {
	defer close(d.stopped)
	defer d.closeSink()
	for {
		select {
		case <-d.quit:
			d.rejectQueued()
			return
		case <-d.reopenCh:
			d.markBusy()
			d.closeSink()
			d.reportHealth(d.openSink())
			d.busySince.Store(0)
		case first := <-d.lines:
			d.markBusy()
			d.flush(d.collectLines(first))
			d.busySince.Store(0)
		}
	}
}

func (d *device) markBusy() { d.busySince.Store(time.Now().UnixNano()) }

// rejectQueued fails all queued lines with errClosed.
func (d *device) rejectQueued() {
	for {
		select {
		case l := <-d.lines:
			l.done <- errClosed
		default:
			return
		}
	}
}

// collectLines returns first and further queued lines, until their size reaches writeBytes.
func (d *device) collectLines(first line) []line {
	ls, size := []line{first}, len(first.b)
	for !d.sink.oneLinePerWrite() && size < writeBytes {
		select {
		case l := <-d.lines:
			ls, size = append(ls, l), size+len(l.b)
		default:
			return ls
		}
	}
	return ls
}

// flush writes the lines and reports each result. If the write fails on a sink that was already
// open, the connection may be stale, so flush reopens the sink and retries once.
func (d *device) flush(ls []line) {
	var err error
	for fresh := false; len(ls) > 0 && !fresh; {
		fresh = !d.isOpen
		if err = d.openSink(); err != nil {
			break
		}
		var n int
		n, err = d.sink.write(joinLines(ls))
		if l := &ls[0]; l.short != nil && errors.Is(err, syscall.EMSGSIZE) {
			l.b, l.short = l.short, nil
			n, err = d.sink.write(l.b)
		}
		ls = ackWritten(ls, n)
		if err == nil && len(ls) == 0 {
			break
		}
		d.closeSink()
	}
	d.reportHealth(err)
	for _, l := range ls {
		l.done <- err
	}
}

func joinLines(ls []line) []byte {
	if len(ls) == 1 {
		return ls[0].b
	}
	var b []byte
	for _, l := range ls {
		b = append(b, l.b...)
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
func (d *device) openSink() error {
	if d.isOpen {
		return nil
	}
	err := d.sink.open()
	d.isOpen = err == nil
	return err
}

func (d *device) closeSink() {
	if d.isOpen {
		d.sink.close()
		d.isOpen = false
	}
}

// reportHealth calls report when the sink starts to fail or recovers.
func (d *device) reportHealth(err error) {
	if (err != nil) != d.failing {
		d.failing = err != nil
		d.report(d.Path, err)
	}
}

// stuck reports whether the current sink call has exceeded the write timeout.
func (d *device) stuck() bool {
	since := d.busySince.Load()
	return since != 0 && time.Now().UnixNano()-since > int64(d.timeout)
}

// submit queues l without blocking, or fails l if the sink is stuck. It returns false if the queue
// is full.
func (d *device) submit(l line) (ok bool) {
	if d.stuck() {
		l.done <- errStuck
		return true
	}
	select {
	case d.lines <- l:
		return true
	default:
		return false
	}
}

// await waits for the result of l until the write timeout, counted from begin. If submit found the
// queue full, await queues l first.
func (d *device) await(l line, submitted bool, begin time.Time) error {
	t := time.NewTimer(d.timeout - time.Since(begin))
	defer t.Stop()
	if !submitted {
		select {
		case d.lines <- l:
		case <-t.C:
			return errTimeout
		case <-d.stopped:
			return errClosed
		}
	}
	select {
	case err := <-l.done:
		return err
	case <-t.C:
		return errTimeout
	case <-d.stopped:
		select {
		case err := <-l.done: // finished just before the goroutine exited
			return err
		default:
			return errClosed
		}
	}
}

package audit

import (
	"sync/atomic"
	"time"

	table "github.com/tokengrove/grove/fsm/audit"
)

const (
	batchBytes       = 64 << 10 // size of a batch in writeAll
	safeMessageBytes = 8 << 10  // fits into any datagram or syslog message
)

// device is a running audit device. It formats records and passes them to its writer.
type device struct {
	table.Device
	format   format
	writer   *writer
	failures atomic.Uint64 // number of records not written
}

// start starts the device d without waiting for its sink to open.
func (c *Config) start(d table.Device) (*device, error) {
	o, err := c.parse(&d)
	if err != nil {
		return nil, err
	}
	report := func(err error) { c.Report(d.Path, err) }
	testLine := func() (line, error) {
		r := testRecord("")
		r.Time, r.heads = c.Now().UTC().Format(time.RFC3339Nano), new(heads)
		b, err := o.format.line(r, nil)
		return line{b: b, done: make(chan error, 1)}, err
	}
	return &device{Device: d, format: o.format, writer: startWriter(o.sink, o.timeout, report, testLine)}, nil
}

// testRecord returns the record with which Vault tests a device.
func testRecord(requestID string) *Record {
	return &Record{Entry: Entry{Type: "request", Auth: Anonymous(), Request: &Request{
		ID: requestID, Operation: "update", Path: "sys/audit/test", Namespace: &Namespace{ID: "root"},
	}}}
}

// encodeRecord formats r for this device.
func (d *device) encodeRecord(r *Record, hs []table.Header) (l line, err error) {
	l.done = make(chan error, 1)
	if l.b, err = d.format.line(r, hs); err == nil && len(l.b) > safeMessageBytes && d.writer.sink.oneLinePerWrite() {
		l.short, err = d.format.line(r.short(), hs)
	}
	return l, err
}

// writeAll submits one batch at a time, so that records of requests can be written in between.
func (d *device) writeAll(rs []*Record, now string, next position, hs []table.Header) error {
	var batch []byte
	for i, r := range rs {
		stamped := *r
		stamped.Time, stamped.position = now, next
		next.sequence++
		l, err := d.encodeRecord(&stamped, hs)
		if err != nil {
			return err
		}
		if batch = append(batch, l.b...); len(batch) < batchBytes && i < len(rs)-1 && !d.writer.sink.oneLinePerWrite() {
			continue
		}
		l.b, l.queued = batch, time.Now()
		if err := d.writer.await(l, d.writer.submit(l)); err != nil {
			return err
		}
		batch = nil
	}
	return nil
}

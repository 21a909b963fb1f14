package audit

import (
	"errors"
	"fmt"
	"time"

	"github.com/tokengrove/grove/internal/phase"
)

// Pending is a record that the devices are writing. The zero value stands for none.
type Pending struct {
	broker   *Broker
	set      *deviceSet
	record   *Record
	lines    []line // one for each device of set; nil once err is known
	err      error
	timeline *phase.Timeline // of the request that waits; may be nil
}

// Submit queues r at all devices, behind the records that the caller has submitted before. r must not change until
// Wait returns.
func (b *Broker) Submit(r *Record) Pending { return b.SubmitFor(nil, r) }

// SubmitFor is Submit for a request, whose timeline gets the waits for the devices.
func (b *Broker) SubmitFor(timeline *phase.Timeline, r *Record) Pending {
	return b.submit(b.current.Load(), r, timeline)
}

func (b *Broker) submit(s *deviceSet, r *Record, timeline *phase.Timeline) Pending {
	p := Pending{broker: b, set: s, record: r, timeline: timeline}
	if len(s.devices) == 0 {
		if p.err = errors.Join(s.broken...); p.err == nil && b.HasDeclared() {
			p.err = errDeclaredDisabled
		}
		return p
	}
	if r.heads == nil {
		r.heads = new(heads)
	}
	stamped, begin, allQueued := *r, time.Now(), true
	stamped.Time = b.cfg.Now().UTC().Format(time.RFC3339Nano)
	stamped.position, p.lines = b.reserve(s, 1), make([]line, len(s.devices))
	for i, d := range s.devices {
		l, err := d.encodeRecord(&stamped, s.table.Headers)
		if l.queued = begin; err != nil {
			l.done <- err
		} else if !d.writer.submit(l) {
			l.waitsForRoom, allQueued = true, false
		}
		p.lines[i] = l
	}
	if !allQueued { // the caller's next record must not overtake this one
		p.err = p.await()
	}
	return p
}

// Wait returns nil if at least one device wrote the record or none is enabled. If that fails because Sync closed a
// device, it retries with the new devices. Further calls return nil.
func (p *Pending) Wait() error {
	err := p.await()
	for err != nil && errors.Is(err, errClosed) && p.broker.current.Load() != p.set {
		*p = p.broker.SubmitFor(p.timeline, p.record)
		err = p.await()
	}
	*p = Pending{}
	return err
}

func (p *Pending) await() error {
	lines, written := p.lines, false
	if p.lines = nil; lines == nil {
		return p.err
	}
	var all error
	for i, d := range p.set.devices {
		wait := p.timeline.Begin(phase.Audit).For(d.Path)
		err := d.writer.await(lines[i], !lines[i].waitsForRoom)
		if wait.End(); err != nil {
			d.failures.Add(1)
			all = errors.Join(all, &deviceError{d.Path, err})
		} else {
			recycleLine(lines[i].b) // after a failure, the writer may still have it
			written = true
		}
	}
	if written {
		return nil
	}
	return fmt.Errorf("no audit backend succeeded in logging: %w", all)
}

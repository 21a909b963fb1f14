package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/snapshot"
)

// Cursor is a machine at one moment of an archive. The machine is inert: nothing acts on its state.
type Cursor struct {
	archive *Archive
	reader  readAhead
	machine *fsm.Machine
	moment  fsm.ArchiveMoment
	object  *object // the current one; its Entries are those that the machine lacks
	next    *object // the first one of the next span, once the cursor has reached it

	tenure Tenure
	claims int // that the cursor has passed in its span

	checkpoint *fsm.Frozen // the state at the last checkpoint, until the primary's hash of it arrives
	verified   fsm.StateHash
	failure    error // after which the machine cannot be trusted
}

// Hooks are called around each entry, unless they are nil. An error ends the replay and is returned.
type Hooks struct {
	Before func(Entry) error
	After  func(Entry, []fsm.Result) error
}

// Replay returns a cursor at the target. It starts from the newest usable base before it.
func (a *Archive) Replay(ctx context.Context, t Target) (*Cursor, error) {
	spans, err := a.spans(ctx)
	if err != nil {
		return nil, err
	}
	i, err := findSpan(spans, t)
	if err != nil {
		return nil, err
	}
	c, err := a.startInSpan(ctx, &spans[i], t)
	switch {
	case err != nil && i > 0:
		return nil, withLastGood(err, spans[i-1].To)
	case err != nil:
		return nil, err
	case c == nil:
		return nil, outsideError(spans)
	}
	if err := c.Advance(ctx, t, Hooks{}); err != nil {
		return nil, err
	}
	if err := a.meter(c.machine); err != nil {
		return nil, err
	}
	return c, nil
}

// startInSpan returns nil without an error if the bases before the target were pruned.
func (a *Archive) startInSpan(ctx context.Context, s *span, t Target) (*Cursor, error) {
	numbers := []uint64{s.first} // it names a base, also if that is missing
	for _, b := range s.bases {
		if !t.excludes(b.index, b.at) {
			numbers = append(numbers, b.number)
		}
	}
	slices.Sort(numbers)
	var damage error
	for _, number := range slices.Backward(slices.Compact(numbers)) {
		c := &Cursor{archive: a}
		o, err := a.readObject(ctx, number)
		if err == nil && (o.Base == "" || t.excludes(o.Position.To.Index, o.Position.To.At)) {
			continue
		} else if err == nil {
			err = c.load(ctx, o)
		}
		if !isDamage(err) {
			return c, err
		}
		damage = err
	}
	return nil, damage
}

// load moves the cursor to the base that o names.
func (c *Cursor) load(ctx context.Context, o *object) error {
	var m *fsm.Machine
	var metered watchedReader
	err := c.archive.readBase(ctx, o, func(r io.Reader) (err error) {
		if metered.Reader = r; c.archive.Meter != nil {
			metered.Reader = c.archive.Meter.Base(r)
		}
		if m, err = snapshot.Read(&metered); err == nil && m.Index() != o.Position.To.Index {
			err = fmt.Errorf("it is of index %d instead of %d", m.Index(), o.Position.To.Index)
		}
		return err
	})
	if refusal, ok := metered.err.(*fsm.Error); ok {
		return refusal
	}
	if err == nil {
		o.Entries = nil
		*c = Cursor{archive: c.archive, machine: m, moment: o.Position.To, object: o, tenure: o.Tenure}
	}
	return err
}

// Machine returns the state at the cursor. The cursor goes on changing it.
func (c *Cursor) Machine() *fsm.Machine { return c.machine }

// Moment returns the position of the cursor.
func (c *Cursor) Moment() fsm.ArchiveMoment { return c.moment }

// Position describes the archive after the cursor's object.
func (c *Cursor) Position() Position { return c.object.Position }

// Tenure returns the tenure that has written the state at the cursor.
func (c *Cursor) Tenure() Tenure { return c.tenure }

// Verified returns the last state hash of the primary that the machine has matched since its base.
func (c *Cursor) Verified() fsm.StateHash { return c.verified }

// Claims returns the number of claims that the cursor has read after the last entry of its span.
func (c *Cursor) Claims() int { return c.claims }

// Abandoned reports whether the cluster has gone on without the archive after the cursor's object.
func (c *Cursor) Abandoned() bool { return c.object.Position.Abandoned != "" }

// Failed reports whether an entry has left the machine in a state that cannot be trusted.
func (c *Cursor) Failed() bool { return c.failure != nil }

// MoveTo makes the cursor read from another Archive of the same place, which has other credentials or keys.
func (c *Cursor) MoveTo(a *Archive) { c.archive = a }

// Advance applies entries up to the target or the end of the span. It ignores the target's timeline.
func (c *Cursor) Advance(ctx context.Context, to Target, h Hooks) error {
	return c.advance(ctx, to, h, true)
}

// SpanEnded reports whether Advance has stopped at a gap or a restore, instead of at the end of the archive.
func (c *Cursor) SpanEnded() bool { return c.next != nil }

// Poll applies the entries that have arrived. It takes a missing object for the end of the archive, which
// saves listings.
func (c *Cursor) Poll(ctx context.Context) error { return c.advance(ctx, Target{}, Hooks{}, false) }

func (c *Cursor) advance(ctx context.Context, to Target, h Hooks, confirmEnd bool) error {
	for c.failure == nil && c.next == nil {
		if len(c.object.Entries) > 0 {
			if e := c.object.Entries[0]; to.excludes(e.Index, e.At) {
				return nil
			} else if err := c.apply(e, h); err != nil {
				return err
			}
			continue
		}
		if to.excludes(c.moment.Index+1, c.moment.At) {
			return nil
		}
		switch o, err := c.readNext(ctx, confirmEnd); {
		case isDamage(err) && to.reachedAt(c.moment):
			return nil
		case o == nil:
			return withLastGood(err, c.moment)
		case o.beginsSpan():
			c.next = o
		case o.Position.Claimant != "":
			c.object, c.claims = o, c.claims+1
		default:
			c.object, c.tenure = o, o.Tenure
		}
	}
	return c.failure
}

// readNext returns nil at the end of the chain.
func (c *Cursor) readNext(ctx context.Context, confirmEnd bool) (*object, error) {
	if err := c.archive.meter(c.machine); err != nil {
		return nil, err
	}
	o, err := c.reader.after(ctx, c.archive, c.object)
	if !errors.Is(err, errMissing) {
		return o, err
	} else if !confirmEnd {
		return nil, nil
	}
	switch last, err := c.archive.lastNumber(ctx); {
	case err != nil || last == c.object.number:
		return nil, err
	case last < c.object.number:
		return nil, c.archive.damage(chainName(c.object.number), errMissing)
	}
	return c.reader.after(ctx, c.archive, c.object) // it may have arrived before the listing
}

func (c *Cursor) apply(e Entry, h Hooks) (err error) {
	if h.Before != nil {
		if err := h.Before(e); err != nil {
			return err
		}
	}
	var results []fsm.Result
	lastGood := c.moment
	if e.Data == nil {
		c.machine.Advance(e.Index)
	} else if results, err = c.machine.Apply(e.Index, e.Data); err == nil {
		if err = c.compareHash(); err != nil {
			lastGood = fsm.ArchiveMoment{} // the states may have differed for long
		}
	}
	if err != nil {
		c.failure = withLastGood(c.archive.damage(chainName(c.object.number), err), lastGood)
		return c.failure
	}
	c.object.Entries, c.moment.Index, c.moment.At = c.object.Entries[1:], e.Index, e.At
	if h.After != nil {
		return h.After(e, results)
	}
	return nil
}

// ErrDiverged is wrapped if a replay has another state hash than the primary had.
var ErrDiverged = errors.New("the replayed state differs from the primary's")

// compareHash takes part in the primary's consistency checks, as a replica does.
func (c *Cursor) compareHash() error {
	u := c.machine.Maintenance()
	if want := u.MajorityHash(); c.checkpoint != nil && want.Index == c.checkpoint.Index() {
		got, err := snapshot.Digest(c.checkpoint)
		if err == nil && got != want.Hash {
			err = fmt.Errorf("%w: at index %d its hash is %x instead of %x", ErrDiverged, want.Index, got, want.Hash)
		}
		if err != nil {
			return err
		}
		c.checkpoint, c.verified = nil, want
	}
	if u.Checkpoint() == c.machine.Index() && !c.archive.SkipStateHashes {
		c.checkpoint = c.machine.Freeze()
	}
	return nil
}

// SkipDamage moves a cursor that damage has stopped to the next usable base, with a new machine. It reports false
// if there is none.
func (c *Cursor) SkipDamage(ctx context.Context) (bool, error) {
	bases, err := c.archive.listBases(ctx)
	for _, b := range bases {
		if b.number <= c.object.number {
			continue
		}
		o, err := c.archive.readObject(ctx, b.number)
		if err == nil && o.Base != b.String() {
			continue
		} else if err == nil {
			err = c.load(ctx, o)
		}
		if !isDamage(err) {
			return err == nil, err
		}
	}
	return false, err
}

// NextSpan moves a cursor at the end of a span to the start of the next one, with a new machine. It
// reports false if the cursor has not reached another span.
func (c *Cursor) NextSpan(ctx context.Context) (bool, error) {
	if c.next == nil {
		return false, c.failure
	}
	err := withLastGood(c.load(ctx, c.next), c.moment)
	return err == nil, err
}

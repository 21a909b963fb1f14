package core

import (
	"cmp"
	"errors"

	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// CalendarVersion is the cluster version from which the state has a calendar.
const CalendarVersion = 9

// RowCalendar is the kind of the snapshot row with the eras of the calendar.
const RowCalendar RowKind = 72

// Calendar translates the instants of the state to real time.
func (m *Machine) Calendar() token.Calendar { return m.calendar.Calendar }

// Calendar is Machine.Calendar for a frozen state.
func (f *Frozen) Calendar() token.Calendar { return FrozenOf[calendarArea](f).Calendar }

// Date returns the real time of the last entry.
func (m *Machine) Date() token.Date { return m.Calendar().Date(m.Meta.At) }

// BeginEra records that the offset between cluster time and real time has changed. It moves no deadline.
type BeginEra struct {
	Era token.Era `cbor:"1,keyasint"`
}

func (*BeginEra) Kind() Kind                 { return KindBeginEra }
func (*BeginEra) GoingBack(*Machine) Outcome { return FromPresent }
func (*BeginEra) Traits() Traits             { return Traits{OperatesCluster: true} }
func (*BeginEra) Needs() Requirement         { return Since(CalendarVersion, refusal.EraUnsupported) }

func (c *BeginEra) Apply(m *Machine, x *ApplyContext) Result {
	era := token.Era{From: min(c.Era.From, x.At), Offset: max(0, c.Era.Offset)}
	m.calendar.Calendar = m.calendar.With(era)
	for _, a := range m.Areas.All {
		if d, ok := a.(Dated); ok {
			d.ReturnTo(m.Date())
		}
	}
	return Result{}
}

// calendarArea holds the calendar. A copy is immutable.
type calendarArea struct{ token.Calendar }

func (*calendarArea) BelongsTo() Side { return Site }

// Merge keeps the present calendar if the snapshot is an earlier state of this cluster. Any other
// state has its own cluster time, which resumes as if its cluster had been switched off since the
// snapshot. A new era then keeps real time unchanged, if the offset between both times differs.
func (a *calendarArea) Merge(mg *RestoreMerge) {
	present, md := mg.Present.Calendar(), &mg.Restored.Meta
	isOwnPast := mg.SameCluster && mg.Snapshot.At <= mg.Present.Meta.At
	if !md.Supports(CalendarVersion) || isOwnPast {
		a.Calendar = present
		return
	}
	reading := cmp.Or(mg.RealNow, mg.Present.Meta.At.Add(-present.Offset()))
	md.At = max(md.At, a.Resume(mg.Snapshot.At, reading))
	if offset := md.At.Sub(reading); (offset - a.Offset()).Abs() > token.ClockTolerance {
		a.Calendar = a.With(token.Era{From: md.At, Offset: offset})
	}
}

func (a *calendarArea) RowTypes(*Restorer) []RowType {
	return []RowType{NewRowType(RowCalendar, "calendar", a.restore)}
}

// calendarRow is the only row of the area.
type calendarRow struct {
	Eras []token.Era `cbor:"1,keyasint"`
}

func (a *calendarArea) restore(row calendarRow) (err error) {
	if a.Calendar != (token.Calendar{}) {
		return errors.New("a second calendar")
	}
	a.Calendar, err = token.CalendarOf(row.Eras)
	return err
}

func (*calendarArea) Check(*Machine) error         { return nil }
func (*calendarArea) Memory() []MemoryCount        { return nil }
func (a *calendarArea) Freeze(*Machine) FrozenArea { return *a }
func (calendarArea) Portable() FrozenArea          { return nil }

func (a calendarArea) Rows() []RowSet {
	return []RowSet{RowIf(a.Calendar != token.Calendar{}, RowCalendar, calendarRow{a.Eras()})}
}

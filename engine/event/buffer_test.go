package event

import (
	"errors"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm"
)

func TestBufferDropsTheOldestEvents(t *testing.T) {
	large := fsm.Event{Detail: &fsm.EventDetail{Prefix: strings.Repeat("x", DefaultBytes/4)}}
	for _, c := range []struct {
		bound    string
		capacity int
		event    fsm.Event
	}{{"count", 4, fsm.Event{}}, {"bytes", 100, large}} {
		b := NewBuffer(c.capacity)
		for index := range uint64(3) {
			b.Append(index+1, 1, []fsm.Event{c.event, c.event, c.event})
		}
		head, _ := b.Head()
		if ms, err := b.Next(Position{2, 2}, head); err != nil || len(ms) != 4 || ms[0].Position.String() != "2.3" {
			t.Errorf("%s: got %d events, %v, want 4 from 2.3 on", c.bound, len(ms), err)
		}
		if _, err := b.Next(Position{2, 1}, head); !errors.Is(err, ErrGone) {
			t.Errorf("%s: got %v before a dropped event, want ErrGone", c.bound, err)
		}
	}
}

func TestAppendDoesNotAllocate(t *testing.T) {
	b, events, index := NewBuffer(4), make([]fsm.Event, 3), uint64(0)
	if n := testing.AllocsPerRun(100, func() { index++; b.Append(index, 1, events) }); n != 0 {
		t.Errorf("got %v allocations, want 0", n)
	}
}

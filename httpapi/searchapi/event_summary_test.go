package searchapi_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/tokengrove/grove/engine/event"
	"github.com/tokengrove/grove/fsm"
)

// nextSummary returns the next summary that is not a heartbeat.
func (r *eventReader) nextSummary() (s event.Summary) {
	r.Helper()
	for len(s.Counts) == 0 && !s.Missed {
		r.next()
		if err := json.Unmarshal([]byte(strings.TrimPrefix(r.lines.Text(), "data: ")), &s); err != nil {
			r.Fatalf("got %q, want a summary: %v", r.lines.Text(), err)
		}
	}
	return s
}

func TestSummariesCountEveryEventOnce(t *testing.T) {
	s := newEventServer(t, 16)
	early := s.follow(rootID, "summary=true", "").want("summary")
	id := s.child(rootID, "a")
	accessor := s.Get(id, "auth/token/lookup-self").Text("data.accessor")
	readers := []*eventReader{early, s.follow(rootID, "summary=true", s.seen)}
	for _, r := range readers {
		if got := r.nextSummary(); got.Counts[fsm.EventTokenCreated] != 1 || got.Urgent() {
			t.Errorf("got %+v, want one creation", got)
		}
	}
	s.Post(id, "auth/token/revoke-self", nil).Want(204)
	for _, r := range readers {
		if got := r.nextSummary(); len(got.Counts) != 1 || len(got.Ended) != 1 || string(got.Ended[0]) != accessor {
			t.Errorf("got %+v, want only the end of %s", got, accessor)
		}
	}
}

func TestSummariesOfManyAndMissedEvents(t *testing.T) {
	s := newEventServer(t, 4096)
	s.buffer.Append(s.Store.Index+1, 1, append(make([]fsm.Event, 2999), fsm.Event{More: true}))
	if got := s.follow(rootID, "summary=true", s.seen).nextSummary(); got.Counts[""] != 3000 || !got.More || got.Missed {
		t.Errorf("got %+v, want 3000 events and more", got)
	}
	if got := s.follow(rootID, "summary=true", "1").nextSummary(); !got.Missed {
		t.Errorf("got %+v, want missed events", got)
	}
	s.Get(rootID, "sys/grove/events?summary=true&types=token").Refused(400, "can only be combined")
}

func TestSummariesEndWithThePermission(t *testing.T) {
	s := newEventServer(t, 8)
	s.Put(rootID, "sys/policy/p", obj{"policy": eventReaderPolicy}).Want(204)
	r := s.follow(s.Token(obj{"policies": arr{"p"}}), "summary=true&heartbeat=250ms", "").want("summary", "summary")
	s.Delete(rootID, "sys/policy/p").Want(204)
	got := r.next()
	for got == "summary" && r.lastID != fmt.Sprint(s.Store.Index) { // earlier heartbeats
		got = r.next()
	}
	if got != "error 403" {
		t.Errorf("got the message %q, want error 403", got)
	}
}

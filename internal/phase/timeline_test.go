package phase

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestEachMomentCountsForOnePhase(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		timeline := NewTimeline(t.Context())
		ctx, cancel := context.WithTimeout(timeline, time.Hour)
		defer cancel()
		timeline.SetMount("database/")
		outside := Begin(ctx, Outside)
		<-time.After(4 * time.Second)
		forward := Begin(ctx, Forward)
		<-time.After(time.Second)
		forward.Include(Disk, "n1", 700*time.Millisecond)
		forward.End()
		outside.End()
		for device, took := range map[string]time.Duration{"file/": 30 * time.Millisecond, "socket/": 60 * time.Millisecond} {
			audit := Begin(ctx, Audit).For(device)
			<-time.After(took)
			audit.End()
		}
		got := Report{Phases: timeline.Shares(5100 * time.Millisecond)}.Breakdown()
		if want := "outside 4s (database/), disk 700ms (n1), forward 300ms, audit 90ms (socket/), work 10ms"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestOnlyTheClientContextEndsWithTheClient(t *testing.T) {
	t.Parallel()
	type key struct{}
	client, leave := context.WithCancel(context.WithValue(t.Context(), key{}, "value"))
	timeline := NewTimeline(client)
	work, cancel := context.WithCancel(timeline)
	defer cancel()
	waiting, cancelWait := context.WithCancel(timeline.ClientContext())
	defer cancelWait()
	leave()
	<-waiting.Done()
	if work.Err() != nil || context.Cause(timeline) != nil {
		t.Errorf("the work has ended with its client: %v, %v", work.Err(), context.Cause(timeline))
	}
	if work.Value(key{}) != "value" || Of(waiting) != timeline || Of(client) != nil {
		t.Error("a context lacks the client's value or the timeline")
	}
}

func TestShortWaitsAllocateNothing(t *testing.T) {
	timeline := NewTimeline(t.Context())
	if n := testing.AllocsPerRun(100, func() {
		Begin(timeline.ClientContext(), Queue).End()
		Begin(context.Background(), Queue).End()
	}); n != 0 {
		t.Errorf("got %v allocations, want 0", n)
	}
}

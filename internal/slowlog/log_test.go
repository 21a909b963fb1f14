package slowlog

import (
	"fmt"
	"testing"
	"time"

	"github.com/tokengrove/grove/internal/phase"
)

var noon = time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)

func request(id string, cause phase.Kind, after time.Duration, millis int64) *phase.Report {
	return &phase.Report{ID: id, Time: noon.Add(after), Millis: millis, Phases: []phase.Share{{Phase: cause.String()}}}
}

func TestFloodIsBoundedAndHidesNoOtherCause(t *testing.T) {
	t.Parallel()
	var l Log
	l.Add(request("lock", phase.Outside, 0, 4800))
	lines := 0
	for i := range 10_000 {
		if logged, _ := l.Add(request("flood", phase.Client, time.Duration(i)*time.Millisecond, 9000)); logged {
			lines++
		}
	}
	if lines != linesPerMinute {
		t.Errorf("got %d lines, want %d", lines, linesPerMinute)
	}
	if logged, _ := l.Add(request("disk", phase.Disk, 11*time.Second, 300)); !logged {
		t.Error("another cause has no line")
	}
	if logged, skipped := l.Add(request("flood", phase.Client, time.Minute, 9000)); !logged || skipped != 10_000-linesPerMinute {
		t.Errorf("the next minute: got %v with %d skipped, want a line with %d", logged, skipped, 10_000-linesPerMinute)
	}
	all := l.Select(Query{Limit: 1000})
	if want := latestKept + 3; all.Total != want || all.Requests[want-1].ID != "lock" && all.Requests[want-2].ID != "lock" {
		t.Errorf("got %d requests, want %d with the lock among the oldest", all.Total, want)
	}
	if few := l.Select(Query{Limit: 3}).Requests; len(few) != 3 || few[1].ID != "disk" || few[2].ID != "lock" {
		t.Errorf("got %+v, want the latest request of each cause", few)
	}
	if got := l.Count(phase.Client); got != 10_001 {
		t.Errorf("got the count %d, want 10001", got)
	}
}

func TestSlowestRequestOfAnOldSpikeIsKept(t *testing.T) {
	t.Parallel()
	var l Log
	l.Add(request("first", phase.Disk, 0, 300))
	l.Add(request("peak", phase.Disk, time.Second, 900))
	l.Add(request("last", phase.Disk, 2*time.Second, 400))
	spike := Query{Since: noon, Until: noon.Add(step), SlowestFirst: true, Limit: 1}
	if got := l.Select(spike); got.Total != 3 || len(got.Requests) != 1 || got.Requests[0].ID != "peak" {
		t.Errorf("got %+v, want the peak as the first of 3", got)
	}
	for after := step; after < Retention; after += time.Minute {
		l.Add(request("later", phase.Disk, after, 5000))
	}
	if got := l.Select(spike); got.Total != 1 || got.Requests[0].ID != "peak" {
		t.Errorf("a day later: got %+v, want only the peak", got)
	}
}

func TestManyMountsOfATeamHideNoOtherMount(t *testing.T) {
	t.Parallel()
	var l Log
	add := func(namespace, mount string, after time.Duration, millis int64) {
		r := request(namespace+mount, phase.Outside, after, millis)
		r.Namespace, r.Phases[0].Subject = namespace, namespace+mount
		l.Add(r)
	}
	add("", "database/", 0, 800)
	for i := range 2 * latestKept {
		add(fmt.Sprintf("red/%d/", i), "auth/ldap/", time.Second, 900)
	}
	if got := l.Select(Query{Limit: 2}).Requests; got[1].ID != "database/" {
		t.Errorf("got %+v, want one request of the team and that of the database", got)
	}
}

func TestSlowMountHidesNoOtherMount(t *testing.T) {
	t.Parallel()
	var l Log
	add := func(mount string, after time.Duration, millis int64) {
		r := request(mount, phase.Outside, after, millis)
		r.Phases[0].Subject = mount
		l.Add(r)
	}
	add("database/", 0, 4800)
	for range 10 * latestKept {
		add("auth/ldap/", time.Second, 9000)
	}
	if got := l.Select(Query{Limit: 2}).Requests; got[0].ID != "auth/ldap/" || got[1].ID != "database/" {
		t.Errorf("got %+v, want one request of each mount", got)
	}
}

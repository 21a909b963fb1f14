package slowleader

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// The leader a cannot reach c.
func TestSuccessorAfterACutLink(t *testing.T) {
	slow := node{sync: 250 * ms, delay: 30 * ms}
	for name, c := range map[string]struct {
		a, b, c node
		want    raft.ServerID
	}{
		"b reaches all":        {want: "b"},
		"all are slow":         {slow, slow, slow, "b"},
		"c loses packets":      {c: node{delay: 120 * ms}},
		"c is down":            {c: node{down: true}},
		"c is frozen":          {c: node{delay: window}},
		"b would lose a":       {a: node{down: true}},
		"b has a slow disk":    {b: node{sync: 250 * ms}},
		"b has just led":       {b: node{resting: true}},
		"b is behind":          {b: node{behind: true}},
		"b must not lead":      {b: node{ineligible: true}},
		"b has sent no report": {b: node{down: true}},
	} {
		all := surveyOf([]node{c.a, c.b, c.c})
		s := linkSurvey{
			reached: []raft.ServerID{"a", "b"}, unreached: []raft.ServerID{"c"},
			sync: all.sync, committed: all.committed, reports: all.reports,
		}
		if got := s.betterConnected(func(d time.Duration) time.Duration { return d }); got != c.want {
			t.Errorf("%s: got the successor %q, want %q", name, got, c.want)
		}
	}
}

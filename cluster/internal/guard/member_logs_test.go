package guard

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/nodeinfo"
	"github.com/tokengrove/grove/cluster/raftlog"
)

// TestCandidatesOfAStartingNode: the candidate's log ends at entry 10 of term 2. The member w is
// asked once a second, which is also the election timeout.
func TestCandidatesOfAStartingNode(t *testing.T) {
	type answer struct {
		in  nodeinfo.Info
		err error
	}
	report := func(term, last, applied uint64) answer {
		return answer{in: nodeinfo.Info{LogProgress: nodeinfo.LogProgress{LastTerm: term}, LastIndex: last, Index: applied, Servers: []string{"w"}}}
	}
	refused, silent, starting := answer{err: errors.New("connection refused")}, answer{err: context.DeadlineExceeded}, answer{}
	for name, tc := range map[string]struct {
		first, later answer
		seconds      int
		refusal      string
	}{
		"w has the same log":                {report(2, 10, 10), report(2, 10, 10), 1, ""},
		"w has a longer log":                {report(2, 11, 10), report(2, 11, 10), 20, "is running"},
		"w has a later term":                {report(3, 9, 8), report(3, 9, 8), 1, "is running"},
		"w has a longer log and cannot win": {report(2, 11, 10), report(2, 11, 10), 26, ""},
		"w had a longer log and is down":    {report(2, 11, 10), refused, 1, ""},
		"w had a longer log and is slow":    {report(2, 11, 10), silent, 4, "is running"},
		"w has applied more and is down":    {report(2, 11, 11), refused, 100, "has applied"},
		"w is down":                         {refused, refused, 1, ""},
		"w is slow":                         {silent, silent, 4, "has not reported"},
		"w is starting":                     {refused, starting, 4, "has not reported"},
		"w never answers":                   {silent, silent, 5, ""},
		"w starts later with a longer log":  {refused, report(2, 11, 0), 25, "is running"},
	} {
		var l memberLogs
		now := time.Unix(0, 0)
		l.begin([]raft.Server{{ID: "w"}, {ID: "candidate"}}, time.Second, now)
		l.record("candidate", refused.in, refused.err, now)
		l.record("w", tc.first.in, tc.first.err, now)
		for range tc.seconds {
			now = now.Add(time.Second)
			l.record("w", tc.later.in, tc.later.err, now)
		}
		end := raftlog.Position{Term: 2, Index: 10}
		if err := l.checkCandidate(end, now); (err != nil) != (tc.refusal != "") || err != nil && !strings.Contains(err.Error(), tc.refusal) {
			t.Errorf("%s: got %v, want a refusal with %q", name, err, tc.refusal)
		}
		l.end()
		if err := l.checkCandidate(end, now); err != nil {
			t.Errorf("%s: got %v after the node has caught up, want no refusal", name, err)
		}
	}
}

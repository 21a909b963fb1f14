package rafttransport

import (
	"testing"

	"github.com/hashicorp/raft"
)

func TestAppendsToALaggingFollowerGrow(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		committed, unreadable uint64
		entryBytes            int
		removed               bool
		want                  uint64
	}{
		"up to the commit index": {committed: 900, want: 900},
		"nothing uncommitted":    {committed: 0, want: 1},
		"many entries":           {committed: 9000, want: catchUpEntries},
		"large entries":          {committed: 900, entryBytes: catchUpBytes / 2, want: 3},
		"an unreadable entry":    {committed: 900, unreadable: 7, want: 6},
		"a removed member":       {committed: 900, removed: true, want: 1},
	} {
		c := &catchUp{
			replicating: func(raft.ServerID, uint64) bool { return !tc.removed },
			getLog: func(index uint64, l *raft.Log) error {
				if index == tc.unreadable {
					return raft.ErrLogNotFound
				}
				*l = raft.Log{Index: index, Data: make([]byte, tc.entryBytes)}
				return nil
			},
		}
		args := &raft.AppendEntriesRequest{Entries: []*raft.Log{{Index: 1}}, LeaderCommitIndex: tc.committed}
		if c.extend("follower", args); endOf(args) != tc.want || len(args.Entries) != int(tc.want) {
			t.Errorf("%s: got %d entries up to %d, want %d", name, len(args.Entries), endOf(args), tc.want)
		}
	}
}

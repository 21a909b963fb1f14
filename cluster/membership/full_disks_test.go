package membership

import (
	"strconv"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/nodeinfo"
)

func TestWritesNeedAQuorumWithRoom(t *testing.T) {
	// Each letter is a voter: it has room, is full, or is silent.
	for voters, want := range map[string]struct{ first, later bool }{
		"r": {}, "f": {true, true}, "rrf": {}, "rff": {true, true}, "rss": {}, "rfs": {false, true}, "rrrfs": {},
	} {
		var servers []raft.Server
		reported := map[raft.ServerID]nodeinfo.Info{}
		for i, v := range voters {
			id := raft.ServerID(strconv.Itoa(i))
			if servers = append(servers, raft.Server{ID: id}); v != 's' {
				reported[id] = nodeinfo.Info{LogProgress: nodeinfo.LogProgress{DiskFull: v == 'f'}}
			}
		}
		missed := missedPolls{}
		for poll := 1; poll <= maxMissedPolls; poll++ {
			refused := want.first || want.later && poll == maxMissedPolls
			if err := missed.judgeRoom(servers, reported); (err != nil) != refused {
				t.Errorf("%s, poll %d: got %v, want a refusal: %t", voters, poll, err, refused)
			}
		}
	}
}

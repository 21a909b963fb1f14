package keys

import (
	"fmt"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/fsm"
)

func TestSnapshotSealFollowsMostMembers(t *testing.T) {
	t.Parallel()
	// L has left the seal, S has stayed, and Q is silent. Members in lower case have no vote.
	for kinds, want := range map[string]bool{
		"L": true, "LLS": true, "LLQ": true, "LSS": false, "LSQ": false, "LS": false, "Lss": false, "LLLqqq": true,
	} {
		var members []fsm.MemberSeal
		var servers []raft.Server
		for i, kind := range kinds {
			id, suffrage := fmt.Sprint("n", i), raft.Voter
			if kind >= 'a' {
				suffrage = raft.Nonvoter
			}
			servers = append(servers, raft.Server{ID: raft.ServerID(id), Suffrage: suffrage})
			members = append(members, fsm.MemberSeal{
				ID: id, Reachable: kind != 'Q' && kind != 'q', Seal: fsm.NodeSeal{Configured: "static"}, OtherKey: kind == 'L',
			})
		}
		if got := mostHaveLeft(&fsm.SealStatus{WrappedBy: "static"}, members, servers); got != want {
			t.Errorf("%s: got %t, want %t", kinds, got, want)
		}
	}
}

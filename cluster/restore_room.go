package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/internal/diagnosis"
)

// restoreRoomTimeout bounds the calls that ask the voters for their free disk space. Writes wait
// during these calls.
const restoreRoomTimeout = 3 * freeSpaceTimeout

// checkRestoreRoom refuses a restored state of size bytes if a voter reports too little disk space
// for it, unless a quorum has enough. A restore cannot be taken back once Raft has it, and no node
// would serve until a quorum has stored it.
func (b *backups) checkRestoreRoom(ctx context.Context, size int64) error {
	needed := size + size/10 + 1<<20 // for the encryption, the markers and the first entries
	others, missing := b.peers.Raft.OtherVoters()
	type answer struct {
		id   raft.ServerID
		free int64
	}
	answers := make(chan answer, len(others))
	var calls sync.WaitGroup
	defer calls.Wait()
	ctx, cancel := context.WithTimeout(ctx, restoreRoomTimeout)
	defer cancel()
	for _, s := range others {
		calls.Go(func() { answers <- answer{s.ID, b.freeSpaceOf(ctx, s)} })
	}
	var full []string
	for i := 0; i < len(others) && missing > 0; i++ {
		if a := <-answers; a.free >= needed {
			missing--
		} else if a.free != unknownSpace {
			full = append(full, string(a.id))
		}
	}
	if missing <= 0 || len(full) == 0 {
		return nil
	}
	slices.Sort(full)
	return rpc.RefusedError(fmt.Sprintf("nothing was restored: a quorum must store the restored state, which needs "+
		"%d MiB on each disk: free or enlarge the disk of %s", needed>>20+1, strings.Join(full, ", ")))
}

const unknownSpace = -1

// freeSpaceOf returns the free bytes in the data directory of a member, or unknownSpace.
func (b *backups) freeSpaceOf(ctx context.Context, member raft.Server) int64 {
	var d diagnosis.Details
	out, err := b.peers.CallMember(ctx, member, rpc.CallDetails, nil)
	if err != nil || json.Unmarshal(out, &d) != nil || d.DiskError != "" {
		return unknownSpace
	}
	return d.DiskFree
}

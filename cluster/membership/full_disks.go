package membership

import (
	"fmt"
	"strings"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/nodeinfo"
	"github.com/tokengrove/grove/cluster/raftlog"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm"
)

const (
	// bytesBetweenPolls is the amount of proposed data after which the leader polls the members
	// early. It thus learns of full disks before it has used up their reserves.
	bytesBetweenPolls = raftlog.DefaultSegmentBytes / 4
	// maxMissedPolls is the number of unanswered polls in a row after which a voter no longer
	// counts as able to write its log.
	maxMissedPolls = 3
	// fullDiskRemedy is part of the refusal's text. LacksRoom recognizes the refusal by it, also on
	// other nodes.
	fullDiskRemedy = "free or enlarge the full disk of"
)

// roomGuard is the leader's knowledge of full disks.
type roomGuard struct {
	refusal   atomic.Pointer[error]
	ownIsFull atomic.Bool   // according to the last poll
	proposed  atomic.Int64  // bytes since pollNow was last signaled
	pollNow   chan struct{} // has a buffer of one
}

// CheckRoom returns an error if an entry of the given size must not be proposed, because no quorum
// has room for it. The space that each log keeps in reserve then remains for elections, so that
// reads go on. CheckRoom never waits.
func (svc *Service) CheckRoom(size int) error {
	g := &svc.room
	if err := g.refusal.Load(); err != nil {
		return *err
	}
	// If this node's disk has filled up since the last poll, those of the others are probably full
	// too. The entry is then refused as busy until a new poll has their reports.
	unreported := !g.ownIsFull.Load() && svc.cfg.Raft.Store().Full()
	if unreported || g.proposed.Add(int64(size)) >= bytesBetweenPolls {
		g.proposed.Store(0)
		select {
		case g.pollNow <- struct{}{}:
		default:
		}
	}
	if unreported {
		return rpc.ErrBusy
	}
	return nil
}

// update stores the result of a poll. With a nil refusal, CheckRoom admits entries again.
func (g *roomGuard) update(refusal error, ownIsFull bool) {
	if refusal == nil {
		g.refusal.Store(nil)
	} else {
		g.refusal.Store(&refusal)
	}
	g.ownIsFull.Store(ownIsFull)
}

// missedPolls counts the polls in a row that each voter has not answered.
type missedPolls map[raft.ServerID]int

// judgeRoom counts the voters' missed polls. It returns a refusal if at least one voter's disk is
// full, and the voters that can still write their logs are no quorum.
func (missed missedPolls) judgeRoom(servers []raft.Server, reported map[raft.ServerID]nodeinfo.Info) error {
	var full []string
	voters, writing := 0, 0
	for _, s := range servers {
		if s.Suffrage != raft.Voter {
			continue
		}
		voters++
		in, answered := reported[s.ID]
		if answered {
			delete(missed, s.ID)
		} else {
			missed[s.ID]++
		}
		if in.DiskFull {
			full = append(full, string(s.ID))
		} else if missed[s.ID] < maxMissedPolls && in.Problem.Cause != fsm.CauseDiskFailed {
			writing++
		}
	}
	if len(full) == 0 || writing > voters/2 {
		return nil
	}
	return rpc.RefusedError(fmt.Sprintf("%d of %d voters can write their logs, %d are needed: %s %s",
		writing, voters, voters/2+1, fullDiskRemedy, strings.Join(full, ", ")))
}

// LacksRoom reports whether a proposal has failed because no quorum has room for it.
func LacksRoom(err error) bool { return err != nil && strings.Contains(err.Error(), fullDiskRemedy) }

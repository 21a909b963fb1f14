package remote

import (
	"cmp"
	"context"
	"fmt"
	"sync/atomic"

	"golang.org/x/time/rate"
)

const (
	// maxTeamConnections keeps the pools of one team from using up the file descriptors of a node.
	maxTeamConnections = 1024
	// A driver logs in and parses answers in goroutines of its own, so the team's share of the
	// processors misses that work. These rates are upper bounds for it, above the needs of a burst of
	// logins. Bytes count in both directions, which also slows down every loop of a driver.
	teamDialsPerSecond = 2000
	teamBytesPerSecond = 64 << 20
	// burstSeconds is how far a team may be ahead of each rate.
	burstSeconds = 4
	// minTransfer is the least that a read or write counts, because of its system call.
	minTransfer = 256
)

var (
	errTeamConnections = fmt.Errorf("the team has %d open connections at this node, which is its limit",
		maxTeamConnections)
	errTeamDials = fmt.Errorf("the team opens %d connections a second at this node, which is its limit",
		teamDialsPerSecond)
	errTeamAnswers = fmt.Errorf("the answers of the team's servers take %d MiB at this node, which is its limit",
		teamAnswerMemory>>20)
)

// teamTraffic limits all connections of one team.
type teamTraffic struct {
	open         atomic.Int32
	dials, bytes *rate.Limiter
	answers      *answerBudget
}

func newTeamTraffic() *teamTraffic {
	return &teamTraffic{
		dials:   rate.NewLimiter(teamDialsPerSecond, burstSeconds*teamDialsPerSecond),
		bytes:   rate.NewLimiter(teamBytesPerSecond, burstSeconds*teamBytesPerSecond),
		answers: newAnswerBudget(),
	}
}

// admitConnection waits until the team may connect. Unless it fails, the caller must call endConnection.
func (t *teamTraffic) admitConnection(ctx context.Context) error {
	if t.open.Add(1) > maxTeamConnections {
		t.endConnection()
		return errTeamConnections
	}
	if t.dials.Wait(ctx) != nil {
		t.endConnection()
		return cmp.Or(ctx.Err(), errTeamDials)
	}
	return nil
}

func (t *teamTraffic) endConnection() { t.open.Add(-1) }

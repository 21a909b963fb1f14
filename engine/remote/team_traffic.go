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
	// processors misses that work. These rates bound it instead. Bytes count in both directions, which also slows
	// down every loop of a driver.
	teamDialsPerSecond = 50
	teamBytesPerSecond = 2 << 20
	// A read or write counts for at least minTransfer bytes, because of its system call, and moves at most maxTransfer.
	minTransfer = 256
	maxTransfer = 32 << 10
)

var (
	errTeamConnections = fmt.Errorf("the team has %d open connections at this node, which is its limit",
		maxTeamConnections)
	errTeamDials = fmt.Errorf("the team opens %d connections a second at this node, which is its limit",
		teamDialsPerSecond)
)

// teamTraffic limits all connections of one team.
type teamTraffic struct {
	open         atomic.Int32
	dials, bytes *rate.Limiter
	handshakes   handshakeLane
}

func newTeamTraffic() *teamTraffic {
	return &teamTraffic{
		dials:      rate.NewLimiter(teamDialsPerSecond, 4*teamDialsPerSecond),
		bytes:      rate.NewLimiter(teamBytesPerSecond, MaxAnswer),
		handshakes: newHandshakeLane(),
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

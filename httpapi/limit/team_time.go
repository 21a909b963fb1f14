package limit

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/tokengrove/grove/fsm/namespace"
)

// A team writes its own policies, groups and roles, so no route can tell what a request will cost. Its requests
// therefore run in turns, whose time is measured. A team that has had its share waits, and is not refused. So a
// stall of the node, which lengthens only the turns under way, costs it nothing.
const (
	// maxWaitingWork bounds the request slots that a team holds while it waits, for each lane's worth of its rate.
	maxWaitingWork = namespace.DefaultRate / runningFraction
	maxWorkWait    = 5 * time.Second
	// maxWorkTurn ends the turn of a request that blocks without marking a phase, and is the most that one counts.
	maxWorkTurn = 250 * time.Millisecond
	// workWeight stands for the rest of a request: finding its token before the turn, and writing its response.
	workWeight = 2
)

type workKey struct {
	bucketKey
	lanes int // the rate in multiples of the default
}

func (t *Teams) workLane(team NamespaceRate, traffic Traffic) *costlyLane {
	lanes := int(min((team.Rate+namespace.DefaultRate-1)/namespace.DefaultRate, 1<<16))
	key := workKey{bucketKey{team.ID, traffic}, lanes}
	t.mu.Lock()
	defer t.mu.Unlock()
	lane := t.work[key]
	if lane == nil {
		if len(t.work) >= t.sweepWorkAt {
			maps.DeleteFunc(t.work, func(_ workKey, l *costlyLane) bool { return l.isRested() })
			t.sweepWorkAt = max(minSweep, 2*len(t.work))
		}
		lane = &costlyLane{slots: NewConcurrency(lanes*t.costlySlots, lanes*maxWaitingWork, maxWorkWait)}
		t.work[key] = lane
	}
	return lane
}

// TakeTurn waits until a request of the team may run, and fails with ErrOverloaded. The turn lasts until the
// first call of end, which the request must make before it waits for anything.
func (t *Teams) TakeTurn(
	ctx context.Context, team NamespaceRate, traffic Traffic, remote string,
) (end func(), waited bool, err error) {
	lane := t.workLane(team, traffic)
	identify := func() queueID {
		waited = true
		return parseClientNetwork(remote).As16()
	}
	if err := lane.slots.acquire(ctx, identify); err != nil {
		return nil, true, err
	}
	began := time.Now()
	rest := sync.OnceFunc(func() { lane.rest(workWeight * min(time.Since(began), maxWorkTurn)) })
	timer := time.AfterFunc(maxWorkTurn, rest)
	return func() {
		timer.Stop()
		rest()
	}, waited, nil
}

// BeginUnqueued is TakeTurn for a request that must not wait. ok is false if the team has had its share.
func (t *Teams) BeginUnqueued(team NamespaceRate, traffic Traffic) (end func(), ok bool) {
	lane, began := t.workLane(team, traffic), time.Now()
	if lane.pay(0) > 0 {
		return nil, false
	}
	return sync.OnceFunc(func() { lane.pay(workWeight * min(time.Since(began), maxWorkTurn)) }), true
}

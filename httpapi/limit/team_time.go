package limit

import (
	"context"
	"maps"
	"math"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/fsm/namespace"
)

// A team writes its own policies, groups and roles, so no route can tell what a request will cost. One rule
// therefore bounds them all: the time in which a request computes counts for its team, and the next request
// starts only while the team is within its share and has a free slot. A request that has started is never held up,
// because it may hold a slot that other teams need, or be halfway through a change in another system. Each further
// attempt needs a new turn, though. The leader's periodic work takes turns as well.
const (
	// maxWaitingWork bounds the request slots that a team holds while it waits, for each lane's worth of its rate.
	maxWaitingWork = namespace.DefaultRate / runningFraction
	maxWorkWait    = 5 * time.Second
	maxPartWait    = 100 * time.Millisecond
	// workWeight stands for the work outside of the handler: the connection, the audit writer and the garbage.
	workWeight = 2
	// suspectedStall is the length from which an interval counts for at most the processor time of the whole
	// process. A team would otherwise pay for the time in which its node was frozen.
	suspectedStall = 100 * time.Millisecond
	// maxLockedThreads exceeds the running requests of a team, and stays below the usual limits of containers.
	maxLockedThreads = 512
)

type workKey struct {
	bucketKey
	lanes int // the rate in multiples of the default
}

// workLane measures the time of one class of a team's requests.
type workLane struct {
	costlyLane
	teams  *Teams
	meters atomic.Int64 // that have not stopped

	metering  sync.Mutex    // guards the following fields, and those of the meters
	computing int           // the meters that are not paused
	counted   time.Time     // the end of the last interval
	cpu       time.Duration // the processor time of the process at cpuRead
	cpuRead   time.Time
}

// newMeter returns a paused meter.
func (t *Teams) newMeter(team NamespaceRate, traffic Traffic) *Meter {
	lanes := int(min((team.Rate+namespace.DefaultRate-1)/namespace.DefaultRate, 1<<16))
	key := workKey{bucketKey{team.ID, traffic}, lanes}
	t.mu.Lock()
	defer t.mu.Unlock()
	lane := t.work[key]
	if lane == nil {
		if len(t.work) >= t.sweepWorkAt {
			maps.DeleteFunc(t.work, func(_ workKey, l *workLane) bool { return l.meters.Load() == 0 && l.isRested() })
			t.sweepWorkAt = max(minSweep, 2*len(t.work))
		}
		lane = &workLane{teams: t}
		lane.slots = NewConcurrency(lanes*t.costlySlots, lanes*maxWaitingWork, maxWorkWait)
		t.work[key] = lane
	}
	lane.meters.Add(1)
	return &Meter{lane: lane, pauses: 1}
}

// endInterval pays for the work since its last call, and changes the number of computing requests. Those beyond the
// number of processors only wait for one, and do not count. It returns the result of pay. l.metering is held.
func (l *workLane) endInterval(change int) time.Duration {
	now := time.Now()
	interval := now.Sub(l.counted)
	work := interval * time.Duration(min(l.computing, l.teams.processors))
	if now.Sub(l.cpuRead) >= suspectedStall {
		cpu := l.teams.processTime()
		if interval >= suspectedStall {
			work = min(work, cpu-l.cpu)
		}
		l.cpu, l.cpuRead = cpu, now
	}
	l.counted, l.computing = now, l.computing+change
	return l.pay(now.Add(-min(interval, work)), workWeight*work)
}

// Meter counts the time of one request for its team, and holds one of the team's slots unless it is paused. It is
// safe for concurrent use. A nil Meter may be paused, resumed and stopped.
type Meter struct {
	lane    *workLane
	pauses  int
	stopped bool
}

// TakeTurn waits until a request of the team may start, and fails with ErrOverloaded. Otherwise the caller must stop
// the meter.
func (t *Teams) TakeTurn(ctx context.Context, team NamespaceRate, traffic Traffic, remote string) (*Meter, error) {
	m := t.newMeter(team, traffic)
	return m.start(m.lane.slots.Acquire(ctx, remote))
}

// TakePromptTurn is TakeTurn for a part of a combined request, with which the other parts wait. It fails at once if the
// team has had its share, and otherwise after maxPartWait.
func (t *Teams) TakePromptTurn(ctx context.Context, team NamespaceRate, traffic Traffic, remote string) (*Meter, error) {
	m := t.newMeter(team, traffic)
	m.lane.metering.Lock()
	debt := m.lane.endInterval(0)
	m.lane.metering.Unlock()
	if debt > 0 {
		return m.start(ErrOverloaded)
	}
	return m.start(m.lane.slots.acquireWithin(ctx, func() queueID { return NetworkOf(remote).As16() }, maxPartWait))
}

// TakeNextTurn is TakeTurn for a request that has had one. It always gets a place in the queue, because one write can
// wake or outdate all running requests, and their number has a bound of its own.
func (t *Teams) TakeNextTurn(ctx context.Context, team NamespaceRate, traffic Traffic) (*Meter, error) {
	m := t.newMeter(team, traffic)
	return m.start(m.lane.slots.acquireInOpenQueue(ctx, maxWorkWait))
}

// TakeBackgroundTurn is TakeTurn for one step of the periodic work of a mount. It waits until ctx ends, so that the mounts of a
// team take turns in order.
func (t *Teams) TakeBackgroundTurn(ctx context.Context, team NamespaceRate) (*Meter, error) {
	m := t.newMeter(team, BackgroundTraffic)
	return m.start(m.lane.slots.acquireInOpenQueue(ctx, math.MaxInt64))
}

// start runs a new meter, unless the wait for its slot has failed.
func (m *Meter) start(waitErr error) (*Meter, error) {
	if waitErr != nil {
		m.Stop()
		return nil, waitErr
	}
	m.lane.metering.Lock()
	defer m.lane.metering.Unlock()
	m.pauses = 0
	m.lane.endInterval(1)
	return m, nil
}

// Pause precedes a wait. Pauses nest.
func (m *Meter) Pause() {
	if m == nil {
		return
	}
	m.lane.metering.Lock()
	defer m.lane.metering.Unlock()
	m.pause()
}

func (m *Meter) pause() {
	if m.pauses++; m.pauses == 1 {
		m.lane.rest(m.lane.endInterval(-1))
	}
}

// Resume ends one pause. It does not wait.
func (m *Meter) Resume() {
	if m == nil {
		return
	}
	m.lane.metering.Lock()
	defer m.lane.metering.Unlock()
	if m.stopped {
		return
	}
	if m.pauses--; m.pauses == 0 {
		m.lane.slots.overbook()
		m.lane.endInterval(1)
	}
}

// CountThread counts the processor time of the calling goroutine, until that goroutine calls end. It precedes the
// pause for a driver, whose parsing and hashing no mark can tell from its waits. A goroutine has a clock only while it
// keeps its thread, which would be too slow for the short waits of every request.
func (m *Meter) CountThread() (end func()) {
	teams := m.lane.teams
	m.lane.metering.Lock()
	defer m.lane.metering.Unlock()
	if m.pauses > 0 || teams.lockedThreads.Load() >= maxLockedThreads {
		return func() {}
	}
	teams.lockedThreads.Add(1)
	runtime.LockOSThread()
	before := teams.threadTime()
	return func() {
		work := teams.threadTime() - before
		runtime.UnlockOSThread()
		teams.lockedThreads.Add(-1)
		m.lane.pay(time.Now().Add(-work), workWeight*work)
	}
}

// Stop pauses the meter for ever. Further calls do nothing.
func (m *Meter) Stop() {
	if m == nil {
		return
	}
	m.lane.metering.Lock()
	defer m.lane.metering.Unlock()
	if !m.stopped {
		m.stopped = true
		m.pause()
		m.lane.meters.Add(-1)
	}
}

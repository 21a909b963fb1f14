package rpc

import (
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/task"
)

const (
	// distanceLifetime is the age from which a call of Distance starts a new measurement.
	distanceLifetime = 500 * time.Millisecond
	// distancePings is the number of pings that must agree before a distance grows.
	distancePings = 3
)

// Distance returns the time that the network needs for a round trip to a member, or 0 if the member is
// nearby or has not answered yet. It includes no wait for a disk. Distance never blocks: it returns the last
// measurement and renews it in the background, so an idle node sends no pings.
func (c *Transport) Distance(to raft.Server) time.Duration {
	stored, ok := c.distances.Load(to.ID)
	if !ok {
		stored, _ = c.distances.LoadOrStore(to.ID, new(distance))
	}
	d := stored.(*distance)
	if d.claimMeasurement() {
		c.cfg.Tasks.Go(func() { d.measure(func() (time.Duration, error) { return c.ping(to) }) })
	}
	return d.get()
}

// ping times a call that the member answers without waiting. Connecting does not count.
func (c *Transport) ping(to raft.Server) (time.Duration, error) {
	ctx := c.cfg.Tasks.Context()
	p, err := c.peer(ctx, to)
	if err != nil {
		return 0, err
	}
	sent := time.Now()
	_, err = p.mux.call(ctx, CallTerm, nil)
	return time.Since(sent), err
}

// distance is the round trip to one member.
type distance struct {
	roundTrip  atomic.Int64
	measuring  atomic.Bool
	measuredAt atomic.Pointer[time.Time] // the end of the last attempt
	answered   bool                      // guarded by measuring
}

func (d *distance) get() time.Duration {
	if trip := time.Duration(d.roundTrip.Load()); trip >= task.Nearby {
		return trip
	}
	return 0
}

// claimMeasurement reports whether the caller must call measure.
func (d *distance) claimMeasurement() bool {
	at := d.measuredAt.Load()
	due := at == nil || time.Since(*at) >= distanceLifetime
	return due && d.measuring.CompareAndSwap(false, true)
}

// measure updates the round trip from up to distancePings pings. A faster ping lowers it at once.
// It grows, to the fastest ping, only if the slowest took at most 1.5 times as long. The reason is
// that distance delays all pings alike, whereas lost packets and a busy processor delay them at
// random.
func (d *distance) measure(ping func() (time.Duration, error)) {
	defer d.measuring.Store(false)
	defer func() { d.measuredAt.Store(new(time.Now())) }()
	fastest, slowest := RequestTimeout, time.Duration(0)
	for range distancePings {
		trip, err := ping()
		if err != nil {
			return
		}
		if !d.answered || int64(trip) < d.roundTrip.Load() {
			d.answered = true
			d.roundTrip.Store(int64(trip))
		}
		if trip < task.Nearby {
			return
		}
		fastest, slowest = min(fastest, trip), max(slowest, trip)
	}
	if slowest <= fastest*3/2 {
		d.roundTrip.Store(int64(fastest))
	}
}

package stall

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// rankingLifetime is the time for which a Pool reuses its order of stalled holders. A flood thus costs a
// few sorts a second, and not one for each connection.
const rankingLifetime = RequestPatience / 2

// RetryInterval is how often a request in a queue looks for a stalled holder.
const RetryInterval = 250 * time.Millisecond

// Holder is a *Request, a *Conn, or a type that embeds one.
type Holder interface {
	// stalledSince returns the time at which the patience ends. It applies only if waits is true.
	stalledSince() (since instant, waits bool)
	// dropIfStalledAt checks and drops in one step, so that no work can begin in between.
	dropIfStalledAt(instant) bool
}

// Owner is a comparable value for the party that answers for a holder, such as an address.
type Owner any

type holding struct {
	holder Holder
	owner  Owner
}

// Pool records the holders of one resource, and chooses the ones to drop. It has no limit of its own. The zero
// value is ready.
type Pool struct {
	// Grace is the time for which a holder must have been stalled before it is dropped.
	Grace time.Duration

	mu       sync.Mutex
	held     map[holding]int64 // no zero values
	dropped  map[holding]int64 // moved here from held
	ranking  []holding
	rankedAt time.Time
}

// Add changes the amount that h holds by n. It ignores a nil *Request, which has no client to wait for.
func (p *Pool) Add(h Holder, owner Owner, n int64) {
	if h == (*Request)(nil) {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.held == nil {
		p.held, p.dropped = map[holding]int64{}, map[holding]int64{}
	}
	key, amounts := holding{h, owner}, p.held
	if p.dropped[key] != 0 {
		amounts = p.dropped
	}
	if amounts[key] += n; amounts[key] == 0 {
		delete(amounts, key)
	}
}

// KeepDropping calls Drop at intervals until stop is called. It serves a request that queues for the resource, whose
// holders may stall only later.
func (p *Pool) KeepDropping(only Owner) (stop func()) {
	var stopped atomic.Bool
	var drop func()
	drop = func() {
		if !stopped.Load() {
			p.Drop(only)
			time.AfterFunc(RetryInterval, drop)
		}
	}
	timer := time.AfterFunc(RetryInterval, drop)
	return func() {
		stopped.Store(true)
		timer.Stop()
	}
}

// Len returns the number of holders that have not been dropped.
func (p *Pool) Len() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.held)
}

// Returning returns the amount that dropped holders are about to give back, and the part of one owner.
func (p *Pool) Returning(owner Owner) (all, own int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for key, n := range p.dropped { // order: a sum
		all += n
		if key.owner == owner {
			own += n
		}
	}
	return all, own
}

// Drop drops and returns one stalled holder: of the owner whose stalled holders hold the most, the one that has
// stalled first. It returns nil if there is none. Unless only is nil, it considers no other owner.
func (p *Pool) Drop(only Owner) Holder {
	p.mu.Lock()
	defer p.mu.Unlock()
	limit := p.refreshRanking()
	for i := len(p.ranking) - 1; i >= 0; i-- {
		key := p.ranking[i]
		if only != nil && key.owner != only {
			continue
		}
		p.ranking = slices.Delete(p.ranking, i, i+1)
		if n := p.held[key]; n != 0 && key.holder.dropIfStalledAt(limit) {
			delete(p.held, key)
			p.dropped[key] = n
			return key.holder
		}
	}
	return nil
}

// Trim drops stalled holders until fewer than n of them remain. The other holders do not count.
func (p *Pool) Trim(n int) {
	for p.Len() >= n && p.countStalled() >= n {
		if p.Drop(nil) == nil {
			return
		}
	}
}

func (p *Pool) countStalled() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.refreshRanking()
	return len(p.ranking)
}

// refreshRanking returns the time by which a holder must have stalled to be dropped. The caller holds p.mu.
func (p *Pool) refreshRanking() (limit instant) {
	limit = now() - p.Grace
	if time.Since(p.rankedAt) >= rankingLifetime {
		p.ranking, p.rankedAt = p.rank(limit), time.Now()
	}
	return limit
}

// rank returns the holdings that were stalled at limit. The last one is the first to be dropped.
func (p *Pool) rank(limit instant) []holding {
	type candidate struct {
		holding
		since     instant
		remaining int64 // what the owner's stalled holders have when it is this one's turn
	}
	var stalled []candidate
	for key := range p.held { // order: sorted below
		if since, waits := key.holder.stalledSince(); waits && since <= limit {
			stalled = append(stalled, candidate{holding: key, since: since})
		}
	}
	latestFirst := func(a, b candidate) int { return cmp.Compare(b.since, a.since) }
	slices.SortFunc(stalled, latestFirst)
	sums := map[Owner]int64{}
	for i, c := range stalled {
		sums[c.owner] += p.held[c.holding]
		stalled[i].remaining = sums[c.owner]
	}
	slices.SortFunc(stalled, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(a.remaining, b.remaining), latestFirst(a, b))
	})
	ranking := make([]holding, len(stalled))
	for i, c := range stalled {
		ranking[i] = c.holding
	}
	return ranking
}

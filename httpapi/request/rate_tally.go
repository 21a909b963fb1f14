package request

import (
	"slices"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/quota"
)

// RateTally collects what one request costs in each rate limit quota, if the request does the work of
// many others, as an import of keys does.
type RateTally struct {
	Table fsm.RateView
	Costs []RateCost
	index map[string]int // into Costs, by the name of the quota
}

// RateCost is the number of requests that count against one quota.
type RateCost struct {
	Rule     *quota.RateRule
	Path     string // the first tallied path that the quota covers
	Requests uint64
	added    uint64 // by RateTally.Add
}

// Include makes the cost in the quota of a path at least 1.
func (t *RateTally) Include(path string) {
	if i, ok := t.find(path); ok {
		t.Costs[i].Requests = max(1, t.Costs[i].Requests)
	}
}

// Add adds 1 to the cost in each quota that covers one of the paths.
func (t *RateTally) Add(paths ...string) {
	added := make([]int, 0, 4)
	for _, path := range paths {
		if i, ok := t.find(path); ok && !slices.Contains(added, i) {
			added = append(added, i)
			t.Costs[i].added++
			t.Costs[i].Requests = t.Costs[i].added
		}
	}
}

// find returns the position of the quota of a path in Costs.
func (t *RateTally) find(path string) (i int, ok bool) {
	if !t.Table.Exist() {
		return 0, false
	}
	rule := t.Table.Find(path, "")
	if rule == nil || t.Table.Exempts(path) {
		return 0, false
	}
	if i, ok := t.index[rule.Name]; ok {
		return i, true
	}
	if t.index == nil {
		t.index = map[string]int{}
	}
	t.index[rule.Name], t.Costs = len(t.Costs), append(t.Costs, RateCost{Rule: rule, Path: path})
	return len(t.Costs) - 1, true
}

// CountRates charges each quota in t with its cost, minus what the request has already counted in
// that quota. It refuses the request if a quota has no room.
func (mt Meter) CountRates(t *RateTally) error {
	return mt.rq.Node.RateLimits.CountTally(mt.rq, t, false)
}

// CheckRates is CountRates for a dry run, and counts nothing.
func (mt Meter) CheckRates(t *RateTally) error {
	return mt.rq.Node.RateLimits.CountTally(mt.rq, t, true)
}

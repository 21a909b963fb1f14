package client

import (
	"cmp"
	"slices"
	"sync"
	"time"
)

const (
	// An attempt is late after lateFactor times the median of its kind, and never before minPatience.
	lateFactor  = 4
	minPatience = 100 * time.Millisecond
	// An answer is slow after the same multiple, and never before minSlow. A series of slowSeries such answers
	// counts like a late one.
	minSlow    = 10 * time.Millisecond
	slowSeries = 3
	// maxKinds bounds balancer.slowAfter. One more kind empties it.
	maxKinds = 1024

	// A node is avoided for minPenalty, and for twice as long each time that its trouble soon returns.
	minPenalty = time.Second
	maxPenalty = 32 * time.Second
	// A link that loses a fifth of its packets passes probationProbes probes in a row once in a hundred times.
	probationProbes = 10
)

// balancer chooses the node for each attempt. It only ranks the nodes and excludes none, so trouble that all of
// them share changes nothing. It sends nothing while there are no calls.
type balancer struct {
	isHealthy func(node int) bool
	probes    sync.WaitGroup

	mu        sync.Mutex
	nodes     []nodeState
	next      int // wins among equal nodes
	pinned    int // gets the requests for nodePaths, until one of them fails there
	slowAfter map[requestKind]time.Duration
	closed    bool
}

// nodeState is what the attempts have shown about a node.
type nodeState struct {
	attempts     int // under way
	avoidedUntil time.Time
	penalty      time.Duration
	slowAnswers  int       // in a row
	lastSlow     time.Time // the end of the last one that has counted
	// silent means that the node has answered nothing since an attempt was late or lost. A probe finds out when
	// it is back, because a write without a key could not be repeated.
	silent bool
	// failedProbe keeps a sick node last while a short pause makes the others silent.
	failedProbe bool
	// onProbation means that an attempt of lateKind was late. The node must then answer a series
	// of probes in time, because a link that loses packets still delivers most single answers.
	onProbation, failedProbation bool
	lateKind                     requestKind
	probing                      bool
	nextProbe                    time.Time
}

// rank is lower for a better node.
func (n *nodeState) rank(now time.Time) int {
	switch {
	case n.failedProbe:
		return 4
	case n.silent:
		return 3
	case n.failedProbation:
		return 2
	case n.onProbation, now.Before(n.avoidedUntil):
		return 1
	}
	return 0
}

// probationIsDue lets the first series start at once. A slow leader makes all nodes late, and only the probes
// tell them apart.
func (n *nodeState) probationIsDue() bool {
	return n.onProbation && !(n.failedProbation && time.Now().Before(n.avoidedUntil))
}

func (n *nodeState) avoid(now time.Time) {
	if trusted := now.Sub(n.avoidedUntil); trusted > maxPenalty {
		n.penalty = minPenalty
	} else if trusted >= 0 {
		n.penalty = min(2*n.penalty, maxPenalty)
	}
	n.avoidedUntil = now.Add(n.penalty)
}

// extendsSlowSeries records an answer, and reports whether the node keeps being slow. Attempts that overlap
// count once, because one short pause delays all of them.
func (n *nodeState) extendsSlowSeries(slow bool, began, now time.Time) bool {
	if !slow {
		n.slowAnswers = 0
	} else if !began.Before(n.lastSlow) {
		n.slowAnswers, n.lastSlow = n.slowAnswers+1, now
	}
	return n.slowAnswers >= slowSeries
}

func newBalancer(nodes int, isHealthy func(node int) bool) *balancer {
	return &balancer{isHealthy: isHealthy, nodes: make([]nodeState, nodes), slowAfter: map[requestKind]time.Duration{}}
}

func (b *balancer) close() {
	b.mu.Lock()
	b.closed = true
	b.mu.Unlock()
	b.probes.Wait()
}

// assignment is the choice for one attempt.
type assignment struct {
	node     int
	kind     requestKind
	began    time.Time
	patience time.Duration // after which the attempt is late; 0 means never
}

// assign chooses the best node that is not excluded, and among equal ones that with the fewest attempts under
// way. At least one node must be left. The caller must call finish.
func (b *balancer) assign(kind requestKind, excluded []int) assignment {
	a := assignment{node: -1, kind: kind, began: time.Now()}
	b.mu.Lock()
	defer b.mu.Unlock()
	var best *nodeState
	for i := range b.nodes {
		node := (b.next + i) % len(b.nodes)
		if n := &b.nodes[node]; !slices.Contains(excluded, node) &&
			(best == nil || cmp.Or(n.rank(a.began)-best.rank(a.began), n.attempts-best.attempts) < 0) {
			a.node, best = node, n
		}
	}
	if kind.pinned && !slices.Contains(excluded, b.pinned) {
		a.node = b.pinned
	}
	b.nodes[a.node].attempts++
	b.next = a.node + 1
	if len(b.nodes) > 1 && !kind.waits {
		a.patience = b.patience(kind)
	}
	return a
}

// probeNodes starts a probe of each node that is in doubt, and has had none recently.
func (b *balancer) probeNodes() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for node := range b.nodes {
		n := &b.nodes[node]
		due := n.silent || n.failedProbe || n.probationIsDue()
		if due && !n.probing && !b.closed && len(b.nodes) > 1 && !time.Now().Before(n.nextProbe) {
			n.probing = true
			b.probes.Go(func() { b.probe(node) })
		}
	}
}

// probe ends the silence of a healthy node, and then its probation if that is due. The first request is not
// timed, because it may need a new connection.
func (b *balancer) probe(node int) {
	healthy := b.isHealthy(node)
	b.mu.Lock()
	defer b.mu.Unlock()
	n := &b.nodes[node]
	n.silent, n.failedProbe = n.silent && !healthy, !healthy
	if healthy && n.probationIsDue() {
		patience := b.patience(n.lateKind)
		b.mu.Unlock()
		passed := b.answersInTime(node, patience)
		b.mu.Lock()
		if n.onProbation, n.failedProbation = !passed, !passed; !passed {
			n.avoid(time.Now())
		}
	}
	n.probing, n.nextProbe = false, time.Now().Add(retryPause)
}

func (b *balancer) answersInTime(node int, patience time.Duration) bool {
	for range probationProbes {
		if sent := time.Now(); !b.isHealthy(node) || time.Since(sent) > patience {
			return false
		}
	}
	return true
}

// patience returns the time after which an attempt is late. b.mu is held.
func (b *balancer) patience(kind requestKind) time.Duration {
	return max(b.slowAfter[kind], minPatience)
}

// noteLate records that an attempt is late, and still under way.
func (b *balancer) noteLate(a assignment) {
	b.mu.Lock()
	defer b.mu.Unlock()
	n := &b.nodes[a.node]
	n.silent, n.onProbation, n.lateKind = true, true, a.kind
	n.avoid(time.Now())
}

// finish records the end of an attempt. The error of a canceled one says nothing about the node.
func (b *balancer) finish(a assignment, err error, canceled bool) {
	now := time.Now()
	b.mu.Lock()
	defer b.mu.Unlock()
	n := &b.nodes[a.node]
	switch n.attempts--; {
	case isDecided(err):
		n.silent, n.failedProbe = false, false
		if took := now.Sub(a.began); a.patience > 0 {
			if slow := b.recordLatency(a.kind, took); n.extendsSlowSeries(slow, a.began, now) || took > a.patience {
				n.avoid(now)
			}
		}
	case !canceled:
		n.silent = n.silent || statusOf(err) == 0
		n.avoid(now)
		if a.kind.pinned && a.node == b.pinned {
			b.pinned = (a.node + 1) % len(b.nodes)
		}
	}
}

// recordLatency reports whether an answer was slow. The limit takes one step up or down for each answer, and so
// follows the median. A slow node gives only a minority of the answers, and cannot raise that. b.mu is held.
func (b *balancer) recordLatency(kind requestKind, took time.Duration) (slow bool) {
	if len(b.slowAfter) > maxKinds {
		clear(b.slowAfter)
	}
	limit := cmp.Or(b.slowAfter[kind], minPatience)
	if lateFactor*took > limit {
		b.slowAfter[kind] = limit * 5 / 4
	} else if limit > minSlow {
		b.slowAfter[kind] = max(limit*4/5, minSlow)
	}
	return took > limit
}

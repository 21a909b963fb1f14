package migrationapi

import (
	"net/netip"
	"sync"
	"time"

	"github.com/tokengrove/grove/httpapi/limit"
)

// The rates of unknown tokens about which one node asks, per second. Known tokens do not count.
const (
	clientGuesses = 5  // of one client
	peerGuesses   = 20 // of all clients that one gateway reports
	classGuesses  = 50 // of all peers with a recent unknown token, and of all others
)

const (
	suspectTime   = 10 * time.Minute
	maxSetEntries = 1 << 15
)

// guessLimit bounds the lookups that fail at the old server. Peers with a recent failure share one
// budget and all others another, so guessers do not use up the budget of the other clients.
type guessLimit struct {
	clients, peers, classes *limit.Rate
	suspects                *expiringSet[netip.Addr]
}

func newGuessLimit() *guessLimit {
	return &guessLimit{
		limit.NewRate(clientGuesses), limit.NewRate(peerGuesses), limit.NewRate(classGuesses),
		newExpiringSet[netip.Addr](suspectTime),
	}
}

// charge is one attempt in one bucket.
type charge struct {
	rate          *limit.Rate
	name, address string
}

// attempt is a lookup that counts as a guess unless it is refunded.
type attempt struct {
	limit   *guessLimit
	peer    netip.Addr
	charges []charge
}

// begin charges a lookup to its client. reported is the client that a gateway names, or zero. It is
// counted together with the gateway's address, so a false report harms nobody else.
func (g *guessLimit) begin(remote string, reported netip.Addr, now time.Time) (*attempt, bool) {
	peer, _ := netip.ParseAddrPort(remote) // clients without an address share the zero one
	a := &attempt{limit: g, peer: limit.ClientNetwork(peer.Addr())}
	class := "new"
	if g.suspects.has(a.peer, now) {
		class = "suspect"
	}
	for _, c := range []charge{
		{g.clients, limit.ClientNetwork(reported).String(), remote}, {g.peers, "", remote}, {g.classes, class, ""},
	} {
		if !c.rate.Allow(c.name, c.address, now) {
			a.refund()
			return nil, false
		}
		a.charges = append(a.charges, c)
	}
	return a, true
}

func (a *attempt) refund() {
	for _, c := range a.charges {
		c.rate.Refund(c.name, c.address)
	}
}

func (a *attempt) fail(now time.Time) { a.limit.suspects.add(a.peer, now) }

// expiringSet remembers keys for a time. It forgets all of them when it is full.
type expiringSet[K comparable] struct {
	lifetime time.Duration

	mu   sync.Mutex
	ends map[K]time.Time
}

func newExpiringSet[K comparable](lifetime time.Duration) *expiringSet[K] {
	return &expiringSet[K]{lifetime: lifetime, ends: map[K]time.Time{}}
}

func (s *expiringSet[K]) add(key K, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.ends) >= maxSetEntries {
		clear(s.ends)
	}
	s.ends[key] = now.Add(s.lifetime)
}

func (s *expiringSet[K]) has(key K, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return now.Before(s.ends[key])
}

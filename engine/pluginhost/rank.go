package pluginhost

import (
	"context"
	"encoding/json"
	"time"

	"github.com/tokengrove/grove/engine/plugin"
)

// rank tells how well a node suits a mount. A lower one is better. The numbers are sent between nodes.
type rank int

const (
	voter rank = 0
	// nonVoter is often far from the leader, which each write of the plugin must reach.
	nonVoter rank = 1
	// failedEarlier and failing mean that the last start of the plugin on the node has failed, and the latter that this
	// was within failureMemory. So such a node never takes a mount from one on which the plugin works.
	failedEarlier rank = 2
	failing       rank = 3
)

const (
	// failureMemory is the time after which a node tries a plugin again that no other node can start either.
	failureMemory = 20 * time.Second
	// offerInterval is the time between two searches for a better owner.
	offerInterval = 5 * time.Second
)

// claimDelay lets the nodes of a better rank claim a free mount first. Each of them needs up to one pollInterval.
func (r rank) claimDelay() time.Duration { return time.Duration(r) * pollInterval * 7 / 5 }

// startFailure records the last start of a plugin on this node, if that has failed.
type startFailure struct {
	at time.Time
	of *placement
}

// noteStart records the result of a start. Other errors say nothing about this node.
func (s *supervisor) noteStart(p *placement, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil {
		s.failure = startFailure{}
	} else if plugin.FailedToStart(err) {
		s.failure = startFailure{time.Now(), p}
	}
}

// rank returns that of this node. A reload or another version gives it a new chance.
func (s *supervisor) rank(p *placement) rank {
	s.mu.Lock()
	failure := s.failure
	s.mu.Unlock()
	switch failed := failure.of != nil && p.needsSameProcess(failure.of); {
	case failed && time.Since(failure.at) < failureMemory:
		return failing
	case failed:
		return failedEarlier
	case !s.host.cfg.Cluster.IsVoter():
		return nonVoter
	}
	return voter
}

// findsBetterOwner reports whether another node has the binary and a better rank. An owner keeps its mount
// otherwise, so that clients get the reason of a failure at once, and the mount does not circle.
func (s *supervisor) findsBetterOwner(in *instance, p *placement) (found bool) {
	own := s.rank(p)
	isNewFailure := own == failing && !in.unwanted.Load()
	mayWait := own == nonVoter && in.calls.any() // the move would cut a long call
	if own == voter || mayWait || (time.Since(in.lastOffer) < offerInterval && !isNewFailure) {
		in.unwanted.Store(own == failing)
		return false
	}
	cluster := s.host.cfg.Cluster
	ctx, cancel := context.WithTimeout(s.host.ctx, pingTimeout)
	defer cancel()
	message, _ := json.Marshal(Call{Purpose: offer, Mount: s.uuid, Index: p.index, Rank: own}) // no value could fail
	peers := cluster.PeerIDs()
	answers := make(chan bool, len(peers))
	for _, peer := range peers {
		go func() {
			var r reply
			out, err := cluster.CallPluginHost(ctx, peer, message)
			answers <- err == nil && json.Unmarshal(out, &r) == nil && r.Accepted
		}()
	}
	for range peers {
		found = <-answers || found
	}
	in.lastOffer = time.Now()
	in.unwanted.Store(own == failing && !found)
	return found
}

// answerOffer tells an owner whether this node would suit its mount better.
func (s *supervisor) answerOffer(c *Call) reply {
	p := s.placement()
	if !p.exists() || s.host.ctx.Err() != nil || s.rank(&p) >= c.Rank {
		return reply{}
	}
	_, err := s.host.usableBinary(&p)
	return reply{Accepted: err == nil}
}

package remote

import (
	"context"
	"sync/atomic"
)

// teamAnswerPlaces is the number of a team's AnswerPlaces that can be taken at once.
const teamAnswerPlaces = 4

// AnswerPlace protects the node from a driver that allocates whatever length an answer announces, and whose TLS hides
// that length. One connection takes the place before its driver sees the first byte of an answer, and leaves it at the
// next write. A call that waits for its server thus holds none. The zero value is ready, and nil has no limit.
type AnswerPlace struct {
	places chan struct{} // of the team; nil in the root namespace
	taken  atomic.Bool
}

// take returns false if the connection is closed first.
func (p *AnswerPlace) take(open context.Context) bool {
	if p == nil || p.taken.Load() {
		return true
	}
	select {
	case p.places <- struct{}{}:
		p.taken.Store(true)
	case <-open.Done():
	}
	if open.Err() != nil {
		p.Leave()
		return false
	}
	return true
}

// Leave frees the place. It must follow each answer after which the connection may stay idle.
func (p *AnswerPlace) Leave() {
	if p != nil && p.taken.Swap(false) {
		<-p.places
	}
}

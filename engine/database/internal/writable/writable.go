// Package writable limits the search for a writable server. After a switchover, pooled connections stay at the
// read-only server, and behind a balancer each new connection may reach another server. A plugin therefore closes
// a read-only connection and takes the next one.
package writable

import "golang.org/x/time/rate"

const (
	// newConnections is the number of new connections that one call tries.
	newConnections = 8
	// replacementRate limits the connections that a pool replaces each second. Without it, a mass revocation at
	// an address that has only a replica would open newConnections for each user.
	replacementRate  = 50
	replacementBurst = 200
)

// Search belongs to one pool.
type Search struct{ replacements *rate.Limiter }

// NewSearch returns the search of a new pool.
func NewSearch() *Search { return &Search{rate.NewLimiter(replacementRate, replacementBurst)} }

// Continues reports whether a call takes another connection after that many read-only ones. pooled is the size
// of the pool at the start of the call.
func (s *Search) Continues(readOnly, pooled int) bool {
	return readOnly < pooled+newConnections && s.replacements.Allow()
}

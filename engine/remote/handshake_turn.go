package remote

import (
	"context"
	"sync"
	"time"
)

// A team chooses the keys and certificates on both sides of a TLS handshake, and so its cost. Each driver makes
// its own handshakes, so the connection measures them. A client verifies and signs between its ClientHello and its next
// write, and all of that time outside of its reads is computing.
const (
	// handshakeRest is the pause after a step of a handshake, as a multiple of that step.
	handshakeRest = 5
	// maxHandshakeStep ends the turn of a client that neither goes on nor closes its connection.
	maxHandshakeStep = 500 * time.Millisecond
	// handshakeBurst is how far a team may be ahead of its share.
	handshakeBurst = time.Second
)

// handshakeLane lets one handshake of a team compute at a time. It holds a value while it is free: the time at
// which the earlier work is within the team's share.
type handshakeLane chan time.Time

func newHandshakeLane() handshakeLane {
	l := make(handshakeLane, 1)
	l <- time.Time{}
	return l
}

// acquire waits for the lane. It returns nil if ctx ends first.
func (l handshakeLane) acquire(ctx context.Context) (release func()) {
	var paid time.Time
	select {
	case paid = <-l:
	case <-ctx.Done():
		return nil
	}
	began := time.Now()
	rest := sync.OnceFunc(func() {
		debt := max(0, paid.Sub(began)) + (1+handshakeRest)*min(time.Since(began), maxHandshakeStep)
		time.AfterFunc(debt-time.Since(began)-handshakeBurst, func() { l <- began.Add(debt) })
	})
	timer := time.AfterFunc(maxHandshakeStep, rest)
	return func() {
		timer.Stop()
		rest()
	}
}

// isClientHello reports whether a write starts with a TLS record of the type handshake (22) that has that message (1).
func isClientHello(p []byte) bool { return len(p) > 5 && p[0] == 22 && p[1] == 3 && p[5] == 1 }

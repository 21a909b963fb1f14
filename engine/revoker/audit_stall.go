package revoker

import (
	"context"
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

const (
	// ownerScanBatch is the number of lease owners scanned per acquisition of the read lock.
	ownerScanBatch = 2048
	// auditStallTimeout is how long the audit records of dead tokens may stall before their leases
	// end without them. Until then, leases end in the order of the deaths.
	auditStallTimeout = time.Second
)

// endLeases ends the leases and tied certificates of dead tokens while no audit device can record the
// deaths. Otherwise an audit outage would keep their credentials valid.
func (w *Worker) endLeases(ctx context.Context, s Store) {
	var after, afterHolder token.Hash
	var purged uint64
	since := time.Now()
	var index uint64
	for ctx.Err() == nil {
		index = waitForChange(ctx, s, index)
		var dead, holders []token.Hash
		s.View(func(m *fsm.Machine) {
			if d := m.Tokens().PendingDeaths(1); d.Steps == 0 || d.After != purged {
				purged, since = d.After, time.Now()
			}
			if time.Since(since) >= auditStallTimeout {
				now := token.InstantOf(w.cfg.Now())
				dead, after = m.Leases().DeadOwners(now, after, ownerScanBatch)
				holders, afterHolder = m.Certificates().DeadHolders(now, afterHolder, ownerScanBatch)
			}
		})
		for tokens := range slices.Chunk(append(dead, holders...), fsm.MaxEnded) {
			if _, err := s.Propose(ctx, &fsm.EndLeases{Tokens: tokens}); err != nil && ctx.Err() == nil {
				w.cfg.Log("failed to end the leases of dead tokens: will retry", "tokens", len(tokens), "error", err)
			}
		}
	}
}

package archiver

import (
	"cmp"
	"errors"
	"sync"
	"time"

	"github.com/tokengrove/grove/cluster/archive"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
)

// claimCheckInterval is how often a leader lists the claims. These requests are most of the archive's share in the
// CPU time of an idle cluster.
const claimCheckInterval = 2 * stepInterval

// keepClaim checks the claims while the cluster writes an archive or awaits a successor, until the leadership ends. No
// check waits for the shipper or for an earlier check, because their requests may hang long after the store has returned.
func (t *term) keepClaim() {
	var running sync.WaitGroup
	idle := make(chan *connection, 1)
	var interval time.Duration
	for ; t.ctx.Err() == nil; task.Sleep(t.ctx, task.UntilTick(interval)) {
		conn := new(connection)
		select {
		case conn = <-idle:
		default:
		}
		c, check := t.svc.config(), t.checkClaims
		t.noteExpectation(c)
		if interval = claimCheckInterval; awaitsSuccessor(c) {
			check, interval = t.handOver, stepInterval // no site serves meanwhile
		} else if !c.Enabled() || c.Role.Follows() {
			conn.close()
			continue
		}
		running.Go(func() {
			check(conn, c) // the shipper or the follower also reads the store, and reports an error
			select {
			case idle <- conn:
			default:
				conn.close()
			}
		})
	}
	running.Wait()
	close(idle)
	for conn := range idle {
		conn.close()
	}
}

// checkClaims ends the role of a cluster that has a successor. Otherwise it stores the cluster's claim if that is
// missing, as it is in a store that has returned to a time before the promotion. The same listing shows
// whether a standby has announced itself.
func (t *term) checkClaims(conn *connection, c fsm.ArchiveConfig) error {
	s := t.svc
	tenure, err := s.tenure(c)
	if err := cmp.Or(err, conn.open(t.ctx, s, c)); err != nil {
		return err
	}
	claims, err := archive.ListClaims(t.ctx, conn.store, tenure)
	if err != nil {
		return err
	}
	stored, err := claims.Check(t.ctx)
	if replaced, ok := errors.AsType[*archive.ReplacedError](err); ok {
		c.Successor = replaced.Successor
		return s.changeRole(t.ctx, c, fsm.RoleReplaced)
	}
	if stored {
		t.claimFailure.Store(nil)
	}
	// An operator may have disabled the archive while the store was down.
	if err != nil || versionOf(s.config()) != versionOf(c) {
		return err
	}
	if !stored {
		if err = archive.Claim(t.ctx, conn.store, tenure); err == nil {
			t.claimWasLost.Store(true)
		}
		t.claimFailure.Store(new(err))
	}
	return cmp.Or(err, t.learnOfStandby(claims, c))
}

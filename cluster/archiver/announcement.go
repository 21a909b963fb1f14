package archiver

import (
	"context"
	"fmt"
	"time"

	"github.com/tokengrove/grove/cluster/archive"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

// relearnDelay is how long a primary ignores its standby after an operator has turned HasStandby off. The operator
// needs that time for the next command, which moves or disables the archive.
const relearnDelay = time.Minute

// announcement is the last attempt of a standby to make itself known to its primary.
type announcement struct {
	tenure   token.Instant // of the primary
	revision uint64        // of its configuration
	ended    time.Time
	err      error
}

// announce tells a primary that expects no standby about this one. The status has the error.
func (f *follower) announce(ctx context.Context) {
	primary, last := f.cursor.Machine().Maintenance().Archive(), f.announced
	if primary.HasStandby || primary.Role != fsm.RolePrimary || f.followsItself() {
		f.announced = announcement{}
		return
	}
	writer := f.cursor.Tenure()
	isRepeat := last.tenure == writer.Since && last.revision == primary.Revision
	if isRepeat && (last.err == nil || time.Since(last.ended) < writeCheckRetry) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, writeCheckTimeout)
	defer cancel()
	err := archive.AnnounceStandby(ctx, f.archive.Store(), writer, primary.Revision, f.svc.clusterID())
	if err != nil {
		err = fmt.Errorf("it needs write access to the archive, also to tell the primary that it follows: %w", err)
	}
	f.announced = announcement{writer.Since, primary.Revision, time.Now(), err}
}

// expectation is the last time at which a leader knew that its cluster expects a standby.
type expectation struct {
	tenure token.Instant
	at     time.Time // cluster time
}

// noteExpectation records the start of the relearnDelay.
func (t *term) noteExpectation(c fsm.ArchiveConfig) {
	if c.HasStandby {
		t.expected.Store(&expectation{c.Tenure.Since, t.svc.cfg.Now()})
	}
}

// learnOfStandby turns HasStandby on if a standby has announced itself.
func (t *term) learnOfStandby(claims archive.Claims, c fsm.ArchiveConfig) error {
	s, last := t.svc, t.expected.Load()
	justTurnedOff := last != nil && last.tenure == c.Tenure.Since && s.cfg.Now().Sub(last.at) < relearnDelay
	if c.HasStandby || c.Role != fsm.RolePrimary || justTurnedOff {
		return nil
	}
	standby, err := claims.Standby(t.ctx, c.Revision)
	if standby == "" {
		return err
	}
	c.HasStandby = true
	if err := s.putConfig(t.ctx, c, fsm.ArchiveSetup{}); err != nil {
		return err
	}
	t.noteExpectation(c)
	s.cfg.Logger.Info("a standby follows the archive: from now on, a node that starts serves only after it has read "+
		"there that the standby was not promoted", "standby", standby)
	return nil
}

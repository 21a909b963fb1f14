package archiver

import (
	"context"
	"fmt"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

// revokeDeadRoots passes revocations on to the old state of a former primary. Only root tokens operate a
// standby, and one that the present primary has revoked must not.
func (f *follower) revokeDeadRoots(ctx context.Context, c fsm.ArchiveConfig) error {
	if f.isBehindOwnState(c) {
		return nil // it lacks root tokens that nobody has revoked
	}
	followed, now := f.cursor.Machine(), token.InstantOf(f.svc.cfg.Now())
	if f.roots == nil {
		own, err := f.svc.cfg.Replica.Freeze()
		if err != nil {
			return err
		}
		if f.roots = []token.Hash{}; own.Header().Salt != followed.ClusterIdentity().Salt {
			return nil
		}
		for t := range own.TokensWithLogin(now, func(token.Login) bool { return true }) {
			if t.HasPolicy(policy.Root) && t.Created <= c.RoleSince {
				f.roots = append(f.roots, t.Hash)
			}
		}
	}
	for i := len(f.roots) - 1; i >= 0; i-- {
		if _, alive := followed.Lookup(f.roots[i], now); alive {
			continue
		}
		if _, err := f.svc.cfg.Proposer.Apply(ctx, &fsm.RevokeToken{Target: fsm.Target{Token: f.roots[i]}}); err != nil {
			return fmt.Errorf("revoking a root token that the primary has revoked: %w", err)
		}
		f.roots = append(f.roots[:i], f.roots[i+1:]...)
	}
	return nil
}

// recordLockedOut replicates fsm.ArchiveConfig.LockedOut. A cluster that has never been the primary has root tokens
// of its own, which no other cluster revokes.
func (s *Service) recordLockedOut(ctx context.Context, lockedOut bool) error {
	c := s.config()
	if c.LockedOut == lockedOut || c.Tenure.Since == 0 || !follows(c) {
		return nil
	}
	c.LockedOut = lockedOut
	return s.putConfig(ctx, c, fsm.ArchiveSetup{})
}

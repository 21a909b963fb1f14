package archiver

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

// revokeDeadRoots passes revocations on to the old state of a former primary. Only root tokens operate a
// standby, and one that the present primary has revoked must not.
func (f *follower) revokeDeadRoots(ctx context.Context, c fsm.ArchiveConfig) error {
	if !f.sharesTokens() {
		return f.recordOtherTokens(ctx, true, c)
	} else if f.isBehindOwnState(c) {
		return nil // it lacks root tokens that nobody has revoked
	}
	followed, now := f.cursor.Machine(), f.primaryNow()
	if f.roots == nil {
		if err := f.findSharedRoots(c, now); err != nil {
			return err
		}
	}
	for i, root := range slices.Backward(f.roots) {
		// The primary may have given the ID of a revoked token to another one.
		if t, alive := followed.Lookup(root.Hash, now); alive && t.Accessor == root.Accessor {
			continue
		}
		if _, err := f.svc.cfg.Proposer.Apply(ctx, &fsm.RevokeToken{Target: fsm.Target{Token: root.Hash}}); err != nil {
			return fmt.Errorf("revoking a root token that the primary has revoked: %w", err)
		}
		f.roots = slices.Delete(f.roots, i, i+1)
	}
	return nil
}

// recordOtherTokens keeps fsm.ArchiveConfig.OtherTokens current. No primary can revoke the root tokens of such a
// standby, so the standby must allow that itself.
func (f *follower) recordOtherTokens(ctx context.Context, other bool, followed fsm.ArchiveConfig) error {
	c := f.svc.config()
	if c.OtherTokens == other || !c.Role.Follows() || !c.Location.SamePlace(followed.Location) {
		return nil
	}
	c.OtherTokens = other
	return f.svc.putConfig(ctx, c, fsm.ArchiveSetup{})
}

// recordSharedTokens notes that the followed state has or has had the tokens of this cluster, also after an
// incomplete reading. A cluster that has never written an archive shares them if the primary was filled from its
// snapshot, and must remember that under any later primary.
func (f *follower) recordSharedTokens(ctx context.Context, c fsm.ArchiveConfig) error {
	if f.cursor == nil {
		return nil
	}
	shares := f.sharesTokens()
	if (shares || f.cursor.Machine().OpeningKeys().HasHadTokensOf(f.ownSalt())) && !f.svc.openingKeys().SharesTokens {
		if err := f.svc.putSetup(ctx, fsm.ArchiveSetup{SharesTokens: true}); err != nil {
			return err
		}
	}
	if !shares {
		return nil
	}
	return f.recordOtherTokens(ctx, false, c)
}

// findSharedRoots sets f.roots.
func (f *follower) findSharedRoots(c fsm.ArchiveConfig, now token.Instant) error {
	own, err := f.svc.cfg.Replica.Freeze()
	if err != nil {
		return err
	}
	f.roots = []token.Record{}
	for _, t := range own.RootTokens(now) {
		if t.Created <= c.RoleSince {
			f.roots = append(f.roots, t)
		}
	}
	return nil
}

// checkUnlocked refuses a root token that is locked at the primary. A lock can end, so the token is not revoked here.
func (f *follower) checkUnlocked(root token.Hash) error {
	if root.IsZero() {
		return nil
	}
	if st := f.cursor.Machine().Tokens().Status(root, f.primaryNow()); st.Locked() {
		return fmt.Errorf("at the primary, %s", st.Explain())
	}
	return nil
}

// sharesTokens reports whether the followed state has the tokens of this cluster.
func (f *follower) sharesTokens() bool {
	return f.ownSalt() == f.cursor.Machine().ClusterIdentity().Salt
}

func (f *follower) ownSalt() (salt token.Salt) {
	f.svc.cfg.Replica.View(func(m *fsm.Machine) { salt = m.ClusterIdentity().Salt })
	return salt
}

// checkRootsAreKnown returns an error if the followed state cannot tell which root tokens of this cluster are revoked.
func (f *follower) checkRootsAreKnown(c fsm.ArchiveConfig) error {
	switch own := f.svc.openingKeys(); {
	case own.SharesTokens && !f.sharesTokens():
		return errors.New("the primary has other tokens than this cluster had, so the earlier root tokens " +
			"of this standby can only monitor it")
	case c.Tenure.Since == 0:
		return nil
	case f.cursor.Tenure().Since <= c.Tenure.Since && (c.Successor != "" || own.Retires(own.Seal)):
		return errors.New("this cluster has had a successor, and the archive has none of its writes")
	}
	return nil
}

package adoption

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

// namedSurvivors is the number of accessors in the error of a sweep.
const namedSurvivors = 10

// releaseWarning follows each offer to release the hold.
const releaseWarning = "after a release, the children that revoked tokens have at the old server work in Grove"

// Sweep follows the revocations of many tokens. It visits all tokens of the old server, and revokes
// those that certainly match. It narrows the hold to the possible children of the matches that are left.
func (s *OldServer) Sweep(ctx context.Context, store Store) error {
	var hold fsm.AdoptionHold
	store.View(func(v fsm.ClusterView) { hold = v.Adoptions().Hold })
	if hold.Unswept == 0 {
		return nil
	}
	survivors, left, err := s.revokeMatches(ctx, store)
	if err == nil && hold.HasFailedHolders() {
		// The true children must end before the sweep lifts their suspension.
		err = s.checkAll(ctx, store, fsm.ClusterView.IsSuspect)
	}
	if err != nil {
		return fmt.Errorf("searching the old server for revoked tokens: %w", err)
	}
	err = Propose(ctx, store, &fsm.UpdateAdopted{Swept: hold.LastUnswept, Survivors: left})
	if len(survivors) == 0 {
		return err
	}
	return errors.Join(err, fmt.Errorf("%d tokens that may be revoked in Grove live at the old server and may have "+
		"children, such as those with the accessors %q: revoke them there, or release the hold; %s", len(survivors),
		survivors[:min(len(survivors), namedSurvivors)], releaseWarning))
}

// revokeMatches returns the tokens that keep up the hold. Like a check, it continues after a damaged
// token, and ends if a whole batch fails.
func (s *OldServer) revokeMatches(
	ctx context.Context, store Store,
) (survivors []token.Accessor, left fsm.Survivors, failure error) {
	self, err := s.LookupSelf(ctx)
	if err != nil {
		return nil, left, err
	}
	accessors, err := s.Accessors(ctx)
	if err != nil {
		return nil, left, err
	}
	accessors = slices.DeleteFunc(accessors, func(a string) bool { return token.Accessor(a) == self.Accessor })
	for batch := range slices.Chunk(accessors, fsm.MaxAdoptionChanges) {
		results, errs := make([]fsm.Survivors, len(batch)), make([]error, len(batch))
		inParallel(len(batch), func(i int) { results[i], errs[i] = s.sweepOne(ctx, store, token.Accessor(batch[i])) })
		for i, accessor := range batch {
			if results[i].Suspects != 0 || len(results[i].Holders) > 0 {
				left.Add(results[i])
				survivors = append(survivors, token.Accessor(accessor))
			}
		}
		if failure = cmp.Or(failure, cmp.Or(errs...)); !slices.Contains(errs, nil) {
			break
		}
	}
	return survivors, left, failure
}

// sweepOne never revokes a root token, which the old server's operators may need.
func (s *OldServer) sweepOne(ctx context.Context, store Store, accessor token.Accessor) (left fsm.Survivors, err error) {
	asked := s.now()
	t, err := s.LookupAccessor(ctx, accessor)
	if err != nil {
		return left, unlessUnknown(err)
	}
	var verdict fsm.SweepVerdict
	lookup := s.now().Sub(asked)
	store.View(func(v fsm.ClusterView) { verdict, left = v.JudgeUnswept(t.describe(token.Hash{}), lookup) })
	if verdict != fsm.SweepRevoke || slices.Contains(t.Policies, policy.Root) {
		return left, nil
	}
	if err = s.Revoke(ctx, Revocation{Accessor: accessor}); errors.Is(err, ErrForbidden) {
		return left, nil
	}
	return fsm.Survivors{}, unlessUnknown(err)
}

// AwaitsSweep reports whether t may descend from a match that no sweep has ended.
func (t *Token) AwaitsSweep(store Store) (waits bool) {
	store.View(func(v fsm.ClusterView) { waits = v.AwaitsSweep(t.describe(token.Hash{})) })
	return waits
}

func unlessUnknown(err error) error {
	if errors.Is(err, ErrUnknownToken) {
		return nil
	}
	return err
}

package archiver

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/tokengrove/grove/cluster/archive"
	"github.com/tokengrove/grove/cluster/backup"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

const (
	// forcedReadTimeout is how long each step of a forced promotion waits for a store that does not answer.
	forcedReadTimeout = 10 * time.Second
	// claimWait is the time in which a running primary finds a claim and stops, or renews its own. It has a step
	// to spare for the requests to the store and the change of the role.
	claimWait = claimCheckInterval + stepInterval
	// longSwitch exceeds the time between the two commands of a planned switchover.
	longSwitch = time.Hour
)

// Promote makes this standby, which the node leads, the primary.
func (s *Service) Promote(ctx context.Context, ask fsm.PromotionRequest) (fsm.Promotion, error) {
	t, p := s.term.Load(), &promotion{PromotionRequest: ask}
	if t == nil {
		return p.report, rpc.ErrNotLeader
	}
	if cancel := t.cancelStep.Load(); ask.Force && cancel != nil { // the step may wait for a store that hangs
		defer time.AfterFunc(stepInterval, *cancel).Stop()
	}
	err := t.exclusively(ctx, func(ctx context.Context) error {
		if t.config.Role == fsm.RoleDemoting {
			return rpc.RefusedError("the demotion of this cluster still waits for the store. To serve without it, leave " +
				"the other site a standby, and run `grove operator archive disable -force` here")
		} else if t.follower == nil {
			return rpc.RefusedError(fmt.Sprintf("this cluster is not a standby: its role is %v", t.config.Role))
		}
		p.follower, p.config = t.follower, t.config
		return p.run(ctx)
	})
	if err == nil {
		s.cfg.Logger.Warn("this cluster was promoted, and is now the primary", "replaced", p.report.Primary)
	}
	return p.report, err
}

// promotion is one run of Promote.
type promotion struct {
	*follower
	fsm.PromotionRequest
	config fsm.ArchiveConfig
	report fsm.Promotion
	// unfenced reports that the primary may go on serving, so that the promoted cluster is only a copy.
	unfenced bool
}

// What a forced promotion accepts.
const (
	incomplete = "the end of the archive is left out"
	abandoned  = "the primary is NOT STOPPED, and all its later writes are left out"
	unclaimed  = "the primary is NOT STOPPED until both clusters reach the archive, and other standbys do not " +
		"know of this promotion"
	unordered  = "a write that the primary has under way can DAMAGE THE ARCHIVE of its timeline"
	unarchived = "the writes of this cluster are NOT ARCHIVED while its status has an error"
	unopened   = "ONLY THE SEAL KEY of this cluster opens its writes in the archive"
	aged       = "the tokens and leases of the primary END EARLY"
	unrotated  = "LOCKED-OUT KEYS OPEN the snapshots of this cluster, and it writes to no archive"
)

// unconfirmed is the risk if the archive ends with a demotion, and the demoted cluster does not answer the claim.
const unconfirmed = "if a site has served since the demotion, its writes are left out, and it may be NOT STOPPED"

func (p *promotion) run(ctx context.Context) error {
	if err := p.checkBeforeClaim(ctx); err != nil {
		return err
	}
	tenure, claimed, err := p.stopPrimary(ctx)
	if err != nil {
		return rpc.RefusedError(fmt.Sprintf("%v. If the store has taken the timeline marker, the primary stops nevertheless", err))
	}
	primaryStops := time.Now().Add(claimWait)
	if read, err := p.attempt(ctx, incomplete, p.readAll); err != nil {
		return rpc.RefusedError(fmt.Sprintf("%v; the primary stops serving nevertheless", err))
	} else if !read {
		if silent := p.loadNewestCopy(ctx); len(silent) > 0 {
			p.warn("a newer copy of the archive may be left out", fmt.Errorf("the nodes %q do not answer", silent))
		}
	}
	if p.hasRival() {
		p.warn("any writes that another primary has acknowledged are left out", fmt.Errorf(
			"cluster %s was promoted at %s, and has archived nothing that this one can read",
			p.rival.Cluster, p.rival.Since.Time().UTC().Format(time.RFC3339)))
	}
	var complete bool
	p.unfenced = !claimed
	if err := p.checkAbandoned(); err != nil {
		p.warn(abandoned, err)
		p.unfenced = true
	} else if complete = p.lacksNoWrite(ctx, tenure); claimed && !complete {
		// Until then the primary may acknowledge writes. The report counts them, and the sites never serve together.
		task.Sleep(ctx, time.Until(primaryStops))
	}
	if claimed {
		if err := p.checkStillLatest(ctx, tenure); err != nil {
			return err
		}
	}
	st, r := p.status(), &p.report
	r.Primary, r.Lacks = p.cursor.Machine().ClusterIdentity().ClusterID, st.Site.Lacks
	r.Last, r.Verified, r.Resumed = st.Last, st.Verified, p.isBehindOwnState(p.config)
	age := max(0, p.primaryNow().Sub(r.Last.At))
	if r.Complete = complete && !r.Resumed; !r.Complete {
		r.Missing = age
	} else if age > longSwitch {
		p.warn("if a site has served since the demotion, the store has lost its writes, also its revocations",
			fmt.Errorf("the archive ends at %v", r.Last))
	}
	p.warnOfSkippedChecks(ctx, claimed)
	setup, err := p.svc.setupOf(tenure)
	if err != nil {
		return err
	}
	if setup.Retired = p.predecessorKeys(); r.Resumed {
		return p.resume(ctx, setup, claimed)
	}
	return p.install(ctx, setup, claimed)
}

// lacksNoWrite reports whether the promotion is the second half of a planned switchover.
func (p *promotion) lacksNoWrite(ctx context.Context, t archive.Tenure) bool {
	if len(p.report.Warnings) > 0 || !p.endsWithDemotion(1) {
		return false
	}
	err := p.confirmDemotion(ctx, t)
	if err != nil {
		p.warn(unconfirmed, err)
	}
	return err == nil
}

// attempt runs a step that only force may skip, and reports whether it has succeeded.
func (p *promotion) attempt(ctx context.Context, consequence string, step func(context.Context) error) (bool, error) {
	if p.Force && p.cursor != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, forcedReadTimeout)
		defer cancel()
	}
	switch err := step(ctx); {
	case err == nil:
		return true, nil
	case p.cursor == nil:
		return false, rpc.RefusedError(fmt.Sprintf("not promoted: the standby has no state of the primary: %v", err))
	case !p.Force:
		return false, refuseWithoutForce(err, consequence)
	default:
		p.warn(consequence, err)
		return false, nil
	}
}

func refuseWithoutForce(cause error, consequence string) error {
	return rpc.RefusedError(fmt.Sprintf("not promoted: %s. With force, %s",
		strings.TrimSuffix(cause.Error(), "."), consequence))
}

func (p *promotion) warn(consequence string, cause error) {
	p.report.Warnings = append(p.report.Warnings, fmt.Sprintf("%s: %v", consequence, cause))
}

func (p *promotion) readAll(ctx context.Context) error {
	p.reloaded, p.copyFailed = time.Time{}, time.Time{}
	return p.readNewest(ctx, p.config, true)
}

// checkBeforeClaim finds what is likely to fail, because the claim stops the primary.
func (p *promotion) checkBeforeClaim(ctx context.Context) error {
	if p.Force && p.cursor == nil && !p.reachesStore(ctx) {
		if silent := p.loadNewestCopy(ctx); p.cursor == nil && len(silent) > 0 {
			return rpc.RefusedError(fmt.Sprintf("not promoted: the store and the nodes %q do not answer, and no other "+
				"node has a copy of the archive: start those nodes or repair the store, and try again", silent))
		}
	}
	if p.Force && p.cursor != nil {
		return nil
	}
	if _, err := p.attempt(ctx, incomplete, p.readAll); err != nil || p.Force {
		return err
	}
	if _, err := p.attempt(ctx, abandoned, func(context.Context) error { return p.checkAbandoned() }); err != nil {
		return err
	}
	if err := p.checkAging(); err != nil {
		return refuseWithoutForce(err, aged)
	}
	if err := p.writes.run(ctx, p.archive); errors.Is(err, archive.ErrUnconditional) { // the claim reports others
		return refuseWithoutForce(err, unordered)
	}
	_, err := p.attempt(ctx, unarchived, func(ctx context.Context) error {
		_, err := p.successorKeys(ctx)
		return err
	})
	if err == nil {
		_, err = p.attempt(ctx, unopened, func(context.Context) error { return p.checkSavedKeys() })
	}
	return err
}

// warnOfSkippedChecks repeats the checks that force has skipped. The primary is stopped, so they refuse nothing.
func (p *promotion) warnOfSkippedChecks(ctx context.Context, claimed bool) {
	if p.Force && claimed && errors.Is(p.writes.runBriefly(ctx, p.archive), archive.ErrUnconditional) {
		p.warn(unordered, p.writes.err)
	}
	if err := p.checkSuccession(ctx); err != nil {
		p.warn(unrotated, err)
	}
	if err := p.checkSavedKeys(); err != nil {
		p.warn(unopened, err)
	}
	if err := p.checkAging(); err != nil {
		p.warn(aged, err)
	}
}

// stopPrimary claims the archive, and closes the span of the primary. The shipper repeats what force has skipped.
func (p *promotion) stopPrimary(ctx context.Context) (t archive.Tenure, claimed bool, err error) {
	t = p.cursor.Tenure()
	t.Cluster = p.svc.clusterID()
	followed := t
	t.Since = max(token.InstantOf(p.svc.cfg.RealNow()), t.Since+1, p.config.Tenure.Since+1)
	claimed, err = p.attempt(ctx, unclaimed, func(ctx context.Context) (err error) {
		// The keys and the credentials may be newer than the last step.
		if err = p.connect(ctx, p.config); err == nil {
			p.rival, err = p.archive.LatestRival(ctx, followed)
		}
		if err != nil {
			return err
		}
		t.Since = max(t.Since, p.rival.Since+1)
		return archive.Claim(ctx, p.archive.Store(), t)
	})
	if claimed {
		_, err = p.attempt(ctx, unarchived, func(ctx context.Context) error { return p.takeOver(ctx, t) })
	}
	return t, claimed, err
}

// checkStillLatest refuses, also with force, if another standby has been promoted at the same time.
func (p *promotion) checkStillLatest(ctx context.Context, t archive.Tenure) error {
	ctx, cancel := context.WithTimeout(ctx, forcedReadTimeout)
	defer cancel()
	if _, err := archive.CheckClaims(ctx, p.archive.Store(), t); isReplaced(err) {
		return rpc.RefusedError(fmt.Sprintf("not promoted: meanwhile %v", err))
	}
	return nil // the shipper looks again
}

func (p *promotion) takeOver(ctx context.Context, t archive.Tenure) error {
	o, err := p.successorKeys(ctx)
	if err != nil {
		return err
	}
	return p.archive.TakeOver(ctx, archive.Successor{Tenure: t, Openers: o})
}

// install uses the cursor up, also if it fails.
func (p *promotion) install(ctx context.Context, setup fsm.ArchiveSetup, claimed bool) (err error) {
	m, s := p.cursor.Machine(), fsm.Succession{Setup: setup, Claimed: claimed, Complete: p.report.Complete}
	s.Unfenced = p.unfenced
	p.cursor, p.damage = nil, nil
	keys := p.copyKeys
	if p.archive != nil {
		keys = append(p.archive.SealKeys(), keys...)
	}
	p.report.Restore, err = p.svc.cfg.Install(ctx, m, backup.Installation{
		Force: true, Promotion: true, SealKeys: keys,
		Merge: func(m, present *fsm.Machine) fsm.RestoreReport {
			s.RealNow = token.InstantOf(p.svc.cfg.RealNow())
			return m.MergePromoted(present, s)
		},
	})
	if refused, ok := err.(rpc.RefusedError); ok {
		return "not promoted, although the primary stops serving: " + refused
	}
	return err
}

// resume makes the cluster the primary with its own state.
func (p *promotion) resume(ctx context.Context, setup fsm.ArchiveSetup, claimed bool) error {
	c := p.svc.config() // the promotion may have recorded keys
	if !c.Location.SamePlace(p.config.Location) || !c.Role.Follows() {
		c = p.config // is stale
	}
	r, err := p.svc.cfg.Node.Propose(ctx, &fsm.PutArchive{Config: c.Promoted(claimed), Setup: setup})
	if err != nil {
		return err
	} else if r.Stale || r.Err() != nil {
		return rpc.RefusedError("not promoted, although the primary stops serving: the configuration has changed meanwhile")
	}
	own, err := p.svc.cfg.Replica.Freeze()
	if err == nil {
		p.report.Last.Index, p.report.Last.At = r.Index, p.config.RoleSince
		p.report.Restore = fsm.RestoreReport{Applied: r.Index, Tokens: own.TokenCount(token.InstantOf(p.svc.cfg.Now()))}
	}
	return err
}

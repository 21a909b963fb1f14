package clusterapi

import (
	"cmp"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/setting"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/moment"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

const (
	// learnWait is how long follow waits until a primary has learned of its standby. The primary looks every two
	// seconds, and each site needs a second for the archive.
	learnWait = 6 * time.Second
	learnPoll = 100 * time.Millisecond

	unknownToPrimary = "the primary has not learned of this standby yet, so after a promotion it would serve again " +
		"if it cannot reach the archive. It learns by itself while it runs release 0.10.0 or later, and reaches the archive"
)

// follow makes a cluster without an archive a standby, or gives a standby other keys or credentials.
func (a *API) follow(rq *request.Context) (*wire.Response, error) {
	if !rq.CallerIsRoot() {
		return nil, errNeedsRoot
	}
	if c := archiveConfig(rq.Cluster()); c.Enabled() && !c.Role.Follows() {
		return nil, apierror.BadRequest("this cluster writes an archive: " +
			"`grove operator standby demote` makes it a standby without losing a write")
	}
	if rq.Node.IsPrimary() && hasLeases(rq) {
		remedy := "revoke them first, and wait until `sys/grove/revocations` is empty"
		if rq.Node.IsCopy() {
			remedy = "use empty nodes. This cluster is a copy, so revoking them locks out the users of the original"
		}
		return nil, apierror.BadRequest("this cluster has leases, and a standby would never revoke them: %s", remedy)
	}
	c, access, err := readLocation(rq)
	if err := cmp.Or(err, confirmUnused(rq)); err != nil {
		return nil, err
	}
	// The token could otherwise confirm itself with an earlier copy of the archive.
	if !c.Location.SamePlace(archiveConfig(rq.Cluster()).Location) {
		if err := rq.Gatekeeper().ConfirmRoot(); err != nil {
			return nil, err
		}
	}
	if c.SealKeys, err = a.Archive.UnlockArchive(rq.Ctx, access); err != nil {
		return nil, err
	}
	begins := c.Role == fsm.RolePrimary
	if begins {
		c.Role = fsm.RoleStandby
		warnOfOwnWrites(rq)
	}
	if err := a.tryArchive(rq, c); err != nil {
		return nil, err
	}
	if _, err = putArchive(rq, c); err != nil {
		return nil, err
	}
	a.warnOfStandby(rq)
	a.warnOfMissingSeal(rq.Advise)
	if begins {
		rq.Warn("this standby accepts its earlier root tokens only while it can read the archive. A promotion without " +
			"the store needs a new one: get it from `grove operator generate-root` here")
	}
	return nil, nil
}

// confirmUnused refuses to turn a cluster that is in use into a standby, unless the operator insists.
func confirmUnused(rq *request.Context) error {
	if !rq.Node.IsPrimary() || rq.Fields.Boolean("force") {
		return nil
	}
	state, err := rq.Cluster().Freeze()
	if err != nil {
		return err
	}
	now := rq.Node.LocalInstant()
	mounts, others := 0, len(rq.Scope().Settings().Names(setting.SigningKeyPrefix))
	rq.Cluster().View(func(v fsm.ClusterView) { // a new cluster has the mount of the tokens, and the policy default
		mounts = len(v.MountTable().All()) - 1
		others += len(v.Rules().PolicyNames()) - 1 + len(v.Rules().RoleNames()) + v.Identities().Len() +
			v.Identities().GroupCount()
	})
	if tokens := int(state.TokenCount(now)) - len(state.RootTokens(now)); mounts+others+tokens > 0 {
		return apierror.BadRequest("this cluster is in use (mounts: %d; policies, roles, identities and signing keys: %d; "+
			"tokens other than root tokens: %d). As a standby it serves none of them, and a promotion DELETES them with "+
			"all secrets and keys. Check the address, or save a snapshot and accept that with force=true",
			mounts, others, tokens)
	}
	return nil
}

// warnOfOwnWrites warns a cluster that has left an archive and served on.
func warnOfOwnWrites(rq *request.Context) {
	var hadArchive bool
	rq.Cluster().View(func(v fsm.ClusterView) { hadArchive = v.OpeningKeys().SharesTokens })
	if hadArchive {
		rq.Warn("the primary LACKS THE WRITES that this cluster has made without an archive, and a promotion here " +
			"discards them: save a snapshot here. If the primary is this cluster's successor, repeat the revocations there")
	}
}

// warnOfStandby waits for the first reading with new keys, and tells the operator what a promotion still needs.
func (a *API) warnOfStandby(rq *request.Context) {
	readErr := rq.CatchUpStandby(token.Hash{})
	st, err := a.awaitPrimary(rq)
	if isUnknownToPrimary(rq, st) {
		rq.Advise(unknownToPrimary)
	}
	if err == nil && st.Error != "" {
		rq.Warn("%s", st.Error)
	} else if readErr != nil {
		rq.Warn("%v", readErr)
	}
	if st.Site != nil {
		warnOfLacks(rq.Advise, st.Site.Lacks)
	}
}

// awaitPrimary returns the status as soon as the primary knows of this standby, so that a promotion right after follow
// fences it. A primary that is lost never answers, which is no error.
func (a *API) awaitPrimary(rq *request.Context) (fsm.ArchiveStatus, error) {
	for timeout := time.After(learnWait); ; {
		st, err := a.Archive.ArchiveStatus(rq.Ctx)
		if err != nil || !isUnknownToPrimary(rq, st) {
			return st, err
		}
		select {
		case <-time.After(learnPoll):
		case <-timeout:
			return st, nil
		case <-rq.Ctx.Done():
			return st, nil
		}
	}
}

// isUnknownToPrimary reports whether this cluster follows another one that serves, and expects no standby.
func isUnknownToPrimary(rq *request.Context, st fsm.ArchiveStatus) bool {
	followsAnother := st.Primary != "" && st.Primary != rq.Node.ClusterIdentity().ClusterID
	return followsAnother && !st.Demoted && !st.Expected
}

// warner is Context.Warn, or Context.Advise for a route whose success is a 204.
type warner func(format string, args ...any)

// warnOfMissingSeal warns a standby that stores the keys of the primary beside its copy of the archive.
func (a *API) warnOfMissingSeal(warn warner) {
	if a.Cluster.Status().Seal.Stored == "" {
		warn("this node of the standby has NO SEAL, so its data directory reveals all secrets of the primary, " +
			"even if the primary has a seal: add a seal block to each node here")
	}
}

// warnOfLacks names the settings of the other site that end with a promotion of this one.
func warnOfLacks(warn warner, lacks fsm.SiteSettings) {
	if text := describeSettings(lacks).String(); text != "" {
		warn("THIS SITE LACKS %s of the other one. A promotion does not bring them along: set them up here", text)
	}
}

func hasLeases(rq *request.Context) (found bool) {
	rq.Cluster().View(func(v fsm.ClusterView) { found = !v.Leases().Empty() })
	return found
}

// demote stops a primary from serving. It first makes sure that the archive can take the rest of the log.
func (a *API) demote(rq *request.Context) (*wire.Response, error) {
	if !rq.CallerIsRoot() {
		return nil, errDemoteNeedsRoot
	}
	c := archiveConfig(rq.Cluster())
	if c.Role != fsm.RolePrimary {
		return nil, apierror.BadRequest("this cluster is not the primary: its role is %v", c.Role)
	}
	if !c.Enabled() {
		return nil, apierror.BadRequest("this cluster has no archive: see `grove operator archive enable`")
	}
	if err := verifyArchive(rq); err != nil {
		return nil, err
	}
	c.Role = fsm.RoleDemoting
	host := rq.Node.Engines.PluginHost
	if host == nil {
		return putArchive(rq, c)
	}
	cut, reopen, err := host.DrainAll(rq.Ctx)
	if err != nil {
		return nil, err
	}
	rs, err := putArchive(rq, c)
	if err != nil {
		reopen()
	} else if len(cut) > 0 {
		rq.Advise("%s", rq.Names().DescribeCutCalls(cut))
	}
	return rs, err
}

func (a *API) promote(rq *request.Context) (*wire.Response, error) {
	if err := moment.AllowReplay(rq); err != nil {
		return nil, err
	}
	ask := fsm.PromotionRequest{Force: rq.Fields.Boolean("force")}
	p, err := a.Archive.PromoteStandby(rq.Ctx, ask)
	if err != nil {
		return nil, err
	}
	// Mark the request as charged: the caller's token may not exist in the promoted state.
	rq.Outcome.Decided, rq.Outcome.Index = true, p.Restore.Applied
	rq.Warnings = append(rq.Warnings, p.Warnings...)
	if !isAlive(rq, rq.Caller.Hash) {
		rq.Warn("the tokens that only this standby had have ended, also yours: use those of the primary")
	}
	if p.Resumed {
		rq.Warn("this cluster keeps its own state, which is newer than all that it could read in the archive. " +
			"If another cluster has served since, its writes are lost: repeat its revocations from its audit trail")
	} else if !p.Complete {
		rq.Warn("writes that the old primary has acknowledged after %s are lost, also revocations: "+
			"repeat them from its audit trail. If it still runs and cannot reach the archive, it goes on serving "+
			"until its stop_after, if it has one", formatInstant(rq.Clock().Calendar(), p.Last.At))
		if !archiveConfig(rq.Cluster()).HasStandby { // the promoted cluster has the setting of the old primary
			rq.Warn("the old primary may not know that it had a standby: start its nodes only where they reach the " +
				"archive, or they serve their outdated state")
		}
	}
	// The old site can follow only when the archive has the new timeline. A forced promotion does not wait for a store.
	if !ask.Force && flushArchive(rq, flushWait) != nil {
		rq.Warn("this cluster serves, but the archive lacks its state until `grove operator archive status` shows no lag")
	}
	if p.Primary != rq.State.Cluster.ClusterID {
		rq.Warn("from now on the archive needs the unseal keys or the seal of THIS cluster: keep them. " +
			"A standby with another seal needs the keys too, in `grove operator standby follow -keys-file=-`")
	}
	if p.Restore.Copy {
		warnOfCopy(rq)
	}
	warnOfKeys(rq, &p.Restore, "CANNOT BE READ")
	warnOfAging(rq, &p.Restore, "primary")
	warnOfLacks(rq.Warn, p.Lacks)
	return wire.System(wire.Promotion{
		Replaced: p.Primary, Last: describeMoment(rq.Clock().Calendar(), p.Last), Complete: p.Complete,
		MissingSeconds: p.Missing.Round(time.Millisecond).Seconds(), VerifiedIndex: p.Verified,
		Tokens: p.Restore.Tokens, Index: p.Restore.Applied, Lacks: describeSettings(p.Lacks),
	}), nil
}

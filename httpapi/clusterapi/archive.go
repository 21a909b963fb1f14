package clusterapi

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// Archive writes or follows the archive of the cluster.
type Archive interface {
	request.Archive
	// PrepareArchive creates an archive, or checks that the cluster may write to it. takeOver accepts
	// that the archive has disappeared, or has writes of this cluster that its log lacks.
	PrepareArchive(ctx context.Context, access fsm.ArchiveAccess, takeOver bool) (fsm.ArchiveSetup, error)
	// UnlockArchive returns the fsm.ArchiveConfig.SealKeys of a standby.
	UnlockArchive(ctx context.Context, access fsm.ArchiveAccess) ([]byte, error)
	ArchiveTimelines(ctx context.Context, access fsm.ArchiveAccess) ([]fsm.ArchiveTimeline, error)
	// AbandonArchive tells the readers of the archive that the cluster is about to go on without it.
	AbandonArchive(ctx context.Context) error
	// ArchiveStatus asks the leader. On other nodes, LocalArchiveStatus has only their copy of the archive.
	ArchiveStatus(ctx context.Context) (fsm.ArchiveStatus, error)
	LocalArchiveStatus() fsm.ArchiveStatus
	PromoteStandby(ctx context.Context, ask fsm.PromotionRequest) (fsm.Promotion, error)
}

const (
	defaultRetention    = 7 * 24 * time.Hour
	defaultBaseInterval = time.Hour
	abandonWait         = 5 * time.Second
)

var (
	archiveFeature = request.Feature{Name: "an archive", Since: fsm.ArchiveVersion}

	// accessFields name an archive, and the keys that open it.
	accessFields = s3Fields.With(engine.Fields{
		"storage_type": engine.Text, "path_prefix": engine.Text,
		"unseal_keys": engine.Strings, "seal_keys": engine.Strings,
	})
	archiveFields = accessFields.With(engine.Fields{
		"retention": engine.Seconds, "base_interval": engine.Seconds,
		"has_standby": engine.Boolean, "stop_after": engine.Seconds, "take_over": engine.Boolean,
		"force": engine.Boolean, "seal_key_saved": engine.Boolean,
	})
	forceFields = engine.Fields{"force": engine.Boolean}

	errStandbyFollows = apierror.BadRequest("a standby follows this archive, and its promotion could no longer stop " +
		"this cluster: run `grove operator archive enable -has-standby=false` first, repeat this request within a " +
		"minute, and then move or end the standby")
	errNeedsRoot = apierror.New(http.StatusForbidden, "permission denied: this needs a root token, because a promotion "+
		"replaces the state of this cluster with that of the archive")
	errTakeOverNeedsRoot = apierror.New(http.StatusForbidden,
		"permission denied: take_over needs a root token, because it can leave out archived revocations")
	errDemoteNeedsRoot = apierror.New(http.StatusForbidden,
		"permission denied: a demotion needs a root token, because only a root token can promote the cluster again")
	errOtherArchive = apierror.New(http.StatusForbidden, "permission denied: this needs a root token, because "+
		"other tokens may read only the archive of this cluster, with the keys that it has")
)

func (a *API) archiveRoutes() []request.Route {
	// These writes use the store before they propose, which a revoked token must not cause.
	write := func(fields engine.Fields, h request.Handler) request.Operation {
		op := request.Write(fields, needs(a.Archive, h)).Needs(archiveFeature)
		op.BarrierFirst = true
		return op
	}
	query := func(fields engine.Fields, h request.Handler) request.Operation {
		return request.Query(fields, needs(a.Archive, h)).Needs(archiveFeature)
	}
	return []request.Route{
		{Path: "sys/storage/raft/archive/config", Entrance: request.BySudo, Ops: request.Ops{
			acl.Read:   request.Read(readArchive),
			acl.Update: write(archiveFields, a.writeArchive),
			acl.Delete: write(forceFields, a.deleteArchive),
		}},
		{Path: "sys/storage/raft/archive/status", Workload: request.WithoutQuorum, Ops: request.Ops{
			acl.Read: request.Read(needs(a.Archive, a.readArchiveStatus)),
		}},
		{Path: "sys/storage/raft/archive/timelines", Entrance: request.BySudo, Ops: request.Ops{
			acl.Read:   query(nil, a.listTimelines),
			acl.Update: query(accessFields, a.listTimelines),
		}},
		{Path: request.FollowPath, Entrance: request.BySudo, Ops: request.Ops{
			acl.Update: write(accessFields.With(forceFields), a.follow),
		}},
		{Path: "sys/storage/raft/standby/demote", Entrance: request.BySudo, Ops: request.Ops{
			acl.Update: write(nil, a.demote),
		}},
		{Path: "sys/storage/raft/standby/promote", Entrance: request.BySudo, Ops: request.Ops{
			acl.Update: query(forceFields, a.promote),
		}},
		{Path: "sys/storage/raft/standby/revoke-roots", Entrance: request.BySudo, Ops: request.Ops{
			acl.Update: query(revokeRootsFields, revokeSiteRoots),
		}},
	}
}

func archiveConfig(n request.Cluster) (c fsm.ArchiveConfig) {
	n.View(func(v fsm.ClusterView) { c = v.Maintenance().Archive() })
	return c
}

// readAccess decodes the accessFields. The location is zero if the request has none.
func readAccess(rq *request.Context) (access fsm.ArchiveAccess, err error) {
	f, l := rq.Fields, &access.Location
	access.UnsealKeys, access.SealKeys = f.Strings("unseal_keys"), f.Strings("seal_keys")
	if len(access.UnsealKeys)+len(access.SealKeys) > 0 && !rq.CallerIsRoot() {
		return access, errOtherArchive
	}
	switch storage, prefix := f.Text("storage_type"), f.Text("path_prefix"); {
	case storage == "" && prefix == "" && !slices.ContainsFunc(slices.Collect(maps.Keys(s3Fields)), f.Has):
		return access, nil
	case storage == "local" && (!filepath.IsAbs(prefix) || strings.ContainsRune(prefix, 0)):
		return access, apierror.BadRequest("path_prefix %q: want the absolute path of a directory", prefix)
	case storage == "local" && f.Text("aws_s3_bucket") != "":
		return access, apierror.BadRequest("aws_s3_bucket needs storage_type=aws-s3")
	case storage == "local":
		l.PathPrefix = filepath.Clean(prefix)
		return access, nil
	case storage == "aws-s3":
		l.PathPrefix, l.S3 = strings.Trim(prefix, "/"), s3TargetOf(f)
		return access, cmp.Or(checkS3Prefix(prefix, ""), checkS3Target(l.S3),
			readS3Secret(rq, l.S3, archiveConfig(rq.Cluster()).Location.S3, []byte(fsm.ArchiveSecretContext)))
	default:
		return access, apierror.BadRequest(`storage_type %q: only "local" and "aws-s3" are allowed, `+
			"and a location is always given as a whole", storage)
	}
}

// readSource is readAccess for a request that reads the archive. The node trusts what it replays, so
// only a root token chooses the location.
func readSource(rq *request.Context) (fsm.ArchiveAccess, error) {
	access, err := readAccess(rq)
	if err == nil && !access.Location.IsZero() && !rq.CallerIsRoot() {
		err = errOtherArchive
	}
	return access, err
}

// readLocation returns the configuration of the cluster with the location of the request, if it has one.
func readLocation(rq *request.Context) (fsm.ArchiveConfig, fsm.ArchiveAccess, error) {
	c := archiveConfig(rq.Cluster())
	access, err := readAccess(rq)
	if !c.Enabled() {
		rq.Cluster().View(func(v fsm.ClusterView) { c.Retention = v.Maintenance().FormerArchiveRetention() })
		c.Retention, c.BaseInterval = max(c.Retention, defaultRetention), defaultBaseInterval
	}
	if c.Location = cmp.Or(access.Location, c.Location); err == nil && !c.Enabled() {
		err = apierror.BadRequest("this cluster has no archive yet: storage_type and path_prefix are needed")
	} else if s3 := c.Location.S3; err == nil && s3 != nil && len(s3.CACert) > fsm.MaxArchiveCACert {
		err = apierror.BadRequest("aws_s3_ca_cert has %d bytes, and at most %d are allowed: give only the CA of the "+
			"store with -s3-ca-cert, or unset AWS_CA_BUNDLE if the nodes trust it already", len(s3.CACert), fsm.MaxArchiveCACert)
	}
	return c, access, err
}

// writeArchive enables the archive, or changes the settings that the request has.
func (a *API) writeArchive(rq *request.Context) (*wire.Response, error) {
	c, access, err := readLocation(rq)
	if err != nil {
		return nil, err
	}
	if c.Role != fsm.RolePrimary {
		return nil, apierror.BadRequest("this cluster is not the primary: " +
			"change its location or keys with `grove operator standby follow`")
	}
	if rq.Fields.Boolean("take_over") && !rq.CallerIsRoot() {
		return nil, errTakeOverNeedsRoot
	}
	present := archiveConfig(rq.Cluster())
	moves := present.Enabled() && !c.Location.SamePlace(present.Location)
	if c.HasStandby && moves {
		return nil, errStandbyFollows
	}
	for _, name := range []string{"has_standby", "stop_after"} {
		sent, isSent := rq.Input.Data[name]
		if text, isText := sent.(string); isSent && sent == nil || isText && strings.TrimSpace(text) == "" {
			return nil, apierror.BadRequest("%s is empty: send false or 0 to turn it off", name)
		}
	}
	readArchiveSettings(rq.Fields, &c)
	if err := c.Check(); err != nil {
		return nil, apierror.BadRequest("%v", err)
	}
	if err := cmp.Or(confirmRetention(rq, c), confirmArchiveKeys(rq, present)); err != nil {
		return nil, err
	}
	put := &fsm.PutArchive{Caller: rq.CommandCaller(), Config: c}
	// Settings that stop no node can be changed while the store is down.
	if takeOver := rq.Fields.Boolean("take_over"); takeOver || !access.Location.IsZero() {
		access.Location = c.Location
		if put.Setup, err = a.Archive.PrepareArchive(rq.Ctx, access, takeOver); err != nil {
			return nil, err
		}
		c.Tenure = put.Setup.Tenure
	}
	if !access.Location.IsZero() || stopsSooner(c, present) {
		if err := a.tryArchive(rq, c); err != nil {
			return nil, err
		}
	}
	if moves {
		if err := a.abandonArchive(rq); err != nil {
			return nil, err
		}
	}
	if rq.Fields.Boolean("take_over") {
		rq.Warn("a cluster that has started from an earlier state also has the unseal keys of that time: " +
			"run `grove operator rekey` unless you have done that since")
	}
	if _, err = rq.Propose(put); err == nil && !access.Location.IsZero() {
		err = a.awaitFirstBase(rq)
	}
	return nil, err
}

// awaitFirstBase shows the operator at once if the leader cannot use the location that this node could.
func (a *API) awaitFirstBase(rq *request.Context) error {
	ctx, cancel := context.WithTimeout(rq.Ctx, effectWait)
	defer cancel()
	if err := a.Archive.FlushArchive(ctx); err != nil {
		return errNotArchived(rq, err, "the location is stored",
			"the leader keeps trying, and the archive cannot be restored until the status shows no lag")
	}
	return nil
}

func readArchiveSettings(f engine.Values, c *fsm.ArchiveConfig) {
	engine.Set(f, "retention", &c.Retention)
	engine.Set(f, "base_interval", &c.BaseInterval)
	engine.Set(f, "stop_after", &c.StopAfter)
	c.HasStandby = c.HasStandby || c.StopAfter != 0
	engine.Set(f, "has_standby", &c.HasStandby)
	if !c.HasStandby && !f.Has("stop_after") {
		c.StopAfter = 0
	}
}

// confirmRetention refuses a retention that most likely lacks its unit, because pruning is final.
func confirmRetention(rq *request.Context, c fsm.ArchiveConfig) error {
	if !rq.Fields.Has("retention") || c.Retention >= time.Hour || rq.Fields.Boolean("force") {
		return nil
	}
	return apierror.BadRequest("a retention of only %v deletes all older moments: a number without a unit means "+
		"seconds. Choose at least 1h, or accept that with force=true", c.Retention)
}

// confirmArchiveKeys refuses to begin an archive that may be unreadable after the loss of the nodes.
func confirmArchiveKeys(rq *request.Context, present fsm.ArchiveConfig) error {
	switch {
	case !snapshotKeys(rq.Cluster()).NeedsSealKey():
	case present.Enabled() || rq.Fields.Boolean("seal_key_saved"):
		rq.Warn("only the seal key opens this archive: keep the output of `grove operator seal-key`, " +
			"also after each rotation, or get unseal keys with `grove operator rekey`")
	default:
		return apierror.BadRequest("only the seal key would open this archive, and it is lost with the nodes. Get " +
			"unseal keys with `grove operator rekey`, or save the output of `grove operator seal-key -data-dir=DIR` " +
			"on a node, and confirm that with -seal-key-saved (seal_key_saved=true)")
	}
	return nil
}

func putArchive(rq *request.Context, c fsm.ArchiveConfig) (*wire.Response, error) {
	return nil, rq.Commit(&fsm.PutArchive{Caller: rq.CommandCaller(), Config: c})
}

// deleteArchive stops writing or following the archive, and deletes no object.
func (a *API) deleteArchive(rq *request.Context) (*wire.Response, error) {
	c := archiveConfig(rq.Cluster())
	if c.Role != fsm.RolePrimary && !rq.Fields.Boolean("force") {
		return nil, apierror.BadRequest("this cluster is not the primary, and without the archive it would serve its " +
			"own outdated state: use `grove operator standby promote`, or force=true only if the other site is down for good")
	}
	if c.Role == fsm.RolePrimary && c.HasStandby {
		return nil, errStandbyFollows
	}
	if c.Enabled() {
		if err := a.abandonArchive(rq); err != nil {
			return nil, err
		}
	}
	if c.Role.Follows() {
		rq.Warn("the root tokens that were generated at this standby end, and its earlier tokens work again")
	}
	return putArchive(rq, fsm.ArchiveConfig{Revision: c.Revision})
}

// abandonArchive marks the archive that the request leaves. Only force goes on without the mark.
func (a *API) abandonArchive(rq *request.Context) error {
	const risk = "a standby or a restore can take it for current, and bring revoked tokens back"
	ctx, cancel := context.WithTimeout(rq.Ctx, abandonWait)
	defer cancel()
	switch err := a.Archive.AbandonArchive(ctx); {
	case err == nil:
	case rq.Fields.Boolean("force"):
		rq.Warn("the former archive is NOT MARKED as abandoned: %v. Unless another cluster writes it, delete it or "+
			"end its standby: %s", err, risk)
	default:
		return apierror.BadRequest("the present archive cannot be marked as abandoned: %v. Without the mark, %s. "+
			"Try again, or accept that with force=true", err, risk)
	}
	return nil
}

func readArchive(rq *request.Context) (*wire.Response, error) {
	c := archiveConfig(rq.Cluster())
	if !c.Enabled() {
		return nil, apierror.ErrNotFound
	}
	data := map[string]any{
		"storage_type": "local", "path_prefix": c.Location.PathPrefix, "has_standby": c.HasStandby,
		"retention": wire.Seconds(c.Retention), "base_interval": wire.Seconds(c.BaseInterval),
		"stop_after": wire.Seconds(c.StopAfter),
	}
	if c.Location.S3 != nil {
		addS3Fields(data, c.Location.S3)
	}
	return wire.System(data), nil
}

func locationURL(l fsm.ArchiveLocation) string {
	if l.S3 != nil {
		return "s3://" + path.Join(l.S3.Bucket, l.PathPrefix)
	}
	return fileURL(l.PathPrefix)
}

func (a *API) listTimelines(rq *request.Context) (*wire.Response, error) {
	access, err := readSource(rq)
	if err != nil {
		return nil, err
	}
	timelines, err := a.Archive.ArchiveTimelines(rq.Ctx, access)
	if err != nil {
		return nil, err
	}
	list := wire.ArchiveTimelines{Spans: []wire.ArchiveSpan{}}
	for _, t := range timelines {
		for _, s := range t.Spans {
			list.Spans = append(list.Spans, wire.ArchiveSpan{
				ClusterID: t.ClusterID, From: describeMoment(rq.Clock().Calendar(), s.From),
				To: describeMoment(rq.Clock().Calendar(), s.To),
			})
		}
	}
	return wire.System(list), nil
}

func describeMoment(calendar token.Calendar, m fsm.ArchiveMoment) wire.ArchiveMoment {
	return wire.ArchiveMoment{Timeline: m.Timeline, Index: m.Index, Time: formatInstant(calendar, m.At)}
}

package clusterapi

import (
	"cmp"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// readArchiveStatus shows the role also without a leader.
func (a *API) readArchiveStatus(rq *request.Context) (*wire.Response, error) {
	c := archiveConfig(rq.Cluster())
	var st fsm.ArchiveStatus
	if c.Enabled() {
		var err error
		if st, err = a.Archive.ArchiveStatus(rq.Ctx); err != nil {
			st.Error = err.Error()
		}
	}
	if isUnknownToPrimary(rq, st) {
		rq.Warn(unknownToPrimary)
	}
	if c.Role.Follows() {
		a.warnOfMissingSeal(rq.Warn)
	}
	site := cmp.Or(st.Site, new(fsm.StandbySite))
	return wire.System(wire.ArchiveStatus{
		ClusterID: rq.Node.ClusterIdentity().ClusterID,
		Enabled:   c.Enabled(), Location: locationURL(c.Location),
		Role: c.Role.String(), RoleSince: formatInstant(rq.Clock().Calendar(), c.RoleSince), Successor: c.Successor,
		Node: st.Node, Timeline: st.Last.Timeline, LastIndex: st.Last.Index,
		LastTime:   formatInstant(rq.Clock().Calendar(), st.Last.At),
		LagSeconds: st.Lag.Round(time.Millisecond).Seconds(), LagEntries: st.LagEntries, Error: st.Error,
		LastBase: formatInstant(rq.Clock().Calendar(), st.LastBase), LastGap: formatInstant(rq.Clock().Calendar(), st.LastGap),
		Primary: st.Primary, VerifiedIndex: st.Verified, Demoted: st.Demoted,
		NeedsRotation: site.NeedsRotation, Copies: describeCopies(rq.Clock().Calendar(), site.Copies),
		Lacks: describeSettings(site.Lacks),
	}), nil
}

func describeCopies(calendar token.Calendar, copies []fsm.StandbyCopy) []wire.StandbyCopy {
	rows := make([]wire.StandbyCopy, len(copies))
	for i, c := range copies {
		rows[i] = wire.StandbyCopy{
			Node: c.Node, Reachable: !c.Silent, Last: describeMoment(calendar, c.Last),
			LagSeconds: c.Lag.Round(time.Millisecond).Seconds(), Error: c.Error,
		}
	}
	return rows
}

func describeSettings(s fsm.SiteSettings) wire.SiteSettings {
	return wire.SiteSettings{AuditDevices: wire.OrEmpty(s.AuditDevices), SnapshotSchedules: wire.OrEmpty(s.SnapshotSchedules)}
}

// collectArchive yields the role of the cluster, and on the leader its progress.
func (a *API) collectArchive(n request.Cluster, yield func(metric.Metric)) {
	c := archiveConfig(n)
	if a.Archive == nil || !c.Enabled() {
		return
	}
	yield(metric.Metric{ID: metric.ArchiveRole, LabelValue: c.Role.String(), Value: 1})
	st := a.Archive.LocalArchiveStatus()
	if st.Site != nil {
		yield(metric.Metric{ID: metric.StandbyCopyLag, Value: st.Site.Copies[0].Lag.Seconds()})
	}
	if st.Node == "" {
		return
	}
	yield(metric.Metric{ID: metric.ArchiveLag, Value: st.Lag.Seconds()})
	yield(metric.Metric{ID: metric.ArchiveLagEntries, Value: float64(st.LagEntries)})
	yield(metric.Metric{ID: metric.ArchiveFailing, Value: float64(min(1, len(st.Error)))})
	if st.LastGap != 0 {
		yield(metric.Metric{ID: metric.ArchiveGap, Value: float64(n.Calendar().Time(st.LastGap).Unix())})
	}
}

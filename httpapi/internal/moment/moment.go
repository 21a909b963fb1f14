// Package moment reads the fields that name a moment of the archive, and the state at that moment.
//
// Contract: a request names the moment in one way, and only a root token brings anything back from it.
package moment

import (
	"maps"
	"math"
	"net/http"
	"slices"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// RestorePath is the route that restores the whole cluster to a moment.
const RestorePath = "sys/storage/raft/archive/restore"

// Fields name a moment.
var Fields = engine.Fields{
	"time": engine.Text, "before": engine.Text, "index": engine.Integer, "timeline": engine.Integer,
}

// Feature is needed by all routes that read an archive.
var Feature = request.Feature{Name: "reading an archive", Since: fsm.RecoveryVersion}

// Parse returns the moment of a request, which is zero without any of Fields. An empty value is an
// error: an unset variable must not select the end of the archive.
func Parse(rq *request.Context) (p fsm.RestorePoint, err error) {
	f := rq.Fields
	given := slices.DeleteFunc([]string{"time", "before", "index"}, func(name string) bool { return !f.Has(name) })
	p.Before = f.Text("before")
	switch timeline, index := f.Integer("timeline"), f.Integer("index"); {
	case len(given) > 1:
		return p, apierror.BadRequest("%s and %s both name a moment: send only one", given[0], given[1])
	case f.Has("timeline") && (timeline < 1 || timeline > math.MaxUint32):
		return p, apierror.BadRequest("timeline: want a number that `grove operator archive timelines` lists")
	case f.Has("index") && index < 1:
		return p, apierror.BadRequest("index: want the index of a log entry, from 1")
	case f.Has("before") && (p.Before == "" || len(p.Before) > request.MaxNameBytes):
		return p, apierror.BadRequest("before: want the ID of a request, which its audit record has as request.id")
	default:
		p.Timeline, p.Index = uint32(timeline), uint64(index)
	}
	if f.Has("time") {
		p.At, err = parseTime(rq.Clock().Calendar(), f.Text("time"), rq.State.Now)
	}
	return p, err
}

func parseTime(calendar token.Calendar, text string, now token.Instant) (token.Instant, error) {
	switch t, err := time.Parse(time.RFC3339Nano, text); {
	case err != nil || t.Unix() <= 0:
		return 0, apierror.BadRequest("time %.64q: want a time with its zone, such as 2027-03-01T14:30:00Z", text)
	case t.After(calendar.Time(now)):
		return 0, apierror.BadRequest("time %s is in the future: the cluster's time is %s", text, Format(calendar, now))
	default:
		return calendar.Instant(t), nil
	}
}

// Format returns a time as the field "time" takes it.
func Format(calendar token.Calendar, at token.Instant) string {
	return calendar.Time(at).Format(time.RFC3339Nano)
}

// AllowReplay gives the connection the time for replaying an archive, if the node can do that.
func AllowReplay(rq *request.Context) error {
	if !rq.Cluster().HasHistory() {
		return apierror.ErrUnsupportedPath
	}
	return rq.Input.AllowTime(fsm.ReplayTimeout)
}

// ErrNeedsRoot refuses to bring back an earlier state. The present policies cannot judge that state:
// its paths may have had other owners, and it has credentials and rights that were taken away since.
var ErrNeedsRoot = apierror.New(http.StatusForbidden, "permission denied: this needs a root token, because "+
	"an earlier state can have secrets and rights that the present policies withhold; see `grove operator generate-root`")

// RecoveryRoute returns the route on which a root token brings back one kind of object.
func RecoveryRoute(kind string, own engine.Fields, h request.Handler) request.Route {
	fields := Fields.With(own).With(engine.Fields{
		"dry_run": engine.Boolean, "allow_gaps": engine.Boolean, "namespace": engine.Text,
	})
	asRoot := func(rq *request.Context) (*wire.Response, error) {
		if !rq.CallerHasAllRights() {
			return nil, ErrNeedsRoot
		}
		rs, err := h(rq)
		return rs, showError(rq, err)
	}
	return request.Route{
		Path: "sys/storage/raft/archive/recover/" + kind, Entrance: request.BySudo, Workload: request.LargeList,
		PlainFields: slices.Sorted(maps.Keys(fields)),
		Ops:         request.Ops{acl.Update: request.Write(fields, asRoot).Strict().Needs(Feature)},
	}
}

// Recovery holds the fields that the responses of all recoveries have.
type Recovery struct {
	DryRun bool   `json:"dry_run"`
	Time   string `json:"time"` // of the last log entry at the moment
	Index  uint64 `json:"index"`
}

// Read calls read with the state at the moment of a recovery. read must not keep past.
func Read(
	rq *request.Context, mode fsm.RewindMode, read func(past fsm.PastView) error,
) (r Recovery, err error) {
	p, err := Parse(rq)
	switch {
	case err != nil:
		return r, err
	case p == fsm.RestorePoint{}:
		return r, apierror.BadRequest("name the moment with time, before or index")
	case !rq.State.BarrierPassed: // a refusal would otherwise repeat the replay
		return r, apierror.ErrStale
	}
	if err := AllowReplay(rq); err != nil {
		return r, err
	}
	ask := fsm.ArchiveRewind{Point: p, Mode: mode, AllowGaps: rq.Fields.Boolean("allow_gaps")}
	err = rq.Cluster().ReadMoment(rq.Ctx, ask, func(past fsm.PastView) error {
		if past.HasGaps() {
			rq.Warn("THE ARCHIVE LACKS WRITES after the moment. What they have deleted, destroyed or changed comes back " +
				"as it was at the moment")
		}
		index, at := past.Moment()
		r = Recovery{DryRun: rq.Fields.Boolean("dry_run"), Time: Format(rq.Clock().Calendar(), at), Index: index}
		return read(past)
	})
	if err != nil {
		return r, err
	}
	return r, checkStillOpen(rq)
}

// Finish answers a recovery with data, and proposes c unless it is nil or the request is a dry run.
func Finish[T any](rq *request.Context, data *T, c fsm.Command) (*wire.Response, error) {
	Show(rq, rq.Warnings)
	rs := wire.System(data)
	if c == nil || rq.Fields.Boolean("dry_run") {
		return rs, nil
	}
	return rq.CommitAndRespond(c, rs)
}

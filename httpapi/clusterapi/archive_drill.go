package clusterapi

import (
	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/moment"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var (
	drillFields = accessFields.With(engine.Fields{
		"time": engine.Text, "index": engine.Integer, "timeline": engine.Integer, "all_objects": engine.Boolean,
	})
	drillScheduleFields = engine.Fields{"interval": engine.Seconds, "all_objects": engine.Boolean}
)

func drillRoutes() []request.Route {
	return []request.Route{
		{Path: "sys/storage/raft/archive/drill", Entrance: request.BySudo, Ops: request.Ops{
			acl.Read:   request.Read(readDrills),
			acl.Update: request.Query(drillFields, runDrill).Strict().Needs(moment.Feature),
		}},
		{Path: "sys/storage/raft/archive/drill-schedule", Entrance: request.BySudo, Ops: request.Ops{
			acl.Update: request.Write(drillScheduleFields, scheduleDrills).Strict().Needs(moment.Feature),
			acl.Delete: request.Write(nil, scheduleDrills).Needs(moment.Feature),
		}},
	}
}

// drillRun is a fsm.DrillRun in a response.
type drillRun struct {
	OK             bool    `json:"ok"`
	Error          string  `json:"error"`
	Node           string  `json:"node"`
	Start          string  `json:"start"`
	Seconds        float64 `json:"total_seconds"`
	RestoreSeconds float64 `json:"restore_seconds"`
	Time           string  `json:"time"`
	Timeline       uint32  `json:"timeline"`
	Index          uint64  `json:"index"`
	Hash           string  `json:"state_hash"`
	Compared       uint64  `json:"hash_compared_at"`
	Tokens         uint64  `json:"tokens"`
	Secrets        uint64  `json:"secrets_decrypted"`
	Objects        uint64  `json:"objects_verified"`
}

// showDrill returns nil if there was no such drill.
func showDrill(calendar token.Calendar, r *fsm.DrillRun) *drillRun {
	if r.Start == 0 {
		return nil
	}
	return &drillRun{
		OK: r.Error == "", Error: r.Error, Node: r.Node, Start: formatInstant(calendar, r.Start),
		Seconds: r.End.Sub(r.Start).Seconds(), RestoreSeconds: r.Restore.Seconds(),
		Time: formatInstant(calendar, r.Moment.At), Timeline: r.Moment.Timeline, Index: r.Moment.Index,
		Hash: r.Hash, Compared: r.Compared, Tokens: r.Tokens, Secrets: r.Secrets, Objects: r.Objects,
	}
}

func runDrill(rq *request.Context) (*wire.Response, error) {
	ask := fsm.DrillRequest{AllObjects: rq.Fields.Boolean("all_objects")}
	var err error
	if ask.Point, err = moment.Parse(rq); err != nil {
		return nil, err
	}
	if ask.Access, err = readSource(rq); err != nil {
		return nil, err
	}
	if err := moment.AllowReplay(rq); err != nil {
		return nil, err
	}
	run, err := rq.Cluster().Drill(rq.Ctx, ask)
	if err != nil {
		return nil, err
	}
	if run.Error != "" {
		rq.Warn("THE DRILL FAILED: %s", run.Error)
	}
	return wire.System(showDrill(rq.Clock().Calendar(), &run)), nil
}

// drillStatus is the schedule with the results.
type drillStatus struct {
	Interval   int64     `json:"interval"`
	AllObjects bool      `json:"all_objects"`
	Next       string    `json:"next_drill"`
	Failures   uint64    `json:"consecutive_errors"`
	Last       *drillRun `json:"last_drill"`
	Good       *drillRun `json:"last_good_drill"`
}

func readDrills(rq *request.Context) (*wire.Response, error) {
	d := archiveConfig(rq.Cluster()).Drills
	s := &drillStatus{
		Interval: wire.Seconds(d.Interval), AllObjects: d.AllObjects, Failures: d.Failures,
		Last: showDrill(rq.Clock().Calendar(), &d.Last), Good: showDrill(rq.Clock().Calendar(), &d.Good),
	}
	if d.Interval != 0 {
		s.Next = formatInstant(rq.Clock().Calendar(), max(d.Next(), rq.State.Now))
	}
	return wire.System(s), nil
}

// scheduleDrills writes or deletes the schedule.
func scheduleDrills(rq *request.Context) (*wire.Response, error) {
	c := &fsm.ScheduleDrills{
		Caller: rq.CommandCaller(), Interval: rq.Fields.Seconds("interval"), AllObjects: rq.Fields.Boolean("all_objects"),
	}
	if rq.Op != acl.Delete && c.Interval <= 0 {
		return nil, apierror.BadRequest("interval: want the time between two drills, such as 24h")
	}
	return nil, rq.Commit(c)
}

// collectDrills yields the results of the drills, once there was one.
func collectDrills(n request.Cluster, yield func(metric.Metric)) {
	d := archiveConfig(n).Drills
	if d.Last.Start != 0 {
		yield(metric.Metric{ID: metric.DrillFailures, Value: float64(d.Failures)})
	}
	if d.Good.Start != 0 {
		yield(metric.Metric{ID: metric.DrillAge, Value: max(0, n.LocalInstant().Sub(d.Good.End).Seconds())})
		yield(metric.Metric{ID: metric.DrillRestore, Value: d.Good.Restore.Seconds()})
	}
}

package clusterapi

import (
	"cmp"
	"fmt"
	"net/url"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var scheduleFields = s3Fields.With(engine.Fields{
	"interval": engine.Seconds, "retain": engine.Integer, "path_prefix": engine.Text, "file_prefix": engine.Text,
	"storage_type": engine.Text, "local_max_space": engine.Integer,
})

// maxFilePrefix leaves room in a file name for the time, index and suffix.
const maxFilePrefix = 128

// writeSchedule writes a configuration of automatic snapshots.
func writeSchedule(rq *request.Context) (*wire.Response, error) {
	s := fsm.Schedule{
		Name: rq.Fields.Text("name"), Interval: rq.Fields.Seconds("interval"),
		PathPrefix: rq.Fields.Text("path_prefix"), FilePrefix: "vault-snapshot",
	}
	var err error
	if s.Retain, err = readRetain(rq, s.Interval); err != nil {
		return nil, err
	}
	engine.Set(rq.Fields, "file_prefix", &s.FilePrefix)
	switch storage := rq.Fields.Text("storage_type"); {
	case len(s.FilePrefix) > maxFilePrefix:
		err = apierror.BadRequest("file_prefix: at most %d bytes are allowed", maxFilePrefix)
	case storage == "local":
		err = readFolderFields(rq, &s)
	case storage == "aws-s3":
		err = readS3Fields(rq, &s)
	default:
		err = apierror.BadRequest("storage_type %q: only \"local\" and \"aws-s3\" are allowed", storage)
	}
	if err == nil {
		_, err = rq.Propose(&fsm.PutSchedule{Caller: rq.CommandCaller(), Schedule: s})
	}
	return nil, err
}

// scheduleRetention is how far back the snapshots of a schedule reach, unless it names their number.
const scheduleRetention = 7 * 24 * time.Hour

// defaultRetain returns the number of snapshots in scheduleRetention. It is at least 2, so that the first snapshot
// after a mistake does not replace the last good one.
func defaultRetain(interval time.Duration) uint32 {
	interval = min(max(interval, time.Second), scheduleRetention)
	return uint32(min(max((scheduleRetention+interval-1)/interval, 2), fsm.MaxRetain))
}

// readRetain returns how many snapshots a schedule keeps. Without the field, that number never shrinks, even if the
// schedule was deleted meanwhile, because that would delete existing snapshots. It grows to the default in a new
// schedule, and in one that has kept at least the default and now gets a shorter interval.
func readRetain(rq *request.Context, interval time.Duration) (retain uint32, err error) {
	if rq.Fields.Has("retain") {
		// Like Vault's, the decoder reads true as 1 and "030" as 24.
		n, sent := rq.Fields.Integer("retain"), fmt.Sprint(rq.Input.Data["retain"])
		if decimal, _ := strconv.ParseInt(field.PlainInteger(sent), 10, 64); decimal != n {
			return 0, apierror.BadRequest("retain %.50q: want a decimal number without leading zeros", sent)
		}
		if n <= 0 {
			return 0, apierror.BadRequest("retain 0: 1 to %d is allowed. Omit it to keep a week in a new schedule, "+
				"or the number of an existing one", fsm.MaxRetain)
		}
		return uint32(min(n, fsm.MaxRetain+1)), nil
	}
	err = rq.Barrier() // another node may just have written the schedule
	var old fsm.Schedule
	var exists bool
	rq.Cluster().View(func(v fsm.ClusterView) {
		old, exists = v.Maintenance().Schedule(rq.Fields.Text("name"))
		retain = v.Maintenance().LastRetain(rq.Fields.Text("name"))
	})
	if exists && retain < defaultRetain(old.Interval) {
		return retain, err
	}
	if interval < scheduleRetention/fsm.MaxRetain {
		rq.Advise("this schedule keeps less than a week, because it keeps at most %d snapshots: add a schedule with "+
			"a longer interval", fsm.MaxRetain)
	}
	return max(retain, defaultRetain(interval)), err
}

// readFolderFields completes a schedule that saves on the leader's machine.
func readFolderFields(rq *request.Context, s *fsm.Schedule) error {
	space := rq.Fields.Integer("local_max_space")
	switch {
	case !filepath.IsAbs(s.PathPrefix):
		return apierror.BadRequest("path_prefix %q: want the absolute path of a directory", s.PathPrefix)
	case space < 0:
		return apierror.BadRequest("local_max_space cannot be negative")
	case rq.Fields.Text("aws_s3_bucket") != "":
		rq.Warn("aws_s3_bucket has no effect with storage_type=local: the snapshots stay on the leader's machine")
	}
	s.MaxSpace = uint64(space)
	var old fsm.Schedule
	rq.Cluster().View(func(v fsm.ClusterView) { old, _ = v.Maintenance().Schedule(s.Name) })
	if old.S3 == nil && old.PathPrefix == s.PathPrefix { // the schedule may be older than plugin_directory
		return nil
	}
	if err := rq.Node.Engines.PluginDirectory().CheckSetting(rq.Ctx, s.PathPrefix); err != nil {
		return apierror.BadRequest("path_prefix %v", err)
	}
	return nil
}

// deleteSchedule deletes a configuration but keeps its snapshot files.
func deleteSchedule(rq *request.Context) (*wire.Response, error) {
	return nil, rq.Commit(&fsm.DeleteSchedule{Caller: rq.CommandCaller(), Name: rq.Fields.Text("name")})
}

func listSchedules(rq *request.Context) (*wire.Response, error) {
	var names []string
	rq.Cluster().View(func(v fsm.ClusterView) {
		for _, s := range v.Maintenance().Schedules() {
			names = append(names, s.Name)
		}
	})
	return wire.List(names, "system")
}

func findSchedule(rq *request.Context) (s fsm.Schedule, err error) {
	var ok bool
	rq.Cluster().View(func(v fsm.ClusterView) { s, ok = v.Maintenance().Schedule(rq.Fields.Text("name")) })
	if !ok {
		return s, apierror.ErrNotFound
	}
	return s, nil
}

func readSchedule(rq *request.Context, s fsm.Schedule) (*wire.Response, error) {
	data := map[string]any{
		"interval": wire.Seconds(s.Interval), "retain": s.Retain, "path_prefix": s.PathPrefix,
		"file_prefix":  s.FilePrefix,
		"storage_type": "local", "local_max_space": s.MaxSpace,
	}
	if s.S3 != nil {
		addS3Fields(data, s.S3)
	}
	return wire.System(data), nil
}

// readScheduleStatus reports the last successful snapshot (last_*) and the last attempt
// (snapshot_*).
func readScheduleStatus(rq *request.Context, s fsm.Schedule) (*wire.Response, error) {
	next, calendar := s.Next(), rq.Clock().Calendar()
	if next == 0 {
		next = rq.Node.LocalInstant() // at once
	}
	return wire.System(map[string]any{
		"consecutive_errors": s.Failures, "folder_error": s.FolderProblem(),
		"last_snapshot_error": cmp.Or(s.Last.Error, s.FolderProblem()), // existing monitors read only this
		"next_snapshot_start": formatInstant(calendar, next),
		"last_snapshot_start": formatInstant(calendar, s.Good.Start),
		"last_snapshot_end":   formatInstant(calendar, s.Good.End),
		"last_snapshot_url":   fileURL(s.Good.File),
		"last_snapshot_index": s.Good.Index, "last_snapshot_node": s.Good.Node,
		"snapshot_start": formatInstant(calendar, s.Last.Start), "snapshot_url": fileURL(s.Last.File),
		"snapshot_node": s.Last.Node,
	}), nil
}

// formatInstant returns i in RFC 3339 format, or "" if it is zero.
func formatInstant(calendar token.Calendar, i token.Instant) string {
	if i == 0 {
		return ""
	}
	return calendar.Time(i).Format(time.RFC3339Nano)
}

// fileURL returns path as a file URL, or "" if it is empty. The location of an object is a URL
// already.
func fileURL(path string) string {
	if path == "" || strings.HasPrefix(path, "s3://") {
		return path
	}
	return (&url.URL{Scheme: "file", Path: path}).String()
}

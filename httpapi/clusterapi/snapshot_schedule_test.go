package clusterapi_test

import (
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestAutomaticSnapshots(t *testing.T) {
	t.Parallel()
	const config, status = "sys/storage/raft/snapshot-auto/config", "sys/storage/raft/snapshot-auto/status/"
	s := apitest.NewServer(t)
	s.List(rootID, config).Want(404)
	s.Get(rootID, config+"/daily").Want(404)
	s.Get(rootID, status+"daily").Want(404)
	s.Post(rootID, config+"/daily", obj{"interval": "24h", "path_prefix": "/backup", "storage_type": "local"}).Want(204)
	s.Get(rootID, config+"/daily").Want(200).Is("data.interval", 86400).Is("data.retain", 7).Is("data.path_prefix", "/backup").
		Is("data.file_prefix", "vault-snapshot").Is("data.storage_type", "local").Is("data.local_max_space", 0)
	s.Post(rootID, config+"/daily", obj{"interval": 60, "retain": "7", "path_prefix": "/b", "file_prefix": "g", "storage_type": "local", "local_max_space": 1000}).Want(204)
	s.Get(rootID, config+"/daily").Want(200).Is("data.interval", 60).Is("data.retain", 7).Is("data.file_prefix", "g").Is("data.local_max_space", 1000)
	s.List(rootID, config).Want(200).Is("data.keys", []string{"daily"})
	now := s.Clock.UTC().Format(time.RFC3339Nano)
	s.Get(rootID, status+"daily").Want(200).Is("data.next_snapshot_start", now).Is("data.last_snapshot_url", "").Is("data.consecutive_errors", 0)

	at := token.InstantOf(s.Clock)
	s.Apply(&fsm.RecordSnapshot{Name: "daily", Run: fsm.SnapshotRun{Start: at, End: at, Index: 7, File: "/b/g 1.snap", Node: "n1"}})
	s.Get(rootID, status+"daily").Want(200).Is("data.last_snapshot_url", "file:///b/g%201.snap").Is("data.last_snapshot_start", now).
		Is("data.last_snapshot_node", "n1").Is("data.next_snapshot_start", s.Clock.Add(time.Minute).UTC().Format(time.RFC3339Nano))
	for i, wait := range []time.Duration{5, 10, 20, 40, 60, 60} {
		s.Apply(&fsm.RecordSnapshot{Name: "daily", Run: fsm.SnapshotRun{Start: at, End: at, Node: "n2", Error: "no space left on device"}})
		s.Get(rootID, status+"daily").Want(200).Is("data.consecutive_errors", i+1).Is("data.last_snapshot_error", "no space left on device").
			Is("data.last_snapshot_node", "n1").Is("data.snapshot_node", "n2").Is("data.next_snapshot_start", s.Clock.Add(wait*time.Second).UTC().Format(time.RFC3339Nano))
	}
	s.Delete(rootID, config+"/daily").Want(204)
	s.Delete(rootID, config+"/daily").Want(204)
	s.Get(rootID, config+"/daily").Want(404)
	s.Get("", config+"/daily").Refused(403, "permission denied")
}

func TestAutomaticSnapshotsRefused(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	for want, change := range map[string]obj{
		`storage_type "azure-blob": only "local" and`:  {"storage_type": "azure-blob"},
		`storage_type "": only "local" and`:            {"storage_type": nil},
		`path_prefix "backup": want the absolute path`: {"path_prefix": "backup"},
		`path_prefix "": want the absolute path`:       {"path_prefix": nil},
		"interval 0s: 1s or more is allowed":           {"interval": nil},
		"retain 0: 1 to 10000 is allowed":              {"retain": -3},
		"retain 10001: 1 to 10000 is allowed":          {"retain": 1 << 40},
		`file_prefix "a/b": a name without slashes`:    {"file_prefix": "a/b"},
		`file_prefix "": a name without slashes`:       {"file_prefix": ""},
		"file_prefix: at most 128 bytes are allowed":   {"file_prefix": strings.Repeat("a", 129)},
		"local_max_space cannot be negative":           {"local_max_space": -1},
		`error converting input for field "interval"`:  {"interval": "often"},
	} {
		body := apitest.Merged(obj{"interval": "1h", "retain": 3, "path_prefix": "/backup", "storage_type": "local"}, change)
		s.Post(rootID, "sys/storage/raft/snapshot-auto/config/x", body).Refused(400, want)
	}
	s.Get(rootID, "sys/storage/raft/snapshot-auto/config/x").Want(404)
}

func TestScheduleWithoutRetainKeepsAWeek(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.RaiseClusterVersion()
	for name, tc := range map[string]struct {
		earlier  obj
		deleted  bool
		interval string
		want     int
	}{
		"hourly":                 {interval: "1h", want: 168},
		"an-uneven-interval":     {interval: "5h", want: 34},
		"monthly":                {interval: "720h", want: 2},
		"beyond-the-limit":       {interval: "5s", want: fsm.MaxRetain},
		"a-shorter-interval":     {earlier: obj{"interval": "24h"}, interval: "1h", want: 168},
		"a-longer-interval":      {earlier: obj{"interval": "1h"}, interval: "24h", want: 168},
		"a-stored-smaller-count": {earlier: obj{"interval": "24h", "retain": 1}, interval: "1h", want: 1},
		"after-a-deletion":       {earlier: obj{"interval": "24h", "retain": 1}, deleted: true, interval: "24h", want: 7},
	} {
		config, folder := "sys/storage/raft/snapshot-auto/config/"+name, obj{"path_prefix": "/backup", "storage_type": "local"}
		if tc.earlier != nil {
			s.Post(rootID, config, apitest.Merged(folder, tc.earlier)).Want(204)
		}
		if tc.deleted {
			s.Delete(rootID, config).Want(204)
		}
		for range 2 {
			s.Post(rootID, config, apitest.Merged(folder, obj{"interval": tc.interval})).Want(204)
			s.Get(rootID, config).Want(200).Is("data.retain", tc.want)
		}
	}
}

func TestOnlyAnExplicitRetainShortensTheRetention(t *testing.T) {
	t.Parallel()
	const config = "sys/storage/raft/snapshot-auto/config/daily"
	s := apitest.NewServer(t)
	s.RaiseClusterVersion()
	write := func(more obj) obj {
		body := obj{"interval": "1h", "path_prefix": "/backup", "storage_type": "local"}
		maps.Copy(body, more)
		return body
	}
	s.Post(rootID, config, write(obj{"retain": 30})).Want(204)
	s.Post(rootID, config, write(nil)).Want(204)
	s.Post(rootID, config, write(obj{"retian": 7})).Want(200)
	for _, empty := range []any{nil, "", 0} {
		s.Post(rootID, config, write(obj{"retain": empty})).Refused(400, "retain 0")
	}
	for _, misread := range []any{true, "030", "+030", "0x10", "0b11", "1_0"} {
		s.Post(rootID, config, write(obj{"retain": misread})).Refused(400, "want a decimal number")
	}
	for _, thirty := range []any{"30", "30.0", "3e1"} {
		s.Post(rootID, config, write(obj{"retain": thirty})).Want(204)
	}
	s.Get(rootID, config).Want(200).Is("data.retain", 30)
	s.Delete(rootID, config).Want(204)
	s.Post(rootID, config, write(obj{"interval": "24h"})).Want(204)
	s.Get(rootID, config).Want(200).Is("data.retain", 30)
	s.Post(rootID, config, write(obj{"retain": 2})).Want(204)
	s.Get(rootID, config).Want(200).Is("data.retain", 2)
}

func TestTheStatusReportsAMissingFolder(t *testing.T) {
	t.Parallel()
	const config, status = "sys/storage/raft/snapshot-auto/config/daily", "sys/storage/raft/snapshot-auto/status/daily"
	const problem = "the folder /backup is gone or is another one: node n1 does not find the snapshot with index 7 there"
	s, body := apitest.NewServer(t), obj{"interval": "1h", "path_prefix": "/backup", "storage_type": "local"}
	s.RaiseClusterVersion()
	s.Post(rootID, config, body).Want(204)
	at := token.InstantOf(s.Clock)
	s.Apply(&fsm.RecordSnapshot{Name: "daily", Run: fsm.SnapshotRun{Start: at, End: at, Index: 7}})
	s.Apply(&fsm.RecordFolders{Name: "daily", Revision: 1, Folders: []fsm.ScheduleFolder{{Node: "n1", Newest: 7, MissingSince: 9}}})
	s.Get(rootID, status).Want(200).Is("data.folder_error", problem).Is("data.last_snapshot_error", problem).Is("data.consecutive_errors", 0)
	s.Post(rootID, config, body).Want(204)
	s.Get(rootID, status).Want(200).Is("data.folder_error", "").Is("data.last_snapshot_error", "").
		Is("data.next_snapshot_start", s.Clock.UTC().Format(time.RFC3339Nano))
}

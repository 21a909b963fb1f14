package cli

import (
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/process"
)

const schedulesPath = "sys/storage/raft/snapshot-auto/"

func newSnapshotSchedules(env *process.Env) *cobra.Command {
	c := clientCommand(env, "schedules", "Show the last snapshot and the failures of each schedule",
		cobra.NoArgs, func(s *session, _ []string) error {
			rows, err := s.readSchedules()
			switch {
			case err != nil:
				return fmt.Errorf("error reading the schedules: %w", err)
			case !s.print.ForHumans():
				return s.print.Object(map[string]any{"schedules": rows}, nil)
			case len(rows) == 0:
				return s.printLine("No snapshots are scheduled. Write a schedule to %sconfig/NAME.", schedulesPath)
			}
			return s.printColumns(rows, []column{
				{"Name", "name"}, {"Last Snapshot", "last_snapshot_start"}, {"Failures", "consecutive_errors"},
				{"URL", "last_snapshot_url"}, {"Error", "last_snapshot_error"},
			})
		})
	c.Long = "Show the last verified snapshot of each schedule, and its failures since then. " +
		"Schedules are written with `grove write " + schedulesPath + "config/NAME`."
	return c
}

// readSchedules returns the status of each schedule, with its name.
func (s *session) readSchedules() ([]any, error) {
	rows := []any{}
	a, err := s.client.Call(s.ctx, "LIST", schedulesPath+"config", nil, nil)
	if hasStatus(err, http.StatusNotFound) {
		return rows, nil
	}
	var list struct{ Keys []string }
	if err == nil {
		err = a.DecodeData(&list)
	}
	if err != nil {
		return nil, err
	}
	for _, name := range list.Keys {
		a, err := s.client.Call(s.ctx, http.MethodGet, schedulesPath+"status/"+name, nil, nil)
		status := map[string]any{"name": name}
		if err == nil {
			err = a.DecodeData(&status)
		}
		if err != nil {
			return nil, err
		}
		rows = append(rows, status)
	}
	return rows, nil
}

package cli

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/cmd/grove/top"
	"github.com/tokengrove/grove/cmd/grove/view"
)

// newStatus uses Vault's exit codes: 0 for a cluster member, 2 for a node that is sealed or
// waits for init or join, 1 on errors.
func newStatus(env *process.Env) *cobra.Command {
	var health bool
	c := clientCommand(env, "status", "Show the status of the node and its cluster", cobra.NoArgs, func(s *session, _ []string) error {
		whole, rows, err := s.status()
		var exit *process.ExitError
		if errors.As(err, &exit) {
			return process.Exit(1, exit.Err)
		}
		if err != nil {
			return err
		}
		if !waitsForKeyService(whole) {
			rows = append(rows, s.memoryStatusRows()...)
		}
		if err := s.print.Object(whole, rows); err != nil {
			return err
		}
		if health {
			return checkHealth(whole)
		}
		if sealed, _ := whole["sealed"].(bool); sealed {
			return process.Exit(2, nil)
		}
		return nil
	})
	c.Flags().BoolVar(&health, "health", false, "for health checks: exit code 0 if a leader is known, or the node is waiting for init or join; 2 if not")
	return c
}

// checkHealth fails for a node that was removed from its cluster, is sealed or knows no leader. A
// node that waits for init or join is healthy.
func checkHealth(status map[string]any) error {
	removed, _ := status["removed_from_cluster"].(bool)
	sealed, _ := status["sealed"].(bool)
	self, _ := status["is_self"].(bool)
	leader, _ := status["leader_address"].(string)
	switch {
	case removed:
		return process.Exit(2, errors.New("the node was removed from its cluster"))
	case waitsForKeyService(status):
		return process.Exit(2, errors.New("the node is sealed"))
	case !sealed && !self && leader == "":
		return process.Exit(2, errors.New("the node knows no leader"))
	}
	return nil
}

// waitsForKeyService tells a sealed node from one that only waits for init or join. The former says
// why in a warning.
func waitsForKeyService(status map[string]any) bool {
	return status["sealed"] == true && status["warnings"] != nil
}

func (s *session) status() (map[string]any, []output.Row, error) {
	a, err := s.get("checking seal status", "sys/seal-status")
	if err != nil {
		return nil, nil, err
	}
	whole := a.Fields
	rows := []output.Row{
		{Key: "Seal Type", Value: whole["type"]},
		{Key: "Initialized", Value: whole["initialized"]},
		{Key: "Sealed", Value: whole["sealed"]},
		{Key: "Total Shares", Value: whole["n"]},
		{Key: "Threshold", Value: whole["t"]},
	}
	if whole["initialized"] == true && whole["sealed"] == true && !waitsForKeyService(whole) {
		rows = append(rows, output.Row{Key: "Unseal Progress", Value: fmt.Sprintf("%v/%v", whole["progress"], whole["t"])})
	}
	rows = append(rows, output.Row{Key: "Version", Value: whole["version"]}, output.Row{Key: "Storage Type", Value: whole["storage_type"]})
	if sealed, _ := whole["sealed"].(bool); sealed {
		return whole, append(rows, output.Row{Key: "HA Enabled", Value: true}), nil
	}
	l, err := s.get("checking leader status", "sys/leader")
	if err != nil {
		return nil, nil, err
	}
	maps.Copy(whole, l.Fields)
	return whole, slices.Concat(rows, clusterRows(whole), s.versionRows(whole)), nil
}

// versionRows adds Grove's own versions to whole, and returns their rows. Vault and earlier
// releases report none, so a failure is no error.
func (s *session) versionRows(whole map[string]any) (rows []output.Row) {
	if version, _ := whole["version"].(string); !strings.Contains(version, "+grove.") {
		return nil
	}
	a, err := s.get("checking the versions", "sys/grove/cluster")
	if err != nil {
		return nil
	}
	for _, c := range []column{{"Grove Version", "grove_version"}, {"Cluster Version", "cluster_version"}, {"Max Cluster Version", "max_cluster_version"}} {
		if value, ok := a.Fields[c.key]; ok {
			whole[c.key] = value
			rows = append(rows, output.Row{Key: c.head, Value: value})
		}
	}
	return rows
}

func clusterRows(whole map[string]any) (rows []output.Row) {
	rows = append(rows, output.Row{Key: "Cluster Name", Value: whole["cluster_name"]},
		output.Row{Key: "Cluster ID", Value: whole["cluster_id"]},
		output.Row{Key: "Removed From Cluster", Value: whole["removed_from_cluster"]},
		output.Row{Key: "HA Enabled", Value: whole["ha_enabled"]},
		output.Row{Key: "HA Cluster", Value: orNone(whole["leader_cluster_address"])})
	if self, _ := whole["is_self"].(bool); self {
		rows = append(rows, output.Row{Key: "HA Mode", Value: "active"},
			output.Row{Key: "Active Since", Value: whole["active_time"]})
	} else {
		rows = append(rows, output.Row{Key: "HA Mode", Value: "standby"},
			output.Row{Key: "Active Node Address", Value: orNone(whole["leader_address"])})
	}
	return append(rows, output.Row{Key: "Raft Committed Index", Value: whole["raft_committed_index"]},
		output.Row{Key: "Raft Applied Index", Value: whole["raft_applied_index"]})
}

func orNone(v any) any {
	if v == nil || v == "" {
		return "<none>"
	}
	return v
}

func newEvents(env *process.Env) *cobra.Command {
	var filter, types, after string
	c := clientCommand(env, "events", "Follow the events of tokens, leases and leaders", cobra.NoArgs, func(s *session, _ []string) error {
		filter, err := s.withoutTokens(filter)
		if err != nil {
			return err
		}
		return s.client.Subscribe(s.ctx, client.Subscription{
			Query:   queryOf(map[string]string{"filter": filter, "types": types, "after": after}),
			OnEvent: s.printEvent,
			OnState: func(lost error) {
				if lost != nil {
					fmt.Fprintln(env.Stderr, "Reconnecting:", output.SingleLine(lost.Error()))
				} else {
					fmt.Fprintln(env.Stderr, "Waiting for events")
				}
			},
		})
	})
	c.Long = "Print events as they happen; JSON has one event per line. After a lost connection, the command resumes where it stopped. It fails if the server no longer has the missed events. On a terminal, long lines are cut; a pipe gets them whole."
	c.Flags().StringVar(&filter, "filter", "", filterUsage)
	c.Flags().StringVar(&types, "types", "", "event types, separated by commas (default: all)")
	c.Flags().StringVar(&after, "after", "", "start after this event ID or log index (default: now)")
	return c
}

func (s *session) printEvent(e client.Event) error {
	if !s.print.ForHumans() {
		return s.print.Record(e.Data)
	}
	line, err := view.Event(e.Data, s.print.Width)
	if err != nil {
		return err
	}
	return s.print.Lines(line)
}

func newTop(env *process.Env) *cobra.Command {
	var cfg top.Config
	c := clientCommand(env, "top", "Watch nodes, rates, queues and events", cobra.NoArgs, func(s *session, _ []string) (err error) {
		if cfg.Filter, err = s.withoutTokens(cfg.Filter); err != nil {
			return err
		}
		if s.print.Width == 0 || !s.print.ForHumans() {
			return top.PrintOnce(s.ctx, s.client, cfg, s.print)
		}
		return top.Run(s.ctx, s.client, cfg)
	})
	c.Long = "Watch nodes, rates, queues and recent events. Space pauses and q quits. Without a terminal, or with -format or -field, the command prints the figures of one interval."
	c.Flags().DurationVar(&cfg.Interval, "interval", time.Second, "time between updates")
	c.Flags().StringVar(&cfg.Filter, "filter", "", "show only the events of these tokens; see grove token list -help")
	return c
}

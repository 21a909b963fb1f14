package cli

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
)

// newStatus uses Vault's exit codes: 0 for a cluster member, 2 for a node that is sealed or
// waits for init or join, 1 on errors.
func newStatus(env *process.Env) *cobra.Command {
	var health bool
	c := clientCommand(env, "status", "Show the status of the node and its cluster",
		cobra.NoArgs, func(s *session, _ []string) error {
			whole, rows, err := s.status()
			if exit, ok := errors.AsType[*process.ExitError](err); ok {
				return process.Exit(1, exit.Err)
			}
			if err != nil {
				return err
			}
			if !isSealedMember(whole) {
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
	c.Flags().BoolVar(&health, "health", false,
		"for health checks: exit code 2 if the node is sealed or removed, knows no leader, "+
			"or cannot serve while others can; otherwise 0")
	return c
}

// checkHealth fails for a node that was removed from its cluster, is sealed, knows no leader or
// names another problem. A node that waits for init or join passes. So does a problem that all nodes
// share, because Swarm and ECS replace the containers that fail, and proxies hide them.
func checkHealth(status map[string]any) error {
	removed, _ := status["removed_from_cluster"].(bool)
	sealed, _ := status["sealed"].(bool)
	self, _ := status["is_self"].(bool)
	leader, _ := status["leader_address"].(string)
	reason, _ := status["unhealthy_reason"].(string)
	switch {
	case removed:
		return process.Exit(2, errors.New("the node was removed from its cluster"))
	case isSealedMember(status):
		return process.Exit(2, errors.New("the node is sealed"))
	case !sealed && reason != "" && status["common_outage"] != true:
		return process.Exit(2, errors.New(reason))
	case !sealed && !self && leader == "":
		return process.Exit(2, errors.New(cmp.Or(reason, "the node knows no leader")))
	}
	return nil
}

// isSealedMember tells a sealed node from one that only waits for init or join.
func isSealedMember(status map[string]any) bool {
	return waitsForKeyService(status) || status["sealed"] == true && status["sealed_by_keys"] == true
}

// waitsForKeyService recognizes such a node by the warning with the reason.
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
	nonce, _ := whole["nonce"].(string) // set while a node holds keys, also for a restored snapshot
	if nonce != "" || whole["initialized"] == true && whole["sealed"] == true && !waitsForKeyService(whole) {
		rows = append(rows, output.Row{
			Key: "Unseal Progress", Value: fmt.Sprintf("%v/%v", whole["progress"], whole["t"]),
		},
			output.Row{Key: "Unseal Nonce", Value: nonce})
	}
	rows = append(rows, output.Row{Key: "Version", Value: whole["version"]}, output.Row{
		Key: "Storage Type", Value: whole["storage_type"],
	})
	if sealed, _ := whole["sealed"].(bool); sealed {
		return whole, append(rows, output.Row{Key: "HA Enabled", Value: true}), nil
	}
	l, err := s.get("checking leader status", "sys/leader")
	if err != nil {
		return nil, nil, err
	}
	maps.Copy(whole, l.Fields)
	return whole, slices.Concat(rows, clusterRows(whole), s.groveRows(whole)), nil
}

// groveRows adds Grove's own versions and the node's problem to whole, and returns their rows. Vault and
// earlier releases report none, so a failure is no error.
func (s *session) groveRows(whole map[string]any) (rows []output.Row) {
	if version, _ := whole["version"].(string); !strings.Contains(version, "+grove.") {
		return nil
	}
	a, err := s.get("checking the versions", "sys/grove/cluster")
	if err != nil {
		return nil
	}
	for _, c := range []column{
		{"Grove Version", "grove_version"}, {"Cluster Version", "cluster_version"},
		{"Max Cluster Version", "max_cluster_version"},
		{"Redundancy Zone", "redundancy_zone"},
		{"Unhealthy Cause", "unhealthy_cause"}, {"Unhealthy Reason", "unhealthy_reason"},
		{"Common Outage", "common_outage"}, {"Rehearsal", "rehearsal"}, {"Restored Copy", "copy"},
	} {
		if value, ok := a.Fields[c.key]; ok {
			whole[c.key] = value
			rows = append(rows, output.Row{Key: c.head, Value: value})
		}
	}
	if role, _ := a.Fields["role"].(string); role != "" && role != "primary" {
		whole["role"], rows = role, append(rows, output.Row{Key: "Role", Value: role})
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

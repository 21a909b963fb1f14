package cli

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
)

const (
	autopilotConfig = "sys/storage/raft/autopilot/configuration"
	autopilotState  = "sys/storage/raft/autopilot/state"
)

func newRaftAutopilot(env *process.Env) *cobra.Command {
	return group("autopilot", "Inspect and configure autopilot",
		newAutopilotGet(env), newAutopilotSet(env), newAutopilotState(env))
}

func newAutopilotGet(env *process.Env) *cobra.Command {
	return clientCommand(env, "get-config", "Show the configuration of the autopilot",
		cobra.NoArgs, func(s *session, _ []string) error {
			a, err := s.get("reading the configuration of the autopilot", autopilotConfig)
			if err != nil {
				return err
			}
			d := a.Data()
			return s.print.Object(d, []output.Row{
				{Key: "Cleanup Dead Servers", Value: d["cleanup_dead_servers"]},
				{Key: "Last Contact Threshold", Value: d["last_contact_threshold"]},
				{Key: "Dead Server Last Contact Threshold", Value: d["dead_server_last_contact_threshold"]},
				{Key: "Server Stabilization Time", Value: d["server_stabilization_time"]},
				{Key: "Min Quorum", Value: d["min_quorum"]},
				{Key: "Max Trailing Logs", Value: d["max_trailing_logs"]},
				{Key: "Disable Upgrade Migration", Value: d["disable_upgrade_migration"]},
			})
		})
}

// autopilotFlags are the flags of `grove operator raft autopilot set-config`.
type autopilotFlags struct {
	cleanup                   bool
	lastContact, dead, stable time.Duration
	trailing, quorum          uint64
}

func newAutopilotSet(env *process.Env) *cobra.Command {
	f := &autopilotFlags{}
	c := clientCommand(env, "set-config", "Change the configuration of the autopilot",
		cobra.NoArgs, f.run)
	c.Long = "Change the configuration of the autopilot, for all nodes. Omitted settings are unchanged."
	fl := c.Flags()
	fl.BoolVar(&f.cleanup, "cleanup-dead-servers", false,
		"remove dead servers from the cluster; needs -min-quorum of at least 3")
	fl.DurationVar(&f.lastContact, "last-contact-threshold", 0,
		"time without contact after which a server is unhealthy")
	fl.DurationVar(&f.dead, "dead-server-last-contact-threshold",
		0, "time without contact after which a server is dead; at least 1m")
	fl.Uint64Var(&f.trailing, "max-trailing-logs", 0, "how many log entries a healthy server may be behind")
	fl.Uint64Var(&f.quorum, "min-quorum", 0, "minimum number of voters to keep when removing dead servers")
	fl.DurationVar(&f.stable, "server-stabilization-time",
		0, "how long a server must be healthy before it becomes a voter")
	return c
}

// run sends the flags that were given.
func (f *autopilotFlags) run(s *session, _ []string) error {
	body := map[string]any{}
	for flag, v := range map[string]any{
		"cleanup-dead-servers": f.cleanup, "last-contact-threshold": f.lastContact.String(),
		"dead-server-last-contact-threshold": f.dead.String(),
		"max-trailing-logs":                  f.trailing, "min-quorum": f.quorum,
		"server-stabilization-time": f.stable.String(),
	} {
		if s.flags.Changed(flag) {
			body[strings.ReplaceAll(flag, "-", "_")] = v
		}
	}
	_, err := s.post("changing the configuration of the autopilot", autopilotConfig, body)
	return err
}

func newAutopilotState(env *process.Env) *cobra.Command {
	return clientCommand(env, "state", "Show the health of all members as seen by the leader",
		cobra.NoArgs, func(s *session, _ []string) error {
			a, err := s.get("checking the state of the autopilot", autopilotState)
			if err != nil {
				return err
			}
			d := a.Data()
			if !s.print.ForHumans() {
				return s.print.Object(d, nil)
			}
			return s.printLine("%s", autopilotText(d))
		})
}

// autopilotText formats the autopilot state like Vault's CLI.
func autopilotText(d map[string]any) string {
	var b strings.Builder
	line := func(indent, width int, key string, v any) {
		fmt.Fprintf(&b, "%*s%-*s%s\n", indent, "", width-indent, key+":", output.SingleLine(output.Text(v)))
	}
	line(0, 30, "Healthy", d["healthy"])
	line(0, 30, "Failure Tolerance", d["failure_tolerance"])
	zones, _ := d["redundancy_zones"].(map[string]any)
	if len(zones) > 0 {
		line(0, 30, "Optimistic Failure Tolerance", d["optimistic_failure_tolerance"])
	}
	if critical, ok := d["critical_zones"].([]any); ok {
		line(0, 30, "Survives the Loss of a Zone", len(critical) == 0)
	}
	line(0, 30, "Leader", d["leader"])
	if version, ok := d["cluster_version"]; ok {
		line(0, 30, "Cluster Version", version)
	}
	names := func(head, key string, always bool) {
		list, _ := d[key].([]any)
		if len(list) == 0 && !always {
			return
		}
		b.WriteString(head + ":\n")
		for _, id := range list {
			fmt.Fprintf(&b, "   %s\n", output.Text(id))
		}
	}
	names("Voters", "voters", true)
	names("Non Voters", "non_voters", false)
	names("Critical Zones", "critical_zones", false)
	names("Cleaned Up", "cleaned_up", false)
	b.WriteString("Servers:\n")
	servers, _ := d["servers"].(map[string]any)
	for _, id := range slices.Sorted(maps.Keys(servers)) {
		sv, _ := servers[id].(map[string]any)
		fmt.Fprintf(&b, "   %s\n", id)
		for _, f := range []column{{"Name", "name"}, {"Address", "address"}, {"Status", "status"},
			{"Node Status", "node_status"},
			{"Healthy", "healthy"}, {"Last Contact", "last_contact"}, {"Last Term", "last_term"},
			{"Last Index", "last_index"},
			{"Version", "version"}, {"Node Type", "node_type"}} {
			line(6, 23, f.head, sv[f.key])
		}
		for _, f := range []column{
			{"Redundancy Zone", "redundancy_zone"}, {"Round Trip", "round_trip"}, {"Problem", "unhealthy_reason"},
		} {
			if value, ok := sv[f.key]; ok {
				line(6, 23, f.head, value)
			}
		}
		if version := sv["max_cluster_version"]; version != nil {
			line(6, 23, "Supports", "cluster version "+output.Text(version))
		}
	}
	if len(zones) > 0 {
		b.WriteString("Redundancy Zones:\n")
	}
	for _, name := range slices.Sorted(maps.Keys(zones)) {
		z, _ := zones[name].(map[string]any)
		fmt.Fprintf(&b, "   %s\n", output.SingleLine(name))
		for _, f := range []column{{"Servers", "servers"}, {"Voters", "voters"}, {"Failure Tolerance", "failure_tolerance"}} {
			line(6, 25, f.head, z[f.key])
		}
	}
	return strings.TrimSuffix(b.String(), "\n")
}

package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// helpGroup lists the commands of one job, the usual ones first.
type helpGroup struct {
	title    string
	commands []string
}

// helpGroups divides the long lists of commands. The key is the path of their parent, without "grove".
var helpGroups = map[string][]helpGroup{
	"": {
		{"Tokens", []string{"token", "login", "unwrap", "print", "events"}},
		{"Access", []string{"policy", "auth", "identity", "mfa", "access", "namespace"}},
		{"Customers and limits", []string{"customer", "quota"}},
		{"Secrets and certificates", []string{"kv", "secrets", "lease", "transit", "certificate", "pki", "ssh", "plugin"}},
		{"Applications", []string{"run", "agent", "proxy"}},
		{"After a theft or a mistake", []string{"incident", "undo", "audit"}},
		{"Running a cluster", []string{"server", "validate", "operator", "migrate"}},
		{"Watching a cluster", []string{"status", "top", "monitor", "debug", "bench"}},
		{"Any path of the API", []string{"read", "write", "list", "patch", "delete", "path-help"}},
		{"This program", []string{"version", "completion"}},
	},
	"operator": {
		{"Checks", []string{"diagnose", "slow-requests", "check", "usage"}},
		{"Nodes", []string{"init", "join-token", "raft", "step-down", "rotate-ca"}},
		{"Recovery", []string{"archive", "standby", "take-over", "generate-root"}},
		{"Seal and keys", []string{
			"seal-status", "unseal", "seal", "rekey", "key-status", "rotate", "seal-key", "rotate-seal-key",
		}},
		{"Settings", []string{"memory", "switch"}},
	},
}

// taughtInstead maps a command to another one that does the same job. The first one keeps working for scripts
// and for users of Vault, but the lists of the help omit it.
var taughtInstead = map[string]string{
	"identity lookup":      "identity show",
	"kv metadata delete":   "kv erase",
	"operator delegation":  "operator switch",
	"operator members":     "operator raft list-peers",
	"operator rotate-keys": "operator rekey",
}

// shortPath returns the path of a command without the name of the program.
func shortPath(c *cobra.Command) string {
	_, path, _ := strings.Cut(c.CommandPath(), " ")
	return path
}

// writeCommandList lists the subcommands of c by job. Those without a group come last.
func writeCommandList(w io.Writer, c *cobra.Command) {
	rest := slices.DeleteFunc(slices.Clone(c.Commands()), func(sub *cobra.Command) bool {
		return !sub.IsAvailableCommand() || taughtInstead[shortPath(sub)] != ""
	})
	for _, g := range helpGroups[shortPath(c)] {
		var members []*cobra.Command
		for _, name := range g.commands {
			if i := slices.IndexFunc(rest, func(sub *cobra.Command) bool { return sub.Name() == name }); i >= 0 {
				members = append(members, rest[i])
				rest = slices.Delete(rest, i, i+1)
			}
		}
		writeCommands(w, g.title, members)
	}
	writeCommands(w, "Commands", rest)
}

func writeCommands(w io.Writer, title string, commands []*cobra.Command) {
	if len(commands) > 0 {
		fmt.Fprintf(w, "\n%s:\n", title)
	}
	for _, c := range commands {
		fmt.Fprintf(w, "  %-*s  %s\n", c.NamePadding(), c.Name(), c.Short)
	}
}

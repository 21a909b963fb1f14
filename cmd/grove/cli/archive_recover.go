package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/process"
)

// recovery describes a subcommand of `grove operator archive recover`.
type recovery struct {
	kind, argument, short string
	flags                 []recoveryFlag
	takesDestination      bool
}

// recoveryFlag is a boolean field of the API, with a hyphen for its underscore.
type recoveryFlag struct{ name, usage string }

var recoveries = []recovery{
	{"secrets", "path", "Bring back a KV secret, or a folder if PATH ends in a slash", []recoveryFlag{
		{"overwrite", "write the former value over a secret that has another one by now"},
	}, true},
	{"policy", "name", "Bring back a policy", []recoveryFlag{{"overwrite", "replace the present policy"}}, false},
	{"role", "path", "Bring back a role, such as auth/token/roles/ci or auth/approle/role/web", []recoveryFlag{
		{"overwrite", "replace the present role"},
		{"revive-credentials", "confirm that logins with the role work again"},
	}, false},
	{"mount", "path", "Bring back a disabled mount with its content", []recoveryFlag{
		{"revive-credentials", "confirm that the users and secret IDs of a login method work again"},
		{"skip-groups", "go on without the external groups that were deleted, unlinked or linked elsewhere since"},
	}, true},
}

func newArchiveRecover(env *process.Env) *cobra.Command {
	c := group("recover", "Bring back one thing as it was at a moment, and leave all else as it is")
	for _, r := range recoveries {
		c.AddCommand(r.command(env))
	}
	return c
}

func (r recovery) command(env *process.Env) *cobra.Command {
	var moment momentFlags
	var to string
	flags := map[string]*bool{}
	c := clientCommand(env, r.kind+" "+strings.ToUpper(r.argument), r.short, cobra.ExactArgs(1),
		func(s *session, args []string) error {
			body := map[string]any{r.argument: args[0]}
			if moment.addTo(body); s.flags.Changed("to") {
				body["to"] = to
			}
			for name, set := range flags {
				body[strings.ReplaceAll(name, "-", "_")] = *set
			}
			inRoot := *s // only the root namespace has the archive
			if path := s.client.Namespace(); path != "" {
				body["namespace"], inRoot.client = path, s.client.InNamespace("")
			}
			a, err := inRoot.replay("recovering "+args[0], "recover/"+r.kind, body)
			if err != nil {
				return err
			}
			if r.kind != "secrets" || !s.print.ForHumans() {
				return s.print.Response(a)
			}
			return s.printRecoveredSecrets(a.Data())
		})
	c.Long = r.short + ", as it was at a moment of the archive. Nothing else changes, and nothing that exists is " +
		"replaced unless a flag says so. It needs a root token, also with -namespace."
	moment.register(c, true)
	for _, f := range append([]recoveryFlag{
		{"dry-run", "show what would come back, and change nothing"},
		{"allow-gaps", "go on if the archive lacks some writes after the moment"},
	}, r.flags...) {
		flags[f.name] = c.Flags().Bool(f.name, false, f.usage)
	}
	if r.takesDestination {
		c.Flags().StringVar(&to, "to", "", "bring it back at this path instead of its former one")
	}
	return c
}

// printRecoveredSecrets prints a row for each secret that differs from the moment, and then their numbers.
func (s *session) printRecoveredSecrets(data map[string]any) error {
	var rows []any
	counts := map[string]int{}
	for _, effect := range []string{"recovered", "overwritten", "skipped", "unreadable"} {
		paths, _ := data[effect].([]any)
		counts[effect] = len(paths)
		for _, path := range paths {
			rows = append(rows, map[string]any{"path": path, "effect": effect})
		}
	}
	if len(rows) > 0 {
		if err := s.printColumns(rows, []column{{"Secret", "path"}, {"Effect", "effect"}}); err != nil {
			return err
		}
	}
	verdict := "Success!"
	if data["dry_run"] == true {
		verdict = "Dry run, nothing was changed."
	}
	unreadable := ""
	if n := counts["unreadable"]; n > 0 {
		unreadable = fmt.Sprintf(" Former values that stay destroyed or deleted: %d.", n)
	}
	return s.printLine("\n%s From the state of %v: %d recovered, %d overwritten, %d skipped, %v unchanged.%s",
		verdict, data["time"], counts["recovered"], counts["overwritten"], counts["skipped"], data["unchanged"], unreadable)
}

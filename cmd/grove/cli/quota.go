package cli

import (
	"fmt"
	"math"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/process"
)

const quotasPath = "sys/quotas/"

// quotaType describes the commands of one type of quotas.
type quotaType struct {
	name    string // the segment below quotasPath, and the name of the command
	noun    string
	columns []column // of the list, after name, path and role
	keys    string   // explains the keys of a write
}

func rateLimitQuotas() quotaType {
	return quotaType{
		name: "rate-limit", noun: "rate limit quota",
		columns: []column{{"Rate", "rate"}, {"Seconds", "interval"}, {"Group By", "group_by"}},
		keys: "It admits rate=N requests in each interval=DURATION, which is 1s by default. path is a mount, " +
			"a path below one, or a path below app/ " +
			"for gateways; a final * makes it a prefix, and a new quota without it is global. " +
			"group_by tells which requests count together: ip, none, " +
			"entity_then_ip, token_then_ip, tree_then_ip, or meta_then_ip with meta_key=KEY. " +
			"The other keys are role, secondary_rate and block_interval. " +
			"With path, the command replaces the quota. Without path, it changes only the given keys.",
	}
}

func newQuota(env *process.Env) *cobra.Command {
	var commands []*cobra.Command
	for _, t := range []quotaType{rateLimitQuotas(), leaseCountQuotas()} {
		commands = append(commands, group(t.name, "List, read, write and delete "+t.noun+"s",
			t.newList(env), t.newRead(env), t.newWrite(env), t.newDelete(env)))
	}
	return group("quota", "Limit what clients consume", append(commands, newQuotaConfig(env))...)
}

// quotaNameArg accepts a name that is one segment of a path, followed by at most more arguments.
func quotaNameArg(more int) cobra.PositionalArgs {
	return func(_ *cobra.Command, args []string) error {
		if len(args) == 0 || len(args) > 1+more || strings.Trim(args[0], ".") == "" ||
			strings.ContainsAny(args[0], "/=") {
			return fmt.Errorf("got the arguments %q, want the name of a quota first, without slashes and equals signs",
				args)
		}
		return nil
	}
}

func (t quotaType) path(name string) string { return quotasPath + t.name + "/" + name }

func (t quotaType) newList(env *process.Env) *cobra.Command {
	c := clientCommand(env, "list", "List the "+t.noun+"s", cobra.NoArgs, func(s *session, _ []string) error {
		a, err := s.list("listing quotas", t.path(""), nil)
		if err != nil {
			return replaceNotFound(err, "no %ss", t.noun)
		}
		if !s.print.ForHumans() {
			return s.print.Response(a)
		}
		names, _ := a.Data()["keys"].([]any)
		info, _ := a.Data()["key_info"].(map[string]any)
		columns := append([]column{{"Name", "name"}, {"Path", "path"}, {"Role", "role"}}, t.columns...)
		var rows []any
		for _, name := range names {
			row, readable := info[fmt.Sprint(name)].(map[string]any)
			switch {
			case !readable:
				row = map[string]any{"name": name}
			case row["path"] == "":
				row["path"] = "(global)"
			}
			for _, col := range columns {
				if row[col.key] == nil {
					row[col.key] = ""
				}
			}
			rows = append(rows, row)
		}
		return s.printColumns(rows, columns)
	})
	c.Long = "List the " + t.noun + "s with their paths and limits. A quota that you may not read shows only its name."
	return c
}

func (t quotaType) newRead(env *process.Env) *cobra.Command {
	c := clientCommand(env, "read NAME", "Show a "+t.noun, quotaNameArg(0), func(s *session, args []string) error {
		a, err := s.get("reading the quota", t.path(args[0]))
		if err != nil {
			return replaceNotFound(err, "no %s is named %q", t.noun, args[0])
		}
		return s.print.Response(a)
	})
	c.Long = "Show all fields of a " + t.noun + "."
	return c
}

func (t quotaType) newWrite(env *process.Env) *cobra.Command {
	c := clientCommand(env, "write NAME KEY=VALUE…", "Create or change a "+t.noun,
		quotaNameArg(math.MaxInt16), func(s *session, args []string) error {
			return s.writeFields(t.path(args[0]), args[1:], "Success! Wrote "+t.noun+": "+args[0])
		})
	c.Long = "Create or change a " + t.noun + ". " + t.keys
	return c
}

func (t quotaType) newDelete(env *process.Env) *cobra.Command {
	c := clientCommand(env, "delete NAME", "Delete a "+t.noun, quotaNameArg(0), func(s *session, args []string) error {
		if _, err := s.delete("deleting the quota", t.path(args[0]), nil); err != nil {
			return err
		}
		return s.printLine("Success! Deleted %s (if it existed): %s", t.noun, args[0])
	})
	c.Long = "Delete a " + t.noun + ". No quota refuses this command."
	return c
}

func newQuotaConfig(env *process.Env) *cobra.Command {
	c := clientCommand(env, "config [KEY=VALUE…]", "Show or change the settings of all rate limits",
		cobra.ArbitraryArgs, func(s *session, args []string) error {
			if len(args) > 0 {
				return s.writeFields(quotasPath+"config", args, "Success! Changed the settings of rate limits")
			}
			return s.printResponse(s.get("reading the settings of rate limits", quotasPath+"config"))
		})
	c.Long = "Show the settings of all rate limit quotas, or change the given keys: " +
		"enable_rate_limit_response_headers, " +
		"enable_rate_limit_audit_logging and rate_limit_exempt_paths."
	return c
}

// writeFields writes KEY=VALUE arguments, and prints a message of success.
func (s *session) writeFields(path string, args []string, success string) error {
	fields, err := s.parseFields(args)
	if err != nil {
		return err
	}
	if _, err := s.put("writing "+path, path, fields); err != nil {
		return err
	}
	return s.printLine("%s", success)
}

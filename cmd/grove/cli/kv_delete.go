package cli

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/process"
)

func newKVDelete(env *process.Env) *cobra.Command {
	var versions versionList
	c := kvCommand(env, "delete PATH", "Delete a secret, or versions of it",
		cobra.ExactArgs(1), func(s *kvSession, args []string) error {
			if err := refuseFolder(args[0]); err != nil {
				return err
			}
			p, err := s.locateSecret(args[0])
			if err != nil {
				return err
			}
			r := request{action: "deleting " + p.route("data"), method: http.MethodDelete, path: p.route("data")}
			if len(versions) > 0 {
				if !p.versioned {
					return fmt.Errorf("-versions: %s/ is a mount of KV version 1, where a deletion is final; "+
						"nothing was deleted", p.mount)
				}
				r.method, r.path, r.body = http.MethodPut, p.route("delete"), map[string]any{"versions": versions}
			}
			a, err := s.do(r)
			if err != nil {
				return err
			}
			return s.printOutcome(a, deletedMessage, p.route("data"))
		})
	c.Flags().Var(&versions, "versions", "the versions to delete, with commas (default: the current one)")
	return c
}

func newKVUndelete(env *process.Env) *cobra.Command {
	return versionsCommand(env, "undelete", "Make deleted versions of a secret readable again")
}

func newKVDestroy(env *process.Env) *cobra.Command {
	return versionsCommand(env, "destroy", "Erase the values of versions of a secret")
}

// versionsCommand returns a command that sends version numbers to the route of the same name.
func versionsCommand(env *process.Env, verb, short string) *cobra.Command {
	var versions versionList
	c := kvCommand(env, verb+" PATH", short, cobra.ExactArgs(1), func(s *kvSession, args []string) error {
		if len(versions) == 0 {
			return fmt.Errorf(`no versions provided, use the "-versions" flag to specify the version to %s`, verb)
		}
		if err := refuseFolder(args[0]); err != nil {
			return err
		}
		p, err := s.locateVersioned(args[0], verb)
		if err != nil {
			return err
		}
		return s.writeAndPrint(http.MethodPut, p.route(verb), map[string]any{"versions": versions})
	})
	c.Flags().Var(&versions, "versions", "the versions to "+verb+", with commas")
	return c
}

// versionList is the value of -versions, which may be repeated. An empty value is an error, so that
// an unset variable does not select the current version.
type versionList []int

// Set implements pflag.Value.
func (l *versionList) Set(text string) error {
	for part := range strings.SplitSeq(strings.Trim(text, ", "), ",") {
		n, err := strconv.Atoi(strings.TrimSpace(part))
		if err != nil || n < 0 {
			return fmt.Errorf("%q is no version: want numbers with commas, such as 1,3", part)
		}
		*l = append(*l, n)
	}
	return nil
}

// String implements pflag.Value.
func (l *versionList) String() string { return strings.Trim(fmt.Sprint([]int(*l)), "[]") }

// Type implements pflag.Value.
func (*versionList) Type() string { return "list" }

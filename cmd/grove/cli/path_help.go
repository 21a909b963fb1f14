package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/httpapi/helpapi"
)

// newPathHelp returns the command that describes a path. It asks the route of the help, because a
// server of an earlier release would ignore ?help=1 and read the path, which may issue a lease.
func newPathHelp(env *process.Env) *cobra.Command {
	return clientCommand(env, "path-help PATH", "Describe a path of the API, or list the paths below it",
		cobra.ExactArgs(1), func(s *session, args []string) error {
			path := trimPath(args[0])
			a, err := s.get("retrieving the help for "+path, helpapi.Path+path)
			switch {
			case err != nil:
				return err
			case s.print.Field != "":
				return s.print.FieldValue(a.Fields[s.print.Field])
			case !s.print.IsTable():
				return s.print.Encode(a.Fields["openapi"])
			}
			text, _ := a.Fields["help"].(string)
			if strings.TrimSpace(text) == "" {
				return process.Exit(2, fmt.Errorf("the server has no help for %s", path))
			}
			return s.printLine("%s", text)
		})
}

package cli

import (
	"cmp"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/httpapi/wire"
)

func newTokenUsage(env *process.Env) *cobra.Command {
	var byAccessor bool
	c := clientCommand(env, "usage [ACCESSOR]", "Show the requests of a token by day (default: the current token)",
		cobra.MaximumNArgs(1), func(s *session, args []string) error {
			a, err := s.readUsage(args, byAccessor)
			if err != nil {
				return err
			}
			return printDecoded(s.print, a, s.printUsage)
		})
	c.Flags().BoolVar(&byAccessor, "accessor", false, "require an accessor; the argument is one in any case")
	return c
}

// readUsage asks as an administrator, and then as the holder of an ancestor or as the owner.
func (s *session) readUsage(args []string, needsAccessor bool) (*client.Response, error) {
	const action = "reading the usage"
	accessor := tokenArg(args)
	switch {
	case len(args) == 0 && !needsAccessor:
		return s.get(action, "sys/grove/usage")
	case !accessorPattern.MatchString(accessor): // a token must not reach a URL
		return nil, errors.New("want an accessor of 24 letters and digits; " +
			"`grove token lookup` shows a token's accessor")
	}
	a, err := s.get(action, "sys/grove/tokens/"+accessor+"/usage")
	if hasStatus(err, http.StatusForbidden) {
		if own, ownErr := s.get(action, "sys/grove/own/tokens/"+accessor+"/usage"); ownErr == nil {
			return own, nil
		}
	}
	return a, err
}

func (s *session) printUsage(u wire.Usage) error {
	if !u.Tracked {
		return process.Exit(2,
			errors.New("the token does not track its usage: create it with -track-usage, "+
				"or with a role that has track_usage=on"))
	}
	rows := []output.Row{
		{Key: "accessor", Value: u.Accessor}, {Key: "allowed", Value: u.Allowed}, {Key: "refused", Value: u.Refused},
	}
	if u.LastRequest != nil {
		rows = append(rows, output.Row{Key: "last_request", Value: u.LastRequest.Format(time.RFC3339)},
			output.Row{Key: "last_address", Value: cmp.Or(u.LastAddress, "unknown")})
	}
	if u.LastVia != "" {
		rows = append(rows, output.Row{Key: "last_via", Value: u.LastVia})
	}
	first := slices.IndexFunc(u.Days, func(d wire.UsageDay) bool { return d.Allowed+d.Refused > 0 })
	if err := s.print.Object(nil, rows); err != nil || first < 0 {
		return err
	}
	var days [][]string
	for _, d := range u.Days[first:] {
		days = append(days, []string{d.Date, strconv.FormatUint(d.Allowed, 10), strconv.FormatUint(d.Refused, 10)})
	}
	return errors.Join(s.printLine(""),
		output.WriteTable(s.env.Stdout, []string{"Day (UTC)", "Allowed", "Refused"}, days))
}

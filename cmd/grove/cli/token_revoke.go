package cli

import (
	"errors"
	"fmt"
	"strings"
	"unicode"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/httpapi/wire"
)

// revokeFlags are the flags of `grove token revoke`.
type revokeFlags struct {
	self, accessor bool
	mode, filter   string
	dryRun, yes    bool
	expect         uint64
}

func newTokenRevoke(env *process.Env) *cobra.Command {
	f := &revokeFlags{}
	c := clientCommand(env, "revoke [TOKEN | ACCESSOR]",
		"Revoke a token, or all that match a filter, with their descendants",
		cobra.MaximumNArgs(1), func(s *session, args []string) error {
			if s.flags.Changed("filter") {
				return f.revokeByFilter(s, args)
			}
			path, body, err := f.request(s, args)
			if err != nil {
				return err
			}
			if f.dryRun {
				return s.printDryRun(path, body)
			}
			if !s.client.PrintsOnly() {
				s.client.SetHeader(wire.DescribeHeader, "survivors")
			}
			a, err := s.put("revoking token", path, body)
			if err != nil {
				return err
			}
			return s.printRevoked(a, "Success! Revoked token (if it existed)")
		})
	c.Long = `Revoke a token, or all that match a filter, with their descendants.

While Grove adopts the tokens of an old server, it also revokes the matching tokens there, with their
children and leases. A dry run and -expect do not count those that are not adopted yet.`
	fl := c.Flags()
	fl.BoolVar(&f.self, "self", false, "revoke the token in use")
	fl.BoolVar(&f.accessor, "accessor", false, "the argument is an accessor")
	fl.StringVar(&f.mode, "mode", "", "orphan: keep the token's children; path: revoke every token issued below a path")
	fl.StringVar(&f.filter, "filter", "", filterUsage)
	fl.BoolVar(&f.dryRun, "dry-run", false, dryRunUsage)
	fl.BoolVar(&f.yes, "yes", false, "with -filter: do not ask for confirmation")
	fl.Uint64Var(&f.expect, "expect", 0,
		"with -filter and -yes: revoke nothing unless this is the number of tokens, with descendants")
	return c
}

// request returns the API path and body for the flags and arguments.
func (f *revokeFlags) request(s *session, args []string) (string, map[string]any, error) {
	id := tokenArg(args)
	switch {
	case s.flags.Changed("expect"):
		return "", nil, errors.New("-expect needs -filter")
	case f.self && (f.accessor || f.mode != ""):
		return "", nil, errors.New("-self cannot be combined with -accessor or -mode")
	case f.self && len(args) > 0:
		return "", nil, errors.New("-self takes no argument")
	case f.self:
		return "auth/token/revoke-self", nil, nil
	case id == "":
		return "", nil, errors.New("want a token, an accessor with -accessor, a path with -mode=path, " +
			"or -filter or -self alone")
	case f.accessor && f.mode != "":
		return "", nil, errors.New("-accessor and -mode are mutually exclusive")
	case f.accessor:
		return "auth/token/revoke-accessor", map[string]any{"accessor": id}, nil
	case f.mode == "path":
		// The final spaces stay, because the name of a mount may end in one.
		prefix := strings.TrimRight(strings.TrimLeftFunc(args[0], unicode.IsSpace), "\t\r\n")
		return "sys/leases/revoke-prefix/" + prefix, nil, nil
	case f.mode == "orphan":
		return "auth/token/revoke-orphan", map[string]any{"token": id}, nil
	case f.mode != "":
		return "", nil, fmt.Errorf("-mode=%s: orphan and path are allowed", f.mode)
	}
	return "auth/token/revoke", map[string]any{"token": id}, nil
}

package cli

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/process"
)

func newLeaseLookup(env *process.Env) *cobra.Command {
	return clientCommand(env, "lookup ID", "Show a lease", cobra.ExactArgs(1), func(s *session, args []string) error {
		body := map[string]any{"lease_id": args[0]}
		return s.printResponse(s.put("looking up lease id "+args[0], "sys/leases/lookup", body))
	})
}

func newLeaseRenew(env *process.Env) *cobra.Command {
	var increment string
	c := clientCommand(env, "renew ID", "Renew a lease", cobra.ExactArgs(1), func(s *session, args []string) error {
		body := map[string]any{"lease_id": args[0]}
		if increment != "" {
			body["increment"] = increment
		}
		return s.printResponse(s.put("renewing "+args[0], "sys/leases/renew", body))
	})
	c.Flags().StringVarP(&increment, "increment", "i", "", "requested TTL")
	return c
}

func newLeaseRevoke(env *process.Env) *cobra.Command {
	var prefix, force, wait, dryRun bool
	c := clientCommand(env, "revoke ID | PREFIX", "Revoke a lease, or all leases with a prefix",
		cobra.ExactArgs(1), func(s *session, args []string) error {
			path := "sys/leases/revoke"
			body := map[string]any{"lease_id": args[0], "sync": wait}
			done := "Success! Revoked lease: %s"
			switch {
			case force && !prefix:
				return errors.New("-force needs -prefix")
			case force:
				path, body, done = "sys/leases/revoke-force/"+args[0], map[string]any{},
					"Success! Force revoked any leases with prefix: %s"
			case prefix:
				path, body, done = "sys/leases/revoke-prefix/"+args[0], map[string]any{"sync": wait},
					"Success! Revoked any leases with prefix: %s"
			}
			if dryRun {
				return s.printDryRun(path, body)
			}
			a, err := s.put("revoking lease "+args[0], path, body)
			if err != nil {
				return err
			}
			return s.printRevoked(a, done, args[0])
		})
	c.Flags().BoolVar(&prefix, "prefix", false, "the argument is a path prefix")
	c.Flags().BoolVarP(&force, "force", "f", false,
		"delete the leases even if their credentials cannot be revoked; requires -prefix")
	c.Flags().BoolVar(&dryRun, "dry-run", false, dryRunUsage)
	c.Flags().BoolVar(&wait, "sync", false, "wait until the external credentials are revoked")
	return c
}

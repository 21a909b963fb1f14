package cli

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/process"
)

func newPrintToken(env *process.Env) *cobra.Command {
	return clientCommand(env, "token", "Print the token in use", cobra.NoArgs, func(s *session, _ []string) error {
		if err := s.client.LoadToken(); err != nil {
			return err
		}
		if name := client.TokenVariable(env); name != "" && s.client.Token == "" {
			return errors.New(emptyVariableRemedy(name))
		}
		if s.client.Token == "" {
			return errors.New("there is no token: run `grove login`, or set GROVE_TOKEN or VAULT_TOKEN")
		}
		return s.printLine("%s", s.client.Token)
	})
}

package cli

import (
	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
)

func newOperatorKeyStatus(env *process.Env) *cobra.Command {
	return clientCommand(env, "key-status", "Show the present data key", cobra.NoArgs,
		func(s *session, _ []string) error { return s.printKeyStatus() })
}

func newOperatorRotate(env *process.Env) *cobra.Command {
	return clientCommand(env, "rotate", "Add a data key", cobra.NoArgs, func(s *session, _ []string) error {
		if _, err := s.put("rotating key", "sys/rotate", nil); err != nil {
			return err
		}
		if s.print.ForHumans() {
			if err := s.printLine("Success! Rotated key\n"); err != nil {
				return err
			}
		}
		return s.printKeyStatus()
	})
}

func (s *session) printKeyStatus() error {
	a, err := s.get("reading key status", "sys/key-status")
	if err != nil {
		return err
	}
	key := a.Data()
	return s.print.Object(key, []output.Row{
		{Key: "Key Term", Value: key["term"]}, {Key: "Install Time", Value: key["install_time"]},
	})
}

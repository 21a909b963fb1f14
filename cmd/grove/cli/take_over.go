package cli

import (
	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/process"
)

func newOperatorTakeOver(env *process.Env) *cobra.Command {
	var yes yesFlag
	c := clientCommand(env, "take-over", "Let a restored copy replace its original",
		cobra.NoArgs, func(s *session, _ []string) error {
			question := "Has the original stopped for good? Otherwise " + s.client.Addr + " locks out its applications."
			if err := yes.confirm(s, question, "nothing was taken over"); err != nil {
				return err
			}
			if _, err := s.put("taking over", "sys/grove/take-over", nil); err != nil {
				return err
			}
			return s.printLine("Success! This cluster now ends all its leases on time, and rotates its passwords.")
		})
	c.Long = "State that the cluster whose snapshot or archive was restored here has stopped for good. " +
		"This cluster then drops the database users of the restored leases that have ended, rotates the static roles, " +
		"sends notices and serves secrets plugins. The command also ends a rehearsal."
	yes.register(c)
	return c
}

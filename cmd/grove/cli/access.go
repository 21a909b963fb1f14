package cli

import (
	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/process"
)

func newAccessGroup(env *process.Env) *cobra.Command {
	commands := []*cobra.Command{newAccessWho(env), newAccessUsed(env), newAccessUnused(env)}
	commands = append(commands, newAccessOffer(env), newAccessRequest(env), newAccessApprove(env), newAccessDeny(env),
		newAccessWithdraw(env), newAccessList(env))
	return group("access", "Review access, and ask for or approve it", commands...)
}

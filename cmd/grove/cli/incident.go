package cli

import (
	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/process"
)

func newIncident(env *process.Env) *cobra.Command {
	return group("incident", "Find, contain and end everything that a stolen login has made", newIncidentReport(env))
}

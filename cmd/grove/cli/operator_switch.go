package cli

import (
	"fmt"
	"net/url"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/httpapi/wire"
)

const switchesPath = "sys/grove/switches"

func newOperatorSwitch(env *process.Env) *cobra.Command {
	return group("switch", "Turn on the stricter rules of later releases in an upgraded cluster",
		clientCommand(env, "list", "List the switches, and what applies now", cobra.NoArgs, listSwitches),
		newSwitchAffected(env),
		clientCommand(env, "enable NAME", "Enforce the rule of a switch, also for existing tokens",
			cobra.ExactArgs(1), setSwitch(true)),
		clientCommand(env, "disable NAME", "Return to the behavior of earlier releases",
			cobra.ExactArgs(1), setSwitch(false)))
}

func switchPath(name string) string { return switchesPath + "/" + name }

func listSwitches(s *session, _ []string) error {
	a, err := s.get("listing the switches", switchesPath)
	if err != nil {
		return err
	}
	return printDecodedData(s.print, a, func(list wire.SwitchList) error {
		var rows [][]string
		for _, sw := range list.Switches {
			rows = append(rows, []string{sw.Name, onOrOff(sw.Enforce), sw.Rule()})
		}
		return output.WriteTable(s.env.Stdout, []string{"Name", "State", "What holds"}, rows)
	})
}

func onOrOff(on bool) string {
	if on {
		return "on"
	}
	return "off"
}

func setSwitch(enforce bool) runFunc {
	return func(s *session, args []string) error {
		if _, err := s.put("changing the switch", switchPath(args[0]), map[string]any{"enforce": enforce}); err != nil {
			return err
		}
		return s.printLine("Success! The switch %s is %s.", args[0], onOrOff(enforce))
	}
}

func newSwitchAffected(env *process.Env) *cobra.Command {
	var limit int
	c := clientCommand(env, "affected NAME", "List the tokens and roles for which a switch makes a difference",
		cobra.ExactArgs(1), func(s *session, args []string) error {
			query := url.Values{"limit": {strconv.Itoa(limit)}}
			a, err := s.getWithQuery("listing the affected objects", switchPath(args[0])+"/affected", query)
			if err != nil {
				return err
			}
			return printDecodedData(s.print, a, s.printSwitchEffects)
		})
	c.Flags().IntVar(&limit, "limit", 1000, "largest number of objects to show")
	return c
}

func (s *session) printSwitchEffects(list wire.SwitchEffects) error {
	if list.Count == 0 {
		return s.printLine("The switch makes no difference for any stored object.")
	}
	var rows [][]string
	for _, e := range list.Objects {
		rows = append(rows, []string{e.Kind, e.ID, e.Name, e.Effect})
	}
	if err := output.WriteTable(s.env.Stdout, []string{"Kind", "ID", "Name", "With the switch on"}, rows); err != nil {
		return err
	}
	summary := fmt.Sprintf("The switch is %s. Affected objects: %d, shown: %d",
		onOrOff(list.Enforce), list.Count, len(rows))
	return s.print.Lines(output.Line{}, output.Line{Text: summary})
}

package cli

import (
	"cmp"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/httpapi/tokenapi"
)

const delegationPath = "sys/grove/delegation"

func newOperatorDelegation(env *process.Env) *cobra.Command {
	return group("delegation", "Decide whether a child may do more than its ancestors",
		clientCommand(env, "status", "Show whether ancestors limit their descendants", cobra.NoArgs, showDelegation),
		newDelegationAffected(env),
		clientCommand(env, "enable", "Let ancestors limit their descendants, including the existing ones",
			cobra.NoArgs, setDelegation(true)),
		clientCommand(env, "disable", "Let a child do what its own policies allow", cobra.NoArgs, setDelegation(false)))
}

func showDelegation(s *session, _ []string) error {
	a, err := s.get("reading the setting", delegationPath)
	if err != nil {
		return err
	}
	return s.print.Object(a.Data(), []output.Row{{Key: "Enforced", Value: a.Data()["enforce"]}})
}

func setDelegation(enforce bool) runFunc {
	return func(s *session, _ []string) error {
		if _, err := s.put("changing the setting", delegationPath, map[string]any{"enforce": enforce}); err != nil {
			return err
		}
		if enforce {
			return s.printLine("Success! A child may now do only what its ancestors may.")
		}
		return s.printLine("Success! A child may now do what its own policies allow. Inline rules still apply.")
	}
}

func newDelegationAffected(env *process.Env) *cobra.Command {
	var limit int
	c := clientCommand(env, "affected", "List the tokens whose policies grant more than an ancestor has",
		cobra.NoArgs, func(s *session, _ []string) error {
			query := url.Values{"limit": {strconv.Itoa(limit)}}
			a, err := s.getWithQuery("listing the affected tokens", delegationPath+"/affected", query)
			if err != nil {
				return err
			}
			return printDecodedData(s.print, a, s.printAffected)
		})
	c.Flags().IntVar(&limit, "limit", 1000, "largest number of tokens to show")
	return c
}

func (s *session) printAffected(list tokenapi.Affected) error {
	if list.Count == 0 {
		return s.printLine("No stored token has more rights than its ancestors.")
	}
	var rows [][]string
	for _, t := range list.Tokens {
		loses := "perhaps some: there are too many rules to compare"
		if t.Path != "" {
			loses = strings.Join(t.Capabilities, ",") + ":" + t.Path
		}
		rows = append(rows, []string{string(t.Accessor), t.DisplayName, cmp.Or(t.Error, loses)})
	}
	head := "Would lose, for example"
	if list.Enforce {
		head = "Has lost, for example"
	}
	if err := output.WriteTable(s.env.Stdout, []string{"Accessor", "Name", head}, rows); err != nil {
		return err
	}
	return s.print.Lines(output.Line{},
		output.Line{Text: fmt.Sprintf("Affected tokens: %d, shown: %d", list.Count, len(rows))})
}

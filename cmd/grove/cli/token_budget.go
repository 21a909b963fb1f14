package cli

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/fsm/token"
)

const budgetsPath = "sys/grove/budgets/"

// budgetFlags are the limits of a token budget. The flags have the names of the API's fields.
type budgetFlags struct {
	flags                    *pflag.FlagSet
	prefix                   string
	requests, tokens         uint64
	refill                   string
	warnPercent, keptPeriods uint64
}

// addBudgetFlags declares the flags with a prefix, which may be empty.
func addBudgetFlags(flags *pflag.FlagSet, prefix string) *budgetFlags {
	f := &budgetFlags{flags: flags, prefix: prefix}
	flags.Uint64Var(&f.requests, prefix+"requests", 0, "requests of all tokens of the budget together; 0: unlimited")
	flags.StringVar(&f.refill, prefix+"refill", "",
		"refill the requests of the budget: never, hour, day or month (UTC)")
	flags.Uint64Var(&f.tokens, prefix+"tokens", 0, "living tokens of the budget, including the first one; 0: unlimited")
	flags.Uint64Var(&f.warnPercent, prefix+"warn-percent", 0, "share of the requests that causes budget.low; needs a refill")
	flags.Uint64Var(&f.keptPeriods, prefix+"kept-periods", 0, "closed periods that stay readable; needs a refill")
	return f
}

// addTo sets the fields of the flags that the user has given.
func (f *budgetFlags) addTo(body map[string]any) {
	for name, value := range map[string]any{
		"requests": f.requests, "refill": f.refill, "tokens": f.tokens,
		"warn-percent": f.warnPercent, "kept-periods": f.keptPeriods,
	} {
		if f.flags.Changed(f.prefix + name) {
			body[strings.ReplaceAll(f.prefix+name, "-", "_")] = value
		}
	}
}

// refuseIgnoredBudget withholds a new token if the server has ignored its budget, as releases before
// 0.5.0 do.
func refuseIgnoredBudget(a *client.Response) error {
	if warnings := output.Text(a.Fields["warnings"]); strings.Contains(warnings, "unrecognized") &&
		strings.Contains(warnings, "budget_") {
		return errors.New("the server does not support budgets, so the new token has none and is not shown: " +
			"upgrade the server first")
	}
	return nil
}

func newTokenBudget(env *process.Env) *cobra.Command {
	var limits *budgetFlags
	var accessor, reset, erasePeriods bool
	c := clientCommand(env, "budget [ID | ACCESSOR]",
		"Show or change a token budget (default: that of the current token)",
		cobra.MaximumNArgs(1), func(s *session, args []string) error {
			body := map[string]any{}
			if limits.addTo(body); reset {
				body["reset"] = true
			}
			if erasePeriods {
				body["erase_periods"] = true
			}
			id, err := s.findBudget(args, accessor, len(body) > 0)
			if err != nil {
				return err
			}
			if len(body) > 0 {
				if _, err := s.put("changing the budget", budgetsPath+id, body); err != nil {
					return err
				}
			}
			a, err := s.get("reading the budget", budgetsPath+id)
			switch {
			case err != nil:
				return err
			case !s.print.ForHumans():
				return s.print.Object(a.Data(), nil)
			}
			if err := s.print.Object(a.Data(), output.BudgetRows(a.Data())); err != nil || a.Data()["periods"] == nil {
				return err
			}
			fmt.Fprintln(s.env.Stdout)
			return s.printColumns(a.Data()["periods"], []column{{"End of Period", "end"}, {"Requests", "requests"}})
		})
	c.Long = "Show the requests and the living tokens that a budget has left, with those of the enclosing budgets. " +
		"A token may always see its own budget, which costs nothing. Other budgets and all changes need sudo. " +
		"Limits that no flag names keep their values, and lower limits end no token."
	limits = addBudgetFlags(c.Flags(), "")
	c.Flags().BoolVar(&reset, "reset", false, "forget the requests that were spent")
	c.Flags().BoolVar(&erasePeriods, "erase-periods", false, "let a lower -kept-periods erase closed periods")
	c.Flags().BoolVar(&accessor, "accessor", false,
		"the argument is the accessor of a token, and names its nearest budget")
	return c
}

// findBudget returns the last segment of the path of the budget that the arguments name.
func (s *session) findBudget(args []string, isAccessor, toChange bool) (string, error) {
	arg := tokenArg(args)
	switch {
	case len(args) == 0 && !isAccessor && !toChange:
		return "self", nil
	case arg == "":
		return "", errors.New("want the ID of a budget, or -accessor with the accessor of one of its tokens")
	case !isAccessor && token.ParseBudgetID(arg) == 0: // a token in its place must not reach a URL
		return "", errors.New("the ID of a budget has 16 hexadecimal digits: use -accessor to name a token")
	case !isAccessor:
		return arg, nil
	}
	a, err := s.put("looking up token", "auth/token/lookup-accessor", map[string]any{"accessor": arg})
	if err != nil {
		return "", err
	}
	budget, ok := a.Data()["budget"].(map[string]any)
	if !ok {
		return "", fmt.Errorf("the token with the accessor %s has no budget", arg)
	}
	return output.Text(budget["id"]), nil
}

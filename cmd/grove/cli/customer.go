package cli

import (
	"errors"
	"fmt"
	"math"
	"net/url"
	"path"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/tokengrove/grove/cmd/grove/process"
)

const (
	customersPath     = "sys/grove/customers"
	plansPath         = "sys/grove/plans"
	customerUsagePath = "sys/grove/customer-usage"
)

func newCustomer(env *process.Env) *cobra.Command {
	return group("customer", "Manage the customers of API keys, their plans and their usage",
		newCustomerSetup(env), newCustomerIssue(env), newCustomerAddKeys(env),
		newCustomerList(env), newCustomerRead(env), newCustomerWrite(env), newCustomerDelete(env), newCustomerUsage(env),
		group("plan", "List, read, write and delete plans",
			newPlanList(env), newPlanRead(env), newPlanWrite(env), newPlanDelete(env)))
}

// nameArg accepts a name that stays the same in a path, followed by at most more arguments.
func nameArg(more int) cobra.PositionalArgs {
	return func(_ *cobra.Command, args []string) error {
		if len(args) == 0 || len(args) > 1+more || args[0] == "" || path.Clean("/"+args[0]) != "/"+args[0] {
			return fmt.Errorf("got the arguments %q, want a name first; put one with spaces in quotes", args)
		}
		return nil
	}
}

func newCustomerList(env *process.Env) *cobra.Command {
	criteria := pflag.NewFlagSet("criteria", pflag.ContinueOnError) // each is a parameter of the API
	criteria.String("search", "", "text in the name, in any letter case")
	criteria.String("plan", "", "only those with this plan")
	criteria.Bool("exhausted", false, "only those without requests left; with =false, only the others")
	criteria.Int("min-used-percent", 0, "only those that have used this share of their requests")
	criteria.String("sort", "name", "order: name, -used or -used_percent")
	criteria.Int("limit", 100, "number of rows to show, at most 1000; 0 only counts")
	criteria.String("after", "", "continue behind the page that has printed this value")
	var all bool
	var filter *pflag.Flag
	c := clientCommand(env, "list", "List and search customers", cobra.NoArgs, func(s *session, _ []string) error {
		if filter.Changed {
			return errors.New("-filter selects tokens, in grove token list: select customers with -search, -plan, " +
				"-exhausted or -min-used-percent")
		}
		return listCustomers(s, queryOfFlags(criteria), all)
	})
	c.Long = "List the customers with their requests in the running month. A limit of 0 is none."
	c.Flags().AddFlagSet(criteria)
	c.Flags().BoolVar(&all, "all", false, "show all matches")
	c.MarkFlagsMutuallyExclusive("all", "limit")
	c.Flags().String("filter", "", "not supported, because filters select tokens")
	filter = c.Flags().Lookup("filter")
	filter.Hidden = true
	return c
}

func listCustomers(s *session, query url.Values, all bool) error {
	a, err := s.readPages(customersPath, "customers", query, all)
	if err != nil {
		return err
	}
	type listing struct {
		Count int64
		Next  string
	}
	return printDecoded(s.print, a, func(page listing) error {
		rows, _ := a.Data()["customers"].([]any)
		return s.printPage(len(rows), pluralize(page.Count, "customer"), page.Next, func() error {
			return s.printColumns(rows, []column{
				{"Name", "name"}, {"Plan", "plan"}, {"Used", "used"}, {"Limit", "requests"}, {"Percent", "used_percent"},
				{"Keys", "keys"},
			})
		})
	})
}

func newCustomerRead(env *process.Env) *cobra.Command {
	return clientCommand(env, "read NAME", "Show a customer with the requests of each month", nameArg(0),
		func(s *session, args []string) error {
			a, err := s.get("reading the customer", customersPath+"/"+args[0])
			if err != nil {
				return replaceNotFound(err, "no customer is named %q", args[0])
			}
			if !s.print.ForHumans() {
				return s.print.Response(a)
			}
			months := a.Data()["months"]
			delete(a.Data(), "months")
			if err := s.print.Response(a); err != nil {
				return err
			}
			fmt.Fprintln(s.env.Stdout)
			return s.printColumns(months, []column{{"Month", "month"}, {"Plan", "plan"}, {"Requests", "requests"}})
		})
}

func newCustomerWrite(env *process.Env) *cobra.Command {
	c := clientCommand(env, "write NAME plan=PLAN", "Create a customer, or change its plan", nameArg(1),
		func(s *session, args []string) error {
			return s.writeFields(customersPath+"/"+args[0], args[1:], "Success! Wrote customer: "+args[0])
		})
	c.Long = "Create a customer, or change its plan. Its keys and the requests of the running month stay as they are."
	return c
}

func newCustomerDelete(env *process.Env) *cobra.Command {
	criteria := pflag.NewFlagSet("criteria", pflag.ContinueOnError)
	criteria.Bool("erase-usage", false, "also if it has recorded requests, which are then missing from all months")
	c := clientCommand(env, "delete NAME", "Delete a customer without keys", nameArg(0),
		func(s *session, args []string) error {
			if _, err := s.delete("deleting the customer", customersPath+"/"+args[0], queryOfFlags(criteria)); err != nil {
				return err
			}
			return s.printLine("Success! Deleted customer (if it existed): %s", args[0])
		})
	c.Flags().AddFlagSet(criteria)
	return c
}

func newCustomerUsage(env *process.Env) *cobra.Command {
	var month string
	var csv bool
	c := clientCommand(env, "usage", "Show the requests of all customers in one month", cobra.NoArgs,
		func(s *session, _ []string) error { return showCustomerUsage(s, month, csv) })
	c.Flags().StringVar(&month, "month", "current", "current, previous, or a month of the UTC calendar such as 2027-01")
	c.Flags().BoolVar(&csv, "csv", false, "print a CSV file for spreadsheets")
	return c
}

func showCustomerUsage(s *session, month string, csv bool) error {
	query := url.Values{"month": {month}}
	if csv {
		query.Set("format", "csv")
	}
	a, err := s.getWithQuery("reading the usage", customerUsagePath, query)
	switch {
	case err != nil:
		return err
	case csv:
		_, err = s.env.Stdout.Write(a.Body)
		return err
	case !s.print.ForHumans():
		return s.print.Response(a)
	}
	d, state := a.Data(), "is not closed yet"
	if d["closed"] == true {
		state = "is closed"
	}
	err = s.printColumns(d["customers"], []column{{"Name", "name"}, {"Plan", "plan"}, {"Requests", "requests"}})
	fmt.Fprintf(s.env.Stderr, "\n%v requests in %v, which %s\n", d["requests"], d["month"], state)
	return err
}

func newPlanList(env *process.Env) *cobra.Command {
	c := clientCommand(env, "list", "List the plans", cobra.NoArgs, func(s *session, _ []string) error {
		a, err := s.get("listing plans", plansPath)
		if err != nil {
			return err
		}
		if !s.print.ForHumans() {
			return s.print.Response(a)
		}
		return s.printColumns(a.Data()["plans"], []column{
			{"Name", "name"}, {"Requests", "requests"}, {"Max Keys", "max_keys"}, {"Rate", "rate"},
			{"Seconds", "rate_interval"}, {"Max Cost", "max_cost"}, {"Warn Percent", "warn_percent"},
			{"Customers", "customers"},
		})
	})
	c.Long = "List the plans with their limits and the number of their customers. A limit of 0 is none."
	return c
}

func newPlanRead(env *process.Env) *cobra.Command {
	return clientCommand(env, "read NAME", "Show a plan", nameArg(0), func(s *session, args []string) error {
		a, err := s.get("reading the plan", plansPath+"/"+args[0])
		if err != nil {
			return replaceNotFound(err, "no plan is named %q", args[0])
		}
		return s.print.Response(a)
	})
}

func newPlanWrite(env *process.Env) *cobra.Command {
	c := clientCommand(env, "write NAME [KEY=VALUE…]", "Create or change a plan", nameArg(math.MaxInt16),
		func(s *session, args []string) error {
			return s.writeFields(plansPath+"/"+args[0], args[1:], "Success! Wrote plan: "+args[0])
		})
	c.Long = "Create a plan, or change the given keys for all its customers at once. Each customer may make " +
		"requests=N in a month, have max_keys=N keys, and make rate=N requests in rate_interval=DURATION, which is " +
		"1s by default. A limit of 0 is none. warn_percent is the share of the requests that causes the event " +
		"budget.low, 80 by default. max_cost is the largest cost of one check, 1 by default."
	return c
}

func newPlanDelete(env *process.Env) *cobra.Command {
	return clientCommand(env, "delete NAME", "Delete a plan that no customer and no role has", nameArg(0),
		func(s *session, args []string) error {
			if _, err := s.delete("deleting the plan", plansPath+"/"+args[0], nil); err != nil {
				return err
			}
			return s.printLine("Success! Deleted plan (if it existed): %s", args[0])
		})
}

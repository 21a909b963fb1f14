package cli

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/cmd/grove/view"
)

const locksPath = "sys/grove/locks/"

// lockFlags are the flags of `grove token lock`.
type lockFlags struct {
	filter, reason, ttl, until string
	descendants, dryRun        bool
	hasDescendants             func() bool // the flag was given
}

func newTokenLock(env *process.Env) *cobra.Command {
	f := &lockFlags{}
	c := clientCommand(env, "lock NAME", "Suspend the tokens that match a filter", lockNameArg, f.run)
	c.Long = "Create or replace a lock. Every node refuses the matching tokens and their descendants, including " +
		"tokens created later, until the lock expires or is removed."
	fl := c.Flags()
	fl.StringVar(&f.filter, "filter", "", filterUsage)
	fl.BoolVar(&f.descendants, "descendants", true,
		"also lock all descendants of the matching tokens; a stored lock with the same filter keeps its choice")
	f.hasDescendants = func() bool { return fl.Changed("descendants") }
	fl.StringVar(&f.reason, "reason", "", "text that refused clients see")
	fl.StringVar(&f.ttl, "ttl", "", "duration of the lock (default: until it is removed)")
	fl.StringVar(&f.until, "until", "", "end of the lock in local time: "+untilForms)
	fl.BoolVar(&f.dryRun, "dry-run", false, dryRunUsage)
	c.MarkFlagsMutuallyExclusive("ttl", "until")
	return c
}

// lockNameArg accepts one argument that stays below locksPath.
func lockNameArg(_ *cobra.Command, args []string) error {
	if len(args) != 1 || strings.Trim(args[0], ".") == "" || strings.Contains(args[0], "/") {
		return fmt.Errorf("got the arguments %q, want one name of a lock, without slashes", args)
	}
	return nil
}

func (f *lockFlags) run(s *session, args []string) error {
	if f.filter == "" {
		return errors.New("-filter is needed: it selects the tokens to lock")
	}
	body := map[string]any{"reason": f.reason}
	if f.hasDescendants() {
		body["descendants"] = f.descendants
	}
	if f.ttl != "" {
		body["ttl"] = f.ttl
	}
	if f.until != "" {
		until, err := parseUntil(f.until, time.Now())
		if err != nil {
			return err
		}
		body["until"] = until.Format(time.RFC3339)
	}
	var err error
	if body["filter"], err = s.withoutTokens(f.filter); err != nil {
		return err
	}
	outcome := "Success! Locked"
	if f.dryRun {
		body["dry_run"], outcome = true, "Would lock"
	}
	a, err := s.put("locking tokens", locksPath+args[0], body)
	if err != nil {
		return err
	}
	return printDecoded(s.print, a, func(l view.Lock) error {
		end := "you run: " + s.command("token unlock") + " " + args[0]
		if !l.ExpireTime.IsZero() {
			end = l.ExpireTime.Local().Format("Monday, 2006-01-02 15:04 MST")
		}
		return s.printLine("%s %s until %s", outcome, pluralize(l.Tokens, "token"), end)
	})
}

const untilForms = `a weekday, today, tomorrow or a date, with an optional time ("monday 09:00"), or RFC 3339`

// parseUntil parses a time in the zone of now. A day without a time means its start, and a weekday
// is the next such day after today.
func parseUntil(text string, now time.Time) (time.Time, error) {
	if t, err := time.Parse(time.RFC3339, text); err == nil {
		return t, nil
	}
	day, clock, hasClock := strings.Cut(strings.ToLower(text), " ")
	if !hasClock {
		clock = "00:00"
	}
	daysAhead := map[string]int{"today": 0, "tomorrow": 1}
	for n := 1; n <= 7; n++ {
		daysAhead[strings.ToLower(now.AddDate(0, 0, n).Weekday().String())] = n
	}
	if n, ok := daysAhead[day]; ok {
		day = now.AddDate(0, 0, n).Format(time.DateOnly)
	}
	t, err := time.ParseInLocation("2006-01-02 15:04", day+" "+clock, now.Location())
	if err != nil {
		return t, fmt.Errorf("-until=%s: want %s; for a duration, use -ttl", text, untilForms)
	}
	return t, nil
}

func newTokenUnlock(env *process.Env) *cobra.Command {
	return clientCommand(env, "unlock NAME", "Remove a lock", lockNameArg, func(s *session, args []string) error {
		if _, err := s.delete("removing the lock", locksPath+args[0], nil); err != nil {
			return err
		}
		return s.printLine("Success! Removed lock: %s", args[0])
	})
}

func newTokenLocks(env *process.Env) *cobra.Command {
	return clientCommand(env, "locks", "List the locks", cobra.NoArgs, func(s *session, _ []string) error {
		a, err := s.list("listing locks", locksPath, nil)
		if err != nil {
			return replaceNotFound(err, "no locks")
		}
		type listing struct {
			Locks map[string]view.Lock `json:"key_info"`
		}
		return printDecoded(s.print, a, func(list listing) error {
			return s.print.Lines(view.Locks(list.Locks, time.Now(), s.print.Width)...)
		})
	})
}

package cli

import (
	"fmt"
	"net/url"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/process"
)

// longPoll is the longest wait of one request. It is below the usual time limits of proxies.
const longPoll = 30 * time.Second

func newKVWait(env *process.Env) *cobra.Command {
	var known int
	var timeout time.Duration
	c := kvCommand(env, "wait PATH", "Wait for the next version of a secret, and print it",
		cobra.ExactArgs(1), func(s *kvSession, args []string) error {
			if timeout < 0 {
				return fmt.Errorf("-timeout=%s: want a positive duration, or 0 for no limit", timeout)
			}
			p, err := s.locateVersioned(args[0], "waiting")
			if err != nil {
				return err
			}
			a, err := s.awaitVersion(p, known, timeout)
			if err != nil {
				return err
			}
			if a == nil || s.client.WrapTTL != "" { // the read explains a removal, or wraps the secret
				if a, err = s.read(p.route("data"), nil); err != nil {
					return err
				}
			}
			return s.printSecret(p, a)
		})
	c.Flags().IntVar(&known, "after-version", -1, "the version that you have; 0: none; -1: the one that is current now")
	c.Flags().DurationVar(&timeout, "timeout", 0, "give up after this time, with exit code 2; 0: never")
	return c
}

// awaitVersion returns the secret as soon as its current version is not the known one, or nil if
// the secret is removed. A negative version stands for the current one.
func (s *kvSession) awaitVersion(p kvPath, known int, timeout time.Duration) (*client.Response, error) {
	var deadline time.Time
	if timeout > 0 {
		deadline = time.Now().Add(timeout)
	}
	poller := s.client.Preparatory()
	if s.client.PrintsOnly() {
		poller = s.client
	}
	poller.ExtendTimeout(longPoll)
	query := func() url.Values {
		if known < 0 {
			return nil
		}
		wait := longPoll
		if timeout > 0 {
			wait = min(wait, max(time.Until(deadline), 0).Truncate(time.Second)+time.Second) // the API counts seconds
		}
		return url.Values{"after_version": {strconv.Itoa(known)}, "wait": {wait.String()}}
	}
	for {
		a, err := s.pollThroughOutages(poller, p.route("data"), query, deadline)
		if err != nil && !isNotFound(err) && !isNotFoundWithContent(a, err) {
			return nil, fmt.Errorf("error waiting for %s: %w", p.route("data"), err)
		}
		current, err := decodeVersion(a)
		switch {
		case err != nil:
			return nil, err
		case known < 0:
			known = current.number
		case current.number == known && timeout > 0 && !time.Now().Before(deadline):
			return nil, process.Exit(2,
				fmt.Errorf("no version after %d at %s within %s", known, p.route("data"), timeout))
		case current.number == known:
		case current.number == 0:
			return nil, nil
		default:
			return a, nil
		}
	}
}

package cli

import (
	"fmt"
	"math"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/httpapi/wire"
)

func newAccessOffer(env *process.Env) *cobra.Command {
	return group("offer", "Offer policies for a limited time, after an approval",
		newOfferWrite(env), newOfferShow(env), newOfferList(env), newOfferDelete(env))
}

// segmentArg accepts one segment of a path, followed by at most more arguments. what names it in the error.
func segmentArg(what string, more int) cobra.PositionalArgs {
	return func(_ *cobra.Command, args []string) error {
		switch {
		case len(args) == 0 || strings.Trim(args[0], ".") == "" || strings.ContainsAny(args[0], "/="):
			return fmt.Errorf("want %s first, without slashes and equals signs", what)
		case len(args) > 1+more:
			return fmt.Errorf("got %d arguments, want only %s; put a text with spaces in quotes", len(args), what)
		}
		return nil
	}
}

func offerArg(more int) cobra.PositionalArgs { return segmentArg("the name of an offer", more) }

func newOfferWrite(env *process.Env) *cobra.Command {
	c := clientCommand(env, "write NAME KEY=VALUE…", "Create or change an offer", offerArg(math.MaxInt16),
		func(s *session, args []string) error {
			fields, err := s.parseFields(args[1:])
			if err != nil {
				return err
			}
			a, err := s.put("writing the offer", wire.OffersPath+args[0], fields)
			if err != nil {
				return err
			}
			return printDecoded(s.print, a, func(o wire.Offer) error {
				return s.printLine("Success! Wrote offer: %s\nAsking needs update on %s, and approving needs update on %s.",
					o.Name, wire.RequestAccessPath+o.Name, wire.ApproveAccessPath+o.Name)
			})
		})
	c.Long = "Create an offer, or change the given keys. A person who asks for it gets policies=NAME,NAME for at most " +
		"max_ttl=DURATION, once approvals=1 or 2 other people have approved. description=TEXT appears to both sides. " +
		"Warnings name each grant that amounts to root or outlasts the token. After a change, people must ask again."
	c.Example = "  grove access offer write production policies=production max_ttl=1h"
	return c
}

func newOfferShow(env *process.Env) *cobra.Command {
	c := clientCommand(env, "show NAME", "Show an offer", offerArg(0), func(s *session, args []string) error {
		a, err := s.get("reading the offer", wire.OffersPath+args[0])
		if err != nil {
			return replaceNotFound(err, "no offer is named %q", args[0])
		}
		return printDecoded(s.print, a, func(o wire.Offer) error {
			delete(a.Data(), "risks")
			a.Data()["max_ttl"] = secondsText(o.MaxTTL)
			err := s.print.Response(a)
			s.warnOfRisks(o.Risks)
			return err
		})
	})
	c.Aliases = []string{"read"}
	c.Long = "Show an offer, with a warning for each grant that amounts to root or outlasts the token."
	c.Example = "  grove access offer show production"
	return c
}

func newOfferList(env *process.Env) *cobra.Command {
	c := clientCommand(env, "list", "List the offers", cobra.NoArgs, func(s *session, _ []string) error {
		a, err := s.list("listing offers", wire.OffersPath, nil)
		if err != nil {
			return replaceNotFound(err, "no offers")
		}
		return s.print.List(a.Data()["keys"], "Keys")
	})
	c.Long = "List the names of all offers. `grove access list` shows those that you may ask for."
	c.Example = "  grove access offer list"
	return c
}

func newOfferDelete(env *process.Env) *cobra.Command {
	c := clientCommand(env, "delete NAME", "Delete an offer", offerArg(0), func(s *session, args []string) error {
		if _, err := s.delete("deleting the offer", wire.OffersPath+args[0], nil); err != nil {
			return err
		}
		return s.printLine("Success! Deleted offer (if it existed): %s", args[0])
	})
	c.Long = "Delete an offer. Its open requests yield no token. Tokens that were collected last until their end."
	c.Example = "  grove access offer delete production"
	return c
}

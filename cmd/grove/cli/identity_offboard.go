package cli

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/cmd/grove/view"
)

const ownersPath = "sys/grove/entities/"

var errNoTerminal = errors.New("cannot ask for confirmation without a terminal: preview with -dry-run, " +
	"and proceed with -yes")

func newIdentityShow(env *process.Env) *cobra.Command {
	return clientCommand(env, "show ENTITY", "Show the tokens, trees and leases of an entity",
		cobra.ExactArgs(1), func(s *session, args []string) error {
			id, err := s.findIdentityID(entityKind, args[0])
			if err != nil {
				return err
			}
			a, err := s.get("reading the entity", ownersPath+id)
			if err != nil {
				return err
			}
			return printDecoded(s.print, a, func(h view.Holdings) error {
				summary := fmt.Sprintf("%s in %s, and %s", pluralize(h.Tokens, "token"), pluralize(h.Trees, "tree"),
					pluralize(h.Leases, "lease"))
				return s.print.Lines(append(h.Tables(time.Now(), s.print.Width), output.Line{
					Text: summary, Style: output.Bold,
				})...)
			})
		})
}

// offboardFlags are the flags of `grove identity offboard`.
type offboardFlags struct {
	listCommand string // for the hint that lists the detached tokens

	disable, dryRun, yes bool
	expect               int
}

func newIdentityOffboard(env *process.Env) *cobra.Command {
	f := &offboardFlags{}
	c := clientCommand(env, "offboard ENTITY", "Revoke all tokens and leases of an entity", cobra.ExactArgs(1), f.run)
	fl := c.Flags()
	fl.BoolVar(&f.disable, "disable", false, "also disable the entity, so that it cannot log in again")
	fl.BoolVar(&f.dryRun, "dry-run", false, dryRunUsage)
	fl.BoolVar(&f.yes, "yes", false, "do not ask for confirmation")
	fl.IntVar(&f.expect, "expect", 0, "with -yes: do nothing unless exactly this number of tokens would end")
	return c
}

func (f *offboardFlags) run(s *session, args []string) error {
	f.listCommand = s.command("token list")
	switch {
	case s.flags.Changed("expect") && !f.yes:
		return errors.New("-expect needs -yes")
	case !f.dryRun && !f.yes && !s.canConfirm():
		return errNoTerminal
	}
	find := s.findIDToChange
	if f.dryRun {
		find = s.findIdentityID
	}
	id, err := find(entityKind, args[0])
	if err != nil {
		return err
	}
	path, body := ownersPath+id+"/offboard", map[string]any{"disable": f.disable}
	if s.flags.Changed("expect") {
		body["expect"] = f.expect
	}
	if f.dryRun || !f.yes {
		preview, err := s.preview(path, body, !f.dryRun, f.print)
		if err != nil && !f.dryRun {
			s.reportMiss(entityKind, id)
		}
		if err != nil || f.dryRun {
			return err
		}
		if !s.confirmDestruction("Offboard " + output.SingleLine(args[0]) + "?") {
			return errors.New("nothing was changed")
		}
		body["expect"] = preview.Data()["tokens"]
	}
	a, err := s.put("offboarding the entity", path, body)
	if err != nil {
		return err
	}
	var r view.Report
	if err := errors.Join(f.print(s.print, a), a.DecodeData(&r)); err != nil || len(r.OtherEntities) == 0 {
		return err
	}
	return process.Exit(2, fmt.Errorf("the same account keeps its access through other entities: offboard %s too",
		strings.Join(r.OtherEntities, " and ")))
}

// preview prints a dry run. If it belongs to a question, it goes to standard error, so that it is
// visible when the output is redirected.
func (s *session) preview(
	path string, body map[string]any, beforeQuestion bool, show func(*output.Printer, *client.Response) error,
) (*client.Response, error) {
	a, err := s.client.DryRun(s.ctx, path, body)
	if err != nil {
		return nil, err
	}
	p := s.print
	if beforeQuestion {
		terminal := *s.env
		terminal.Stdout = terminal.Stderr
		if p, err = output.NewPrinter(&terminal, "table", ""); err != nil {
			return nil, err
		}
	}
	return a, errors.Join(show(p, a), p.Warnings(a.Fields))
}

func (f *offboardFlags) print(p *output.Printer, a *client.Response) error {
	return printDecoded(p, a, func(r view.Report) error {
		effect := pluralize(r.Tokens, "token") + leasesAndCertificates(&r)
		if !r.DryRun {
			if f.disable {
				effect += ", and disabled the entity"
			}
			return p.Lines(output.Line{Text: "Success! Revoked " + effect})
		}
		if f.disable {
			effect += ", and disable the entity"
		}
		lines := append(r.Tables(time.Now(), p.Width), r.Detached.Table(f.listCommand, time.Now(), p.Width)...)
		return p.Lines(append(lines, output.Line{Text: "Would revoke " + effect, Style: output.Bold})...)
	})
}

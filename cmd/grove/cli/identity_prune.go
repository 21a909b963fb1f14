package cli

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/cmd/grove/view"
)

const prunePath = ownersPath + "prune"

// pruneFlags are the flags of `grove identity prune`.
type pruneFlags struct {
	unusedFor, method string
	dryRun, yes       bool
}

func newIdentityPrune(env *process.Env) *cobra.Command {
	f := &pruneFlags{}
	c := clientCommand(env, "prune", "Delete unused entities that logins have created", cobra.NoArgs, f.run)
	fl := c.Flags()
	fl.StringVar(&f.unusedFor, "unused-for", "", "least time since the last login, such as 90d")
	fl.StringVar(&f.method, "method", "", "only the entities of the login method with this path or accessor")
	fl.BoolVar(&f.dryRun, "dry-run", false, dryRunUsage)
	fl.BoolVar(&f.yes, "yes", false, "do not ask for confirmation")
	return c
}

func (f *pruneFlags) run(s *session, _ []string) (err error) {
	switch {
	case f.unusedFor == "":
		return errors.New("-unused-for is needed, such as -unused-for=90d")
	case !f.dryRun && !f.yes && !s.canConfirm():
		return errNoTerminal
	}
	body := map[string]any{"unused_for": f.unusedFor}
	if s.flags.Changed("method") {
		if body["mount_accessor"], err = s.methodAccessor(f.method); err != nil {
			return err
		}
	}
	if f.dryRun || !f.yes {
		if _, err := s.preview(prunePath, body, !f.dryRun, printPruning); err != nil || f.dryRun {
			return err
		}
		if !s.confirmDestruction("Delete these entities?") {
			return errors.New("nothing was deleted")
		}
	}
	a, err := s.put("pruning entities", prunePath, body)
	if err != nil {
		return err
	}
	return printPruning(s.print, a)
}

func printPruning(p *output.Printer, a *client.Response) error {
	type pruning struct {
		DryRun   bool `json:"dry_run"`
		Entities int64
		Sample   []view.Entity
	}
	return printDecoded(p, a, func(r pruning) error {
		if !r.DryRun {
			return p.Lines(output.Line{Text: "Success! Deleted " + countEntities(r.Entities)})
		}
		var lines []output.Line
		if len(r.Sample) > 0 {
			lines = append(view.Entities(r.Sample, time.Now(), p.Width), output.Line{})
		}
		return p.Lines(append(lines, output.Line{
			Text: fmt.Sprint("Would delete ", countEntities(r.Entities)), Style: output.Bold,
		})...)
	})
}

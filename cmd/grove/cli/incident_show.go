package cli

import (
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/cmd/grove/view"
	"github.com/tokengrove/grove/httpapi/wire"
)

// showFlags are the flags of `grove incident show`.
type showFlags struct {
	incidentSource
	all bool
}

func newIncidentShow(env *process.Env) *cobra.Command {
	f := &showFlags{}
	c := clientCommand(env, "show [NAME]", "Show all that descends from a source", cobra.MaximumNArgs(1), f.run)
	f.register(c)
	c.Flags().BoolVar(&f.all, "all", false, "list every credential, not only the largest branches")
	return c
}

func (f *showFlags) run(s *session, args []string) error {
	body, rest, err := f.query(s, args)
	if err != nil {
		return err
	} else if len(rest) > 0 {
		return errors.New("name either an incident or a source, not both")
	}
	a, d, err := s.findDescendants(body)
	if err == nil && f.all {
		err = s.addLaterCredentials(a, d, body)
	}
	switch {
	case err != nil:
		return err
	case f.all && !s.print.IsTable() && s.print.Field == "":
		return s.print.Object(a.Fields, nil)
	case !s.print.ForHumans():
		return s.print.Response(a)
	}
	var in wire.Incident
	if len(args) > 0 {
		if in, err = s.readIncident(args[0]); err != nil {
			return err
		}
	}
	return s.print.Lines(f.describe(d, &in, s.print.Width)...)
}

// describe returns the output for people. in is zero for a source without an incident.
func (f *showFlags) describe(d *wire.Descendants, in *wire.Incident, width int) []output.Line {
	now, title := time.Now(), "Source: "+view.Source(&d.Source)
	next := []output.Line{{Text: "Next: " + containCommand(&d.Source, now), Style: output.Bold}}
	if in.Name != "" {
		title, next = title+"; the incident is "+string(in.State), nextSteps(in)
		if len(f.spare) > 0 { // an ending without these flags would end what this output has left out
			next = []output.Line{{Text: "Next: grove incident contain " + in.Name + spareFlags(&d.Source), Style: output.Bold}}
		}
	}
	next = slices.Insert(next, 0, output.Line{Text: "If your token may only look, leave the next step to an administrator."})
	table := view.Branches(d.Branches, now, width)
	if f.all {
		table = view.Credentials(d.Credentials, now, width)
	}
	return slices.Concat([]output.Line{{Text: title}}, view.DescendantCounts(d, "Found"), table,
		view.Undecided(d, f.all, now, width), view.OlderLogins(d, f.all, now, width), view.BeyondReach(d, width), next)
}

func (s *session) findDescendants(body map[string]any) (*client.Response, *wire.Descendants, error) {
	a, err := s.query("searching the descendants", http.MethodPost, descendantsPath, body)
	if err != nil {
		return nil, nil, err
	}
	d := new(wire.Descendants)
	return a, d, a.DecodeData(d)
}

// addLaterCredentials adds the further pages to the first response and to its decoded data.
func (s *session) addLaterCredentials(a *client.Response, d *wire.Descendants, body map[string]any) error {
	if body["limit"] = 1000; !d.Source.Since.IsZero() {
		body["since"] = d.Source.Since // a duration would move on
	}
	for d.Next != "" {
		body["after"] = d.Next
		later, page, err := s.findDescendants(body)
		if err != nil {
			return err
		}
		d.Credentials, d.Next = append(d.Credentials, page.Credentials...), page.Next
		all, _ := a.Data()["credentials"].([]any)
		more, _ := later.Data()["credentials"].([]any)
		a.Data()["credentials"], a.Data()["next"] = append(all, more...), page.Next
	}
	return nil
}

// containCommand returns the command that contains what was shown. It has a fixed time in place of a
// duration, and an accessor in place of a token.
func containCommand(source *wire.IncidentSource, now time.Time) string {
	command := "grove incident contain " + source.SuggestName(now) + " -" + source.Field() + "=" + quoteForShell(source.Label())
	if !source.Since.IsZero() {
		command += " -since=" + source.Since.Format(time.RFC3339Nano)
	}
	return command + spareFlags(source)
}

func spareFlags(source *wire.IncidentSource) (flags string) {
	for _, id := range source.Spare {
		flags += " -spare=" + id.String()
	}
	return flags
}

// quoteForShell quotes a name, which a thief may have chosen, for a command that the operator pastes.
func quoteForShell(text string) string {
	if shellWord.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}

package view

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/httpapi/wire"
)

// Source describes the source of an incident.
func Source(s *wire.IncidentSource) string {
	text := "the " + s.Kind + " " + s.Label()
	if !s.Since.IsZero() {
		text += " since " + s.Since.Format(time.RFC3339)
	}
	return text
}

// DescendantCounts sums up the descendants after a label, and ends with an empty line.
func DescendantCounts(d *wire.Descendants, label string) []output.Line {
	lines := []output.Line{{
		Text: label + ": " + wire.CountsText(d.Counts) + ", and any batch tokens", Style: output.Bold,
	}}
	if len(d.Source.Spare) > 0 {
		lines = append(lines, output.Line{Text: fmt.Sprintf("Spared: %d in the branches %v", d.Spared, d.Source.Spare)})
	}
	if d.WithoutOrigin.Total() > 0 {
		lines = append(lines, output.Line{
			Text: "Too old to have an origin, and not included: " + wire.CountsText(d.WithoutOrigin), Style: output.Yellow,
		})
	}
	if d.IncludesCaller {
		lines = append(lines, output.Line{
			Text: "Your own token is among them. Spare its accessor, or use another token.", Style: output.Yellow,
		})
	}
	return append(lines, output.Line{})
}

// maxBranchRows keeps the output on one screen.
const maxBranchRows = 12

// Branches returns a table of the largest branches, each below the one that has made it.
func Branches(branches []wire.Branch, now time.Time, width int) []output.Line {
	if len(branches) == 0 {
		return nil
	}
	var rows [][]string
	for _, b := range wire.NestBranches(branches[:min(len(branches), maxBranchRows)]) {
		id := b.ID.String()
		if b.Parent != 0 {
			id = "  " + id
		}
		rows = append(rows, []string{
			id, fmt.Sprint(b.Credentials), output.Truncate(b.Label(), 40), relativeTime(b.Created, now, "n/a"), b.Path,
			cmp.Or(b.ShownOwner(), "n/a"),
		})
	}
	lines := output.FitTable(width, []string{"Branch", "Size", "Name", "Created", "Path", "Owner"}, rows)
	if len(branches) > maxBranchRows {
		lines = append(lines, output.Line{Text: "… and smaller or later ones; -all lists every credential"})
	}
	return append(lines, output.Line{})
}

// Credentials returns a table of the descendants of a source.
func Credentials(credentials []wire.Credential, now time.Time, width int) []output.Line {
	if len(credentials) == 0 {
		return nil
	}
	var rows [][]string
	for _, c := range credentials {
		rows = append(rows, []string{
			c.ID.String(), string(c.Kind), cmp.Or(c.DisplayName, "n/a"), relativeTime(c.Created, now, "n/a"),
			Expiry(c.Expires, now), c.Path, cmp.Or(c.ShownOwner(), "n/a"), c.Name,
		})
	}
	heads := []string{"Branch", "Kind", "Name", "Created", "Expires", "Path", "Owner", "Accessor or ID"}
	return append(output.FitTable(width, heads, rows), output.Line{})
}

// Undecided returns a table of the newest credentials whose origins are too long to tell.
func Undecided(d *wire.Descendants, all bool, now time.Time, width int) []output.Line {
	return newest("Undecided, and not included (the newest; -format=json has their origins):", d.Undecided, all, now, width)
}

// OlderLogins returns a table of the newest logins of the source that only its time spares.
func OlderLogins(d *wire.Descendants, all bool, now time.Time, width int) []output.Line {
	return newest("Older logins of the source, which keep working (the newest):", d.OlderLogins, all, now, width)
}

func newest(title string, shown []wire.Credential, all bool, now time.Time, width int) []output.Line {
	if len(shown) == 0 {
		return nil
	} else if !all {
		shown = shown[:min(len(shown), maxBranchRows)]
	}
	return append([]output.Line{{Text: title, Style: output.Yellow}}, Credentials(shown, now, width)...)
}

// BeyondReach lists what Grove cannot stop, and ends with an empty line.
func BeyondReach(d *wire.Descendants, width int) []output.Line {
	lines := []output.Line{{Text: "Beyond Grove's reach:", Style: output.Yellow}}
	for _, b := range d.BeyondReach {
		line := "-"
		for word := range strings.FieldsSeq(b.Text) {
			if len(line)+len(word) >= cmp.Or(width, 100) {
				lines, line = append(lines, output.Line{Text: line}), " "
			}
			line += " " + word
		}
		lines = append(lines, output.Line{Text: line})
	}
	return append(lines, output.Line{})
}

// Incidents returns a table of incidents.
func Incidents(incidents []wire.Incident, now time.Time, width int) []output.Line {
	var rows [][]string
	for _, in := range incidents {
		rows = append(rows, []string{
			in.Name, string(in.State), relativeTime(in.ContainedAt, now, "n/a"), Source(&in.Source), cmp.Or(in.Reason, "n/a"),
		})
	}
	return output.FitTable(width, []string{"Name", "State", "Contained", "Source", "Reason"}, rows)
}

package view

import (
	"fmt"
	"strings"

	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/httpapi/wire"
)

// maxHolderNames is the number of names that a line of a preview has. The JSON has more.
const maxHolderNames = 10

// PolicyPreview returns the changed rules and settings of a policy, and who gains and loses what.
func PolicyPreview(p *wire.PolicyPreview) (lines []output.Line) {
	add := func(format string, args ...any) {
		lines = append(lines, output.Line{Text: fmt.Sprintf(format, args...)})
	}
	addGrants := func(label string, grants []wire.Grant) {
		for _, g := range grants {
			add("  %s %s on %s", label, strings.Join(g.Capabilities, ", "), g.Path)
		}
	}
	for _, c := range p.Rules {
		for _, rule := range c.Before {
			add("- %s: %s", c.Path, rule)
		}
		for _, rule := range c.After {
			add("+ %s: %s", c.Path, rule)
		}
	}
	for _, c := range p.Settings {
		add("%s changes from %s to %s", c.Name, c.Before, c.After)
	}
	if len(lines) == 0 {
		add("No rule changes.")
	}
	for _, e := range p.Effects {
		add("")
		for _, h := range e.Holders() {
			add("%s (%d)%s", h.Kind, h.Count, holderNames(h.CountedNames))
		}
		addGrants("gain", e.Gains)
		addGrants("lose", e.Loses)
		addGrants("get other conditions for", e.Conditions)
	}
	switch add(""); {
	case p.Incomplete:
		add("There are too many holders or rules to compare all of them.")
	case len(p.Effects) == 0:
		add("Nobody gains or loses a right at once.")
	}
	summary := fmt.Sprintf("Would replace version %d of policy %s", p.Version, p.Name)
	if p.Version == 0 {
		summary = "Would create policy " + p.Name
	}
	return append(lines, output.Line{Text: summary, Style: output.Bold})
}

func holderNames(c wire.CountedNames) string {
	shown := c.Shown()[:min(len(c.Names), maxHolderNames)]
	switch more := c.Count - uint64(len(shown)); {
	case len(shown) == 0:
		return ""
	case more > 0:
		return fmt.Sprintf(": %s and %d more", strings.Join(shown, ", "), more)
	}
	return ": " + strings.Join(shown, ", ")
}

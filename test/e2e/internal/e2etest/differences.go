package e2etest

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"
)

// Difference is a text in a guide or a sample file of an earlier release that does not work as it did. The tests
// want the message from the old text, and then go on with the new one.
type Difference struct {
	Release string // the first seven digits of the commit
	File    string
	Old     string // in a guide, a command that starts its line
	Probe   string // a command that runs in place of an old one that would never end
	Message string // a part of today's error or warning
	New     string
	// Reason is a correction of access or of a result, or a conflict between two releases.
	Reason string
}

var differences = []Difference{
	{
		Release: "e427966",
		File:    "docs/production.md",
		Old:     "until grove operator diagnose; do",
		Probe:   "grove operator diagnose",
		Message: "No policy grants the right to undo a request",
		New:     "until grove operator diagnose -skip=emergency-rights; do",
		Reason: "The administrator of 0.7.0 could never undo a request or contain an incident. " +
			"0.8.0 is released with a check for that, whose finding names the rules to add.",
	},
	{
		Release: "6fde1fc",
		File:    "docs/initialize.md",
		Old:     `initialize "admin" {`,
		Message: "initialize blocks give the unseal keys to nobody",
		New:     "seal \"shamir\" { disabled = true }\n" + `initialize "admin" {`,
		Reason:  "Without a seal block, the example created a cluster whose disks revealed every secret.",
	},
}

// Differences returns the listed differences of the earlier release under test.
func Differences() []Difference {
	return slices.DeleteFunc(slices.Clone(differences), func(d Difference) bool {
		return d.Release != filepath.Base(ReleaseFolder())
	})
}

// applyDifferences makes each listed command of a guide a checked refusal, which its replacement follows.
func applyDifferences(name, text string) string {
	for _, d := range Differences() {
		if d.File == name {
			refusal := cmp.Or(d.Probe, d.Old) + " # refused: " + d.Message
			text = strings.Replace(text, "\n"+d.Old, "\n"+refusal+"\n"+d.New, 1)
		}
	}
	return text
}

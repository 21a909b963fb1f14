// Package diagnosis defines the report of `grove operator diagnose`, and judges the facts of single nodes.
// The list of all checks is in httpapi/internal/diagnoseapi.
//
// Contract: the package does no I/O, so the command line can also judge a node that is stopped or cannot
// serve. A check that could not run never counts as passed. The JSON names are part of the API and of the
// wire format.
package diagnosis

import (
	"regexp"
	"slices"
	"strings"
)

// Severity says how urgent a finding is.
type Severity string

// The severities. A finding is Warning or Critical.
const (
	OK       Severity = "ok"
	Warning  Severity = "warning"
	Unknown  Severity = "unknown"
	Critical Severity = "critical"
)

// Rank orders the severities from 0 for OK. Unknown exceeds Warning, because it may hide a critical finding.
func (s Severity) Rank() int { return slices.Index([]Severity{OK, Warning, Unknown, Critical}, s) }

// Finding is one thing that needs an operator.
type Finding struct {
	Check       string   `json:"check"`
	Severity    Severity `json:"severity"`
	Nodes       []string `json:"nodes,omitempty"` // empty if it concerns the whole cluster
	Problem     string   `json:"problem"`
	Consequence string   `json:"consequence"`
	Advice      string   `json:"advice"`
	// Commands follow the advice. The operator replaces their words in capitals. Operators paste them, so
	// none may overwrite, delete or end anything that the finding or an earlier command has not shown.
	Commands []string `json:"commands"`
}

// Check is the result of one check.
type Check struct {
	Name     string   `json:"name"`
	Severity Severity `json:"severity"`
	// Incomplete says why the check could not run, or not for all nodes.
	Incomplete string `json:"incomplete,omitempty"`
}

// Report is the result of all checks.
type Report struct {
	Severity Severity  `json:"severity"`
	Findings []Finding `json:"findings"` // the most urgent first
	Checks   []Check   `json:"checks"`
	// Omitted names the checks that do not apply to a standby.
	Omitted []string `json:"omitted,omitempty"`
	// Members says where the members are. Earlier releases do not send it.
	Members []Member `json:"members,omitempty"`
}

// Member is the place of a member in its cluster.
type Member struct {
	ID    string `json:"node_id"`
	Zone  string `json:"redundancy_zone,omitempty"`
	Voter bool   `json:"voter"`
	// RoundTrip is the time in which it answers the node that diagnoses, such as "1.2ms".
	RoundTrip string `json:"round_trip,omitempty"`
}

// NewReport returns a report without checks.
func NewReport() *Report { return &Report{Severity: OK, Findings: []Finding{}, Checks: []Check{}} }

// Add records a check; incomplete is "" if it ran in full. Equal findings of several nodes become one.
func (r *Report) Add(name, incomplete string, findings ...Finding) {
	c := Check{Name: name, Severity: OK, Incomplete: incomplete}
	if incomplete != "" {
		c.Severity = Unknown
	}
	for _, f := range findings {
		f.Check, c.Severity = name, worse(c.Severity, f.Severity)
		if i := slices.IndexFunc(r.Findings, f.sameProblem); i >= 0 {
			r.Findings[i].Nodes = slices.Concat(r.Findings[i].Nodes, f.Nodes)
		} else {
			r.Findings = append(r.Findings, f)
		}
	}
	slices.SortStableFunc(r.Findings, func(a, b Finding) int { return b.Severity.Rank() - a.Severity.Rank() })
	r.Checks, r.Severity = append(r.Checks, c), worse(r.Severity, c.Severity)
}

func (f Finding) sameProblem(other Finding) bool {
	return f.Check == other.Check && f.Problem == other.Problem && slices.Equal(f.Commands, other.Commands)
}

func worse(a, b Severity) Severity {
	if b.Rank() > a.Rank() {
		return b
	}
	return a
}

// Skip removes a check with its findings.
func (r *Report) Skip(name string) {
	r.Checks = slices.DeleteFunc(r.Checks, func(c Check) bool { return c.Name == name })
	r.Findings = slices.DeleteFunc(r.Findings, func(f Finding) bool { return f.Check == name })
	r.Severity = OK
	for _, c := range r.Checks {
		r.Severity = worse(r.Severity, c.Severity)
	}
}

// Passed returns the names of the checks that ran in full and found nothing.
func (r *Report) Passed() (names []string) {
	for _, c := range r.Checks {
		if c.Severity == OK {
			names = append(names, c.Name)
		}
	}
	return names
}

// Incomplete returns the names of the checks that did not run in full, by reason.
func (r *Report) Incomplete() map[string][]string {
	names := map[string][]string{}
	for _, c := range r.Checks {
		if c.Incomplete != "" {
			names[c.Incomplete] = append(names[c.Incomplete], c.Name)
		}
	}
	return names
}

var plainWord = regexp.MustCompile(`^[\w./:-]+$`)

// ShellWord quotes a name for a command, because operators paste those into a shell.
func ShellWord(name string) string {
	if plainWord.MatchString(name) {
		return name
	}
	return "'" + strings.ReplaceAll(name, "'", `'\''`) + "'"
}

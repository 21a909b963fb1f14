package cli

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/cmd/grove/server"
	"github.com/tokengrove/grove/internal/diagnosis"
)

const diagnosePath = "sys/grove/diagnose"

// diagnoseFlags are the flags of `grove operator diagnose`.
type diagnoseFlags struct{ config, skip []string }

func newOperatorDiagnose(env *process.Env) *cobra.Command {
	f := new(diagnoseFlags)
	c := clientCommand(env, "diagnose", "Check whether the cluster is ready for production, and what needs attention",
		cobra.NoArgs, f.run)
	c.Long = "Check all nodes and the settings of the cluster, and print each finding with its consequence and " +
		"its remedy. Nothing is changed. The token needs read and sudo on " + diagnosePath + ". For a node that is " +
		"sealed or cannot check the token, the command reports the node's public status. The exit code is 0 without " +
		"findings, 2 with only warnings, and 1 if a finding is critical or a check could not run."
	c.Flags().StringArrayVar(&f.config, "config", nil,
		"check only this configuration file or directory, and contact no server; repeatable")
	c.Flags().StringSliceVar(&f.skip, "skip", nil, "checks whose findings you accept, separated by commas")
	return c
}

func (f *diagnoseFlags) run(s *session, _ []string) error {
	report, err := f.diagnose(s)
	if err != nil {
		return err
	}
	if err := s.printDiagnosis(report); err != nil {
		return err
	}
	switch report.Severity {
	case diagnosis.OK:
		return nil
	case diagnosis.Warning:
		return process.Exit(2, nil)
	}
	return process.Exit(1, nil)
}

func (f *diagnoseFlags) diagnose(s *session) (*diagnosis.Report, error) {
	if len(f.config) > 0 {
		s.warn("This checks only the configuration. Omit -config to check a running cluster.")
		report := server.DiagnoseConfig(f.config, s.env)
		return report, f.skipChecks(report)
	}
	a, err := s.get("asking for the diagnosis", diagnosePath)
	if exit, ok := errors.AsType[*process.ExitError](err); ok && exit.Code != 0 && !s.client.PrintsOnly() {
		return s.diagnoseFromStatus(err), nil
	} else if err != nil {
		return nil, err
	}
	report := new(diagnosis.Report)
	if err := a.DecodeData(report); err != nil || len(report.Checks) == 0 {
		return nil, fmt.Errorf("the answer of %s is no diagnosis", s.client.Addr)
	}
	return report, f.skipChecks(report)
}

func (f *diagnoseFlags) skipChecks(report *diagnosis.Report) error {
	var names []string
	for _, c := range report.Checks {
		names = append(names, c.Name)
	}
	for _, name := range f.skip {
		if !slices.Contains(names, name) && !slices.Contains(report.Omitted, name) {
			return fmt.Errorf("-skip: there is no check %q; the checks are %s", name, strings.Join(names, ", "))
		}
		report.Skip(name)
	}
	return nil
}

// diagnoseFromStatus reports what a node that has not served the diagnosis tells without a token.
func (s *session) diagnoseFromStatus(failure error) *diagnosis.Report {
	reason := failure.Error()
	var node diagnosis.Node
	if refusal, answered := errors.AsType[*client.APIError](failure); answered {
		text := strings.Join(refusal.Messages, "; ")
		if _, list, ok := strings.Cut(text, " occurred:\n\t*"); ok { // Vault's list of errors
			text = strings.ReplaceAll(list, "\n\t*", ",")
		}
		reason = fmt.Sprintf("the node answers %d: %s", refusal.Status, strings.TrimSpace(text))
		node.Cause, node.Reason = s.readUnhealthyCause()
	}
	switch {
	case hasStatus(failure, http.StatusForbidden):
		reason += "; the checks need a token with read and sudo on " + diagnosePath
	case hasStatus(failure, http.StatusNotFound):
		reason += "; the checks need Grove 0.7.0 or later"
	}
	report := diagnosis.NewReport()
	if found := diagnosis.CheckHealth(node); found != nil {
		found[0].Nodes = []string{s.client.Addr}
		report.Add("nodes", "", found...)
	}
	report.Add("cluster", strings.Join(strings.Fields(reason), " "))
	return report
}

// readUnhealthyCause returns why the node cannot serve, if its status says so.
func (s *session) readUnhealthyCause() (cause, reason string) {
	switch status, _, err := s.status(); {
	case err != nil:
	case waitsForKeyService(status):
		return diagnosis.CauseKeyService, "it is sealed, and waits for its key service"
	case status["initialized"] == false:
		return "uninitialized", "it is not in a cluster yet"
	case status["sealed"] == true:
		return diagnosis.CauseSealed, fmt.Sprintf("it has %v of %v unseal keys", status["progress"], status["t"])
	default:
		cause, _ = status["unhealthy_cause"].(string)
		reason, _ = status["unhealthy_reason"].(string)
	}
	return cause, reason
}

func (s *session) printDiagnosis(r *diagnosis.Report) error {
	if s.print.ForHumans() {
		return s.print.Lines(diagnosisLines(r)...)
	}
	var fields map[string]any
	text, _ := json.Marshal(r) // it holds only texts
	if err := json.Unmarshal(text, &fields); err != nil {
		return err
	}
	return s.print.Object(fields, nil)
}

func diagnosisLines(r *diagnosis.Report) (lines []output.Line) {
	styles := map[diagnosis.Severity]output.Style{
		diagnosis.OK: output.Green, diagnosis.Warning: output.Yellow,
		diagnosis.Unknown: output.Yellow, diagnosis.Critical: output.Red,
	}
	add := func(severity diagnosis.Severity, title string, details ...string) {
		heading := fmt.Sprintf("%-10s%s", strings.ToUpper(string(severity)), title)
		lines = append(lines, output.Line{Text: heading, Style: styles[severity]})
		for _, text := range details {
			lines = append(lines, output.Line{Text: fmt.Sprintf("%10s%s", "", text)})
		}
		lines = append(lines, output.Line{})
	}
	for _, f := range r.Findings {
		subject, details := f.Check, []string{f.Consequence, f.Advice}
		if len(f.Nodes) > 0 {
			subject += " (" + strings.Join(f.Nodes, ", ") + ")"
		}
		for _, command := range f.Commands {
			details = append(details, "  "+command)
		}
		add(f.Severity, subject+": "+f.Problem, details...)
	}
	incomplete := r.Incomplete()
	for _, reason := range slices.Sorted(maps.Keys(incomplete)) {
		add(diagnosis.Unknown, strings.Join(incomplete[reason], ", "), "Not fully checked: "+reason)
	}
	if passed := r.Passed(); len(passed) > 0 {
		add(diagnosis.OK, strings.Join(passed, ", "))
	}
	lines = append(lines, zoneLines(r.Members)...)
	summary := fmt.Sprintf("%d of %d checks passed.", len(r.Passed()), len(r.Checks))
	if r.Severity == diagnosis.OK {
		summary += " There are no findings."
	}
	return append(lines, output.Line{Text: summary})
}

// zoneLines lists the members of a cluster that has redundancy zones.
func zoneLines(members []diagnosis.Member) (lines []output.Line) {
	if !slices.ContainsFunc(members, func(m diagnosis.Member) bool { return m.Zone != "" }) {
		return nil
	}
	heading := "ZONES"
	for _, m := range members {
		role := "non-voter"
		if m.Voter {
			role = "voter"
		}
		text := fmt.Sprintf("%-10s%s: %s in %s", heading, m.ID, role, cmp.Or(m.Zone, "no zone"))
		if m.RoundTrip != "" {
			text += ", round trip " + m.RoundTrip
		}
		lines, heading = append(lines, output.Line{Text: text}), ""
	}
	return append(lines, output.Line{})
}

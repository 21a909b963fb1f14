package cli

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/auditlog"
	"github.com/tokengrove/grove/cmd/grove/auditlog/exposure"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/fsm/token"
)

// incidentReport adds what only the server knows to the findings in the files.
type incidentReport struct {
	*exposure.Report
	LiveWithoutOrigin map[string]int `json:"live_without_origin"` // by the kind of credential
}

func newIncidentReport(env *process.Env) *cobra.Command {
	var source incidentSource
	var csv bool
	c := clientCommand(env, "report [NAME] FILE…", "Find in audit files what to rotate and what to check",
		cobra.ArbitraryArgs, func(s *session, args []string) error {
			r, err := buildIncidentReport(s, &source, args)
			if err != nil {
				return err
			}
			defer s.warnAboutFiles(r.Warnings)
			switch {
			case csv:
				return r.writeCSV(s.env.Stdout)
			case s.print.ForHumans():
				return r.printTables(s)
			}
			return s.printValue(r)
		})
	source.register(c)
	c.Flags().BoolVar(&csv, "csv", false, "print a CSV file for spreadsheets, as -format=csv does")
	c.PreRunE = func(c *cobra.Command, _ []string) error {
		switch format := c.Flags().Lookup("format"); {
		case strings.EqualFold(format.Value.String(), "csv"):
			csv = true
			return format.Value.Set("table")
		case csv && (format.Changed || c.Flags().Changed("field")):
			return errors.New("-csv takes neither -format nor -field")
		}
		return nil
	}
	return c
}

func buildIncidentReport(s *session, source *incidentSource, args []string) (*incidentReport, error) {
	body, names, err := source.query(s, args)
	if err != nil {
		return nil, err
	}
	if len(names) == 0 {
		return nil, errors.New("want the audit files of all nodes, a folder with them, or - for standard input")
	}
	var resolved struct {
		Source        struct{ Selector token.Source }
		WithoutOrigin map[string]int `json:"without_origin"`
	}
	now := time.Now()
	a, err := s.query("finding the source", http.MethodPost, descendantsPath, body)
	if err == nil {
		err = a.DecodeData(&resolved)
	}
	if err != nil {
		return nil, err
	}
	nodes, warnings := s.memberIDs()
	r := &incidentReport{LiveWithoutOrigin: resolved.WithoutOrigin}
	return r, s.withAuditFiles(names, func(files *auditlog.Files) (err error) {
		q := exposure.Query{Source: resolved.Source.Selector, Nodes: nodes, Now: now}
		if r.Report, err = exposure.Build(s.ctx, files, q); err == nil {
			r.Warnings = append(r.Warnings, warnings...)
		}
		return err
	})
}

func (r *incidentReport) printTables(s *session) error {
	keys := newTitledTable("Keys used", "Key,Operation,Requests,Last")
	for _, k := range r.Keys {
		keys.add(k.Key, k.Operation, countWithUnanswered(k.Requests, k.Unanswered), auditTime(k.Last))
	}
	changes := newTitledTable("Changes to check", "Time,Kind,Request,Result,Request ID,Fields")
	for _, c := range r.Changes {
		changes.add(auditTime(c.Time), c.Kind, c.Operation+" "+c.Path, changeResult(&c), c.RequestID, c.Detail)
	}
	return errors.Join(
		s.printLine("Requests of the source: %d (%d refused or failed)%s", r.Requests, r.Refused, auditPeriod(r.Period)),
		s.printLine("Secrets that were read, and changed or moved since: %d", len(r.Changed)),
		writeTitledTables(s.env.Stdout, r.secretTable(), keys, changes, gapTable(r.Gaps), r.noOriginTable()))
}

func (r *incidentReport) secretTable() *titledTable {
	t := newTitledTable("Secrets to rotate", "Path,Kind,State,Reads,Last read,Detail")
	for _, s := range r.Secrets {
		t.add(s.Path, string(s.Kind), string(s.State), countWithUnanswered(s.Reads, s.Unanswered), auditTime(s.Last), s.Detail)
	}
	return t
}

func (r *incidentReport) noOriginTable() *titledTable {
	t, others := newTitledTable("Too old to have an origin", "Credential,Count,Accessor"), r.NoOrigin.Requests
	for _, kind := range slices.Sorted(maps.Keys(r.LiveWithoutOrigin)) {
		if n := r.LiveWithoutOrigin[kind]; n > 0 {
			t.add("alive, of the kind "+kind, strconv.Itoa(n), "")
		}
	}
	for _, c := range r.NoOrigin.Callers {
		others -= c.Requests
		t.add("requests of "+c.DisplayName, strconv.Itoa(c.Requests), c.Accessor)
	}
	if others > 0 {
		t.add("requests of further tokens", strconv.Itoa(others), "")
	}
	return t
}

func countWithUnanswered(answered, unanswered int) string {
	if unanswered == 0 {
		return strconv.Itoa(answered)
	}
	return fmt.Sprintf("%d to %d", answered, answered+unanswered)
}

func changeResult(c *exposure.Change) string {
	if c.Certain {
		return "done"
	}
	return "unknown"
}

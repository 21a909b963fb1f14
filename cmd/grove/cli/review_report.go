package cli

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/auditlog"
	"github.com/tokengrove/grove/cmd/grove/auditlog/review"
	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/internal/spreadsheet"
)

// reviewReport is the result of a command of an access review.
type reviewReport struct {
	review.Basis
	value any // for JSON and YAML
	table *titledTable
	// csvTable replaces table in a CSV file, which has room for more columns. It may be nil.
	csvTable *titledTable
	// cut tells why the report is not complete. The command prints the report, and then exits with 2.
	cut error
}

// reviewCommand returns a command that prints a report as a table, JSON, YAML or CSV.
func reviewCommand(
	env *process.Env, use, short string, args cobra.PositionalArgs, build func(*session, []string) (*reviewReport, error),
) *cobra.Command {
	var csv bool
	c := clientCommand(env, use, short, args, func(s *session, args []string) error {
		if s.client.WrapTTL != "" {
			return errors.New("-wrap-ttl cannot wrap the results of several requests")
		}
		r, err := build(s, args)
		if err != nil {
			return err
		}
		defer s.warnAboutFiles(r.Warnings)
		switch {
		case csv:
			err = r.writeCSV(s)
		case s.print.ForHumans():
			err = r.writeTables(s)
		default:
			err = s.printValue(r.value)
		}
		if err == nil && r.cut != nil {
			return process.Exit(2, r.cut)
		}
		return err
	})
	addCSVFlag(c, &csv)
	return c
}

// addCSVFlag adds -csv, and lets -format take the value csv.
func addCSVFlag(c *cobra.Command, csv *bool) {
	c.Flags().BoolVar(csv, "csv", false, "print a CSV file for spreadsheets, as -format=csv does")
	c.PreRunE = func(c *cobra.Command, _ []string) error {
		switch format := c.Flags().Lookup("format"); {
		case strings.EqualFold(format.Value.String(), "csv"):
			*csv = true
			return format.Value.Set("table")
		case *csv && (format.Changed || c.Flags().Changed("field")):
			return errors.New("-csv takes neither -format nor -field")
		}
		return nil
	}
}

func (r *reviewReport) writeTables(s *session) error {
	w := s.env.Stdout
	if r.Namespace != "" {
		fmt.Fprintf(w, "Namespace: %s\n", output.SingleLine(r.Namespace))
	}
	period := cmp.Or(auditTime(r.Period.First), "none")
	if last := auditTime(r.Period.Last); last != "" && last != period {
		period += " to " + last
	}
	fmt.Fprintf(w, "Period:    %s\nLog index: %s\n", period, cmp.Or(r.shownIndex(), "n/a"))
	r.table.title = output.SingleLine(r.table.title)
	tables := []*titledTable{r.table}
	if r.Gaps != nil {
		tables = append(tables, gapTable(r.Gaps))
	}
	err := writeTitledTables(w, tables...)
	if len(r.Unseen) > 0 {
		fmt.Fprintln(w, "\nNot visible here:")
	}
	for _, text := range r.Unseen {
		fmt.Fprintf(w, "- %s\n", output.SingleLine(text))
	}
	return err
}

func (r *reviewReport) shownIndex() string {
	if r.Index == 0 {
		return ""
	}
	return strconv.FormatUint(r.Index, 10)
}

// countHeads are the columns that spreadsheets should read as numbers.
var countHeads = []string{"Requests", "Entities", "Others", "Clients"}

// writeCSV puts the period and the log index into each line. The lines after the results keep the
// limits of a report with it, when the file is passed on.
func (r *reviewReport) writeCSV(s *session) error {
	t := cmp.Or(r.csvTable, r.table)
	text := func(cell string) string { return spreadsheet.Text(output.SingleLine(cell)) }
	heads := slices.Concat([]string{"section"}, t.heads, []string{"period_from", "period_to", "log_index", "note"})
	for i, head := range heads {
		heads[i] = strings.ReplaceAll(strings.ToLower(head), " ", "_")
	}
	lines := [][]string{heads}
	add := func(section string, cells []string, note string) {
		lines = append(lines, slices.Concat([]string{section}, cells,
			[]string{auditTime(r.Period.First), auditTime(r.Period.Last), r.shownIndex(), text(note)}))
	}
	for _, cells := range t.rows {
		for i, head := range t.heads {
			if !slices.Contains(countHeads, head) {
				cells[i] = text(cells[i])
			}
		}
		add("result", cells, "")
	}
	blank := make([]string, len(t.heads))
	add("title", blank, strings.TrimSuffix(t.title+", in the namespace "+r.Namespace, ", in the namespace "))
	if r.cut != nil {
		add("incomplete", blank, r.cut.Error())
	}
	for _, g := range r.Gaps {
		add("gap", blank, describeGap(g))
	}
	for _, note := range r.Unseen {
		add("unseen", blank, note)
	}
	for _, note := range r.Warnings {
		add("warning", blank, note)
	}
	var file bytes.Buffer
	if err := spreadsheet.NewWriter(&file).WriteAll(lines); err != nil {
		return err
	}
	_, err := file.WriteTo(s.env.Stdout)
	return err
}

func describeGap(g auditlog.Gap) string {
	return fmt.Sprintf("node %s, from %s to %s: %s", cmp.Or(g.Node, "unknown"),
		cmp.Or(auditTime(g.From), "the start"), cmp.Or(auditTime(g.To), "the end"), g.Explanation())
}

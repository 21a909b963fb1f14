package cli

import (
	"bytes"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/cmd/grove/auditlog"
	"github.com/tokengrove/grove/cmd/grove/auditlog/exposure"
	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/internal/spreadsheet"
)

// reportRow is a row of the CSV file, whose sections share their columns.
type reportRow struct {
	section, kind, name, operation, state, count string
	period                                       auditlog.Period
	detail, requestID                            string
}

func (r *incidentReport) rows() (rows []reportRow) {
	for _, w := range r.WaysIn {
		rows = append(rows, reportRow{section: "way in", kind: string(w.Kind), name: w.Path, detail: w.Remedy})
	}
	for i, s := range slices.Concat(r.Secrets, r.Changed) {
		section := "secret"
		if i >= len(r.Secrets) {
			section = "changed secret"
		}
		rows = append(rows, reportRow{
			section: section, kind: string(s.Kind), name: s.Path, operation: "read", state: string(s.State),
			count: strconv.Itoa(s.Reads + s.Unanswered), period: s.Period, detail: s.Detail,
		})
	}
	rows = append(rows, useRows("key", r.Keys)...)
	for _, mt := range r.PluginMounts {
		rows = append(rows, reportRow{
			section: "plugin mount", name: mt.Name(), state: pluginUseState(&mt), period: auditlog.Period{Last: mt.LastUse},
			detail: mt.Type,
		})
	}
	rows = append(rows, useRows("plugin request", r.PluginRequests)...)
	for _, c := range r.Changes {
		rows = append(rows, reportRow{
			section: "change", kind: c.Kind, name: c.Path, operation: c.Operation, state: changeResult(&c), count: "1",
			period: auditlog.Period{First: c.Time, Last: c.Time}, detail: c.Detail, requestID: c.RequestID,
		})
	}
	for _, w := range r.WaysBackIn {
		rows = append(rows, reportRow{
			section: "way back in", kind: string(w.Kind), name: w.Path, count: strconv.Itoa(w.Logins),
			period: auditlog.Period{First: w.Since}, detail: w.Remedy,
		})
		for _, c := range w.Clients {
			rows = append(rows, reportRow{
				section: "login", kind: string(w.Kind), name: w.Path, operation: c.Path, count: strconv.Itoa(c.Logins),
				period: c.Period, detail: "from " + c.Address + "; " + followUpCommand(c),
			})
		}
	}
	for _, g := range r.Gaps {
		rows = append(rows, reportRow{
			section: "gap", name: g.Node, period: auditlog.Period{First: g.From, Last: g.To}, detail: g.Explanation(),
		})
	}
	for _, cells := range r.noOriginTable().rows {
		rows = append(rows, reportRow{section: "no origin", name: cells[0], count: cells[1], detail: cells[2]})
	}
	for _, text := range r.Warnings {
		rows = append(rows, reportRow{section: "warning", detail: text})
	}
	return rows
}

func useRows(section string, uses []exposure.KeyUse) (rows []reportRow) {
	for _, k := range uses {
		rows = append(rows, reportRow{
			section: section, name: k.Key, operation: k.Operation, count: strconv.Itoa(k.Requests + k.Unanswered),
			period: k.Period,
		})
	}
	return rows
}

func (r *incidentReport) writeCSV(w io.Writer) error {
	text := func(cell string) string { return spreadsheet.Text(output.SingleLine(cell)) }
	lines := [][]string{strings.Fields("section kind name operation state count first last detail request_id")}
	for _, row := range r.rows() {
		lines = append(lines, []string{
			row.section, row.kind, text(row.name), text(row.operation), row.state, row.count,
			auditTime(row.period.First), auditTime(row.period.Last), text(row.detail), text(row.requestID),
		})
	}
	var file bytes.Buffer
	if err := spreadsheet.NewWriter(&file).WriteAll(lines); err != nil {
		return err
	}
	_, err := file.WriteTo(w)
	return err
}

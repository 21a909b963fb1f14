package cli

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/tokengrove/grove/cmd/grove/auditlog"
	"github.com/tokengrove/grove/cmd/grove/output"
)

// progressStep is the number of bytes between two messages about the progress of a scan.
const progressStep = 64 << 20

// withAuditFiles opens files and folders for scan, and shows its progress on standard error.
func (s *session) withAuditFiles(names []string, scan func(*auditlog.Files) error) error {
	files, err := auditlog.Open(names, s.env.Stdin)
	if err != nil {
		return fmt.Errorf("opening the audit files: %w", err)
	}
	defer files.Close()
	start, end, step := "", "\n", int64(4*progressStep)
	if s.env.StderrIsTerminal {
		start, end, step = "\r\x1b[K", "", progressStep
	}
	pass, last := 1, int64(0)
	files.Progress = func(done, total int64) {
		if done <= last {
			pass++
		} else if done/step > last/step {
			share := ""
			if total > 0 {
				share = fmt.Sprintf(" of %d", total>>20)
			}
			fmt.Fprintf(s.env.Stderr, "%sReading the audit files, pass %d: %d%s MiB%s", start, pass, done>>20, share, end)
		}
		last = done
	}
	defer fmt.Fprint(s.env.Stderr, start)
	return scan(files)
}

// readInto decodes the data at a path, and reports whether it exists.
func (s *session) readInto(path string, into any) (found bool, err error) {
	a, err := s.query("reading "+path, http.MethodGet, path, nil)
	if hasStatus(err, http.StatusNotFound) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	return true, a.DecodeData(into)
}

// memberIDs returns the nodes whose records the audit files should have, or a warning.
func (s *session) memberIDs() (ids, warnings []string) {
	const path = "sys/storage/raft/configuration"
	var data struct {
		Config struct {
			Servers []struct {
				ID string `json:"node_id"`
			}
		}
	}
	if found, _ := s.readInto(path, &data); !found {
		return nil, []string{"cannot read " + path + ", so a node without any record in the files goes unnoticed"}
	}
	for _, server := range data.Config.Servers {
		ids = append(ids, server.ID)
	}
	return ids, nil
}

// titledTable is a section of a report about audit files.
type titledTable struct {
	title string
	heads []string
	rows  [][]string
}

// newTitledTable takes the headings separated by commas.
func newTitledTable(title, heads string) *titledTable {
	return &titledTable{title: title, heads: strings.Split(heads, ",")}
}

func (t *titledTable) add(cells ...string) { t.rows = append(t.rows, cells) }

func writeTitledTables(w io.Writer, tables ...*titledTable) (err error) {
	for i := 0; i < len(tables) && err == nil; i++ {
		if t := tables[i]; len(t.rows) == 0 {
			_, err = fmt.Fprintf(w, "\n%s: none\n", t.title)
		} else {
			fmt.Fprintf(w, "\n%s:\n", t.title)
			err = output.WriteTable(w, t.heads, t.rows)
		}
	}
	return err
}

func gapTable(gaps []auditlog.Gap) *titledTable {
	t := newTitledTable("Not covered by the files", "Node,From,To,Reason")
	for _, g := range gaps {
		t.add(g.Node, auditTime(g.From), auditTime(g.To), g.Explanation())
	}
	return t
}

// auditTime returns "" for the zero time.
func auditTime(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.RFC3339)
}

// auditPeriod returns the end of a sentence about some records.
func auditPeriod(p auditlog.Period) string {
	if p.First.IsZero() {
		return ""
	}
	return ", from " + auditTime(p.First) + " to " + auditTime(p.Last)
}

func (s *session) warnAboutFiles(warnings []string) {
	for _, text := range warnings {
		s.warn("Warning: %s", output.SingleLine(text))
	}
}

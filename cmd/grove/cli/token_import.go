package cli

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/httpapi/keyimport"
	"github.com/tokengrove/grove/httpapi/wire"
)

const (
	// importRequests overlaps the reading of the file, the checks and the replication.
	importRequests = 3
	// maxPrintedErrors keeps a file with one mistake in every row from flooding the terminal.
	maxPrintedErrors = 50
	progressInterval = 2 * time.Second
)

// importFlags are the flags of `grove token import`.
type importFlags struct {
	options      keyimport.Options
	role, report string
	dateOrder    string
	columns      []string
}

func newTokenImport(env *process.Env) *cobra.Command {
	f := new(importFlags)
	c := clientCommand(env, "import FILE", "Import the API keys of another system from CSV or JSON lines",
		cobra.ExactArgs(1), f.run)
	fl := c.Flags()
	fl.StringVar(&f.role, "role", "", "token role of the keys (required)")
	fl.StringArrayVar(&f.options.Policies, "policy", nil,
		"policy of the keys; repeatable (default: the role's allowed policies)")
	fl.BoolVar(&f.options.NoDefaultPolicy, "no-default-policy", false, "do not attach the default policy")
	fl.StringVar(&f.options.TTL, "ttl", "",
		"lifetime of the keys without an expiry (default: the longest that the role allows)")
	fl.StringArrayVar(&f.columns, "column", nil,
		"column mapping FIELD=HEADER, such as sha256=digest or meta.plan=tier; repeatable")
	fl.StringVar(&f.dateOrder, "date-order", "", "order of expiries such as 01/02/2030: dmy or mdy")
	fl.BoolVar(&f.options.DryRun, "dry-run", false, "check all rows and import nothing")
	fl.BoolVar(&f.options.Revive, "revive", false,
		"also import keys that were imported before and have been revoked or have expired since")
	fl.StringVar(&f.report, "report", "",
		"new file that receives the line, status, accessor and error of each row as CSV")
	return c
}

func (f *importFlags) run(s *session, args []string) error {
	if f.role == "" || strings.Contains(f.role, "/") {
		return errors.New("-role must name the token role of the keys")
	}
	columns, err := keyimport.ParseColumns(f.columns)
	if err != nil {
		return err
	}
	if columns.DateOrder, err = keyimport.ParseDateOrder(f.dateOrder); err != nil {
		return err
	}
	in, err := s.openInput(args[0])
	if err != nil {
		return err
	}
	defer in.Close()
	file, err := keyimport.NewReader(in, columns)
	if err != nil {
		return fmt.Errorf("%s: %w", args[0], withColumnHint(err))
	}
	p := &importProgress{session: s, printed: time.Now()}
	if err := p.openReport(f.report); err != nil {
		return err
	}
	im := keyimport.Import{Options: f.options, Send: f.sender(s), Parallel: importRequests, Report: p.report}
	summary, err := im.Run(file)
	return errors.Join(p.closeReport(), s.finishImport(&summary, withColumnHint(err)))
}

// withColumnHint names the flag in an error that the web interface shows, too.
func withColumnHint(err error) error {
	if err != nil && strings.Contains(err.Error(), "column mapping") {
		return fmt.Errorf("%w (flag -column)", err)
	}
	return err
}

// sender returns the function that sends one batch. It prints the warnings of only the first
// response, because all have the same.
func (f *importFlags) sender(s *session) func(keyimport.Request) (wire.Import, error) {
	var first sync.Once
	return func(r keyimport.Request) (response wire.Import, err error) {
		a, err := s.client.Call(s.ctx, http.MethodPost, keyimport.Path+f.role, nil, r)
		if err != nil {
			return response, err
		}
		first.Do(func() { err = s.print.Warnings(a.Fields) })
		return response, errors.Join(err, a.DecodeData(&response))
	}
}

// importProgress shows the results of an import while it runs.
type importProgress struct {
	session *session
	printed time.Time // the last progress
	errors  int
	file    io.Closer   // of the report
	rows    *csv.Writer // nil without a report
}

// openReport never replaces a file, which could be the only copy of the keys.
func (p *importProgress) openReport(name string) error {
	if name == "" {
		return nil
	}
	file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return fmt.Errorf("-report: %w", err)
	}
	p.file, p.rows = file, csv.NewWriter(file)
	return p.rows.Write([]string{"line", "status", "accessor", "error"})
}

func (p *importProgress) closeReport() error {
	if p.rows == nil {
		return nil
	}
	p.rows.Flush()
	return errors.Join(p.rows.Error(), p.file.Close())
}

func (p *importProgress) report(results []keyimport.Result, so keyimport.Summary) {
	for _, r := range results {
		if p.rows != nil {
			p.rows.Write([]string{strconv.Itoa(r.Line), string(r.Status), string(r.Accessor), r.Error}) // closeReport has the error
		}
		if r.Status != wire.ImportInvalid {
			continue
		}
		if p.errors++; p.errors <= maxPrintedErrors {
			p.session.warn("line %d: %s", r.Line, r.Error)
		} else if p.errors == maxPrintedErrors+1 {
			p.session.warn("More rows are invalid; -report lists all.")
		}
	}
	if time.Since(p.printed) >= progressInterval {
		p.printed = time.Now()
		p.session.warn("%d rows: %d new, %d existing, %d invalid", so.Rows, so.New, so.Existing, so.Invalid)
	}
}

// finishImport prints the summary. The command fails unless every row was valid.
func (s *session) finishImport(summary *keyimport.Summary, stopped error) (err error) {
	switch {
	case stopped != nil && summary.Rows == 0:
		return stopped
	case s.print.ForHumans():
		err = s.printImport(summary)
	default:
		err = s.printValue(summary)
	}
	switch {
	case stopped != nil:
		return errors.Join(err, fmt.Errorf("the import stopped early, and the same command continues it: %w", stopped))
	case err == nil && summary.Invalid > 0:
		return process.Exit(2, fmt.Errorf("invalid rows: %d of %d; correct them and run the command again",
			summary.Invalid, summary.Rows))
	}
	return err
}

func (s *session) printImport(sum *keyimport.Summary) error {
	imported := "imported"
	if sum.DryRun {
		imported = "would be imported"
	}
	var rows [][]string
	for i, r := range []struct {
		status, meaning string
		count           int
	}{
		{"new", imported, sum.New},
		{"existing", "imported before; unchanged", sum.Existing},
		{"ended", "skipped: revoked or expired since an earlier import", sum.Ended},
		{"expired", "skipped: the expiry has passed", sum.Expired},
		{"inactive", "skipped: the file marks them as revoked or disabled", sum.Inactive},
		{"invalid", "skipped: see the errors", sum.Invalid},
	} {
		if r.count > 0 || i == 0 {
			rows = append(rows, []string{r.status, strconv.Itoa(r.count), r.meaning})
		}
	}
	var notes strings.Builder
	if sum.New > 0 {
		fmt.Fprintf(&notes, "\nPolicies: %s", strings.Join(sum.Policies, ", "))
	}
	if sum.WithoutExpiry > 0 {
		fmt.Fprintf(&notes, "\nKeys without an expiry: %d; they end on %s",
			sum.WithoutExpiry, sum.DefaultExpiry.Format(time.DateOnly))
	}
	if len(sum.IgnoredColumns) > 0 {
		fmt.Fprintf(&notes, "\nIgnored columns: %s", output.SingleLine(strings.Join(sum.IgnoredColumns, ", ")))
	}
	if err := output.WriteTable(s.env.Stdout, []string{"Status", "Keys", "Meaning"}, rows); err != nil ||
		notes.Len() == 0 {
		return err
	}
	return s.printLine("%s", notes.String())
}

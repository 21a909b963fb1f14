package cli

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/migrate"
	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/cmd/grove/textfile"
)

const (
	adoptionPath = "sys/grove/migration/adoption"
	// shownObjects is the number of objects that a table lists for each finding.
	shownObjects = 10
)

// oldServerFlags name the old server of a migration. Its token never comes from the variables that
// hold Grove's.
type oldServerFlags struct{ address, tokenFile, caCert string }

func (f *oldServerFlags) register(c *cobra.Command) {
	fl := c.Flags()
	fl.StringVar(&f.address, "from", "", "URL of the old server")
	fl.StringVar(&f.tokenFile, "from-token-file", "", "file with a token of the old server")
	fl.StringVar(&f.caCert, "from-ca-cert", "", "PEM file of the old server's CA")
}

// readToken also validates the address.
func (f *oldServerFlags) readToken() (string, error) {
	if u, err := url.Parse(f.address); err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return "", fmt.Errorf("-from %q: want the URL of the old server, such as https://vault.example.com:8200", f.address)
	}
	if f.tokenFile == "" {
		return "", errors.New("-from-token-file is needed: a file with a token of the old server")
	}
	text, err := textfile.Read(f.tokenFile)
	if words := strings.Fields(text); err == nil && len(words) != 1 {
		err = fmt.Errorf("%s: want one token in this file, found %d words", f.tokenFile, len(words))
	}
	return strings.TrimSpace(text), err
}

// migrateFlags are the flags of `grove migrate`.
type migrateFlags struct {
	oldServerFlags
	dryRun, yes, keepExisting bool
}

func newMigrate(env *process.Env) *cobra.Command {
	f := &migrateFlags{}
	c := clientCommand(env, "migrate", "Copy the data of a Vault or OpenBao server, and adopt its tokens", cobra.NoArgs, f.run)
	f.register(c)
	fl := c.Flags()
	fl.BoolVar(&f.dryRun, "dry-run", false, "only show the plan")
	fl.BoolVar(&f.yes, "yes", false, "do not ask for confirmation")
	fl.BoolVar(&f.keepExisting, "keep-existing", false, "leave the objects that Grove has, even if they differ")
	c.AddCommand(newMigrateAdopt(env),
		clientCommand(env, "status", "Show the state of the adoption of tokens", cobra.NoArgs, showAdoption),
		clientCommand(env, "stop", "End the adoption of tokens", cobra.NoArgs, stopAdoption))
	return c
}

func (f *migrateFlags) run(s *session, _ []string) error {
	token, err := f.readToken()
	var authorities *x509.CertPool
	if err == nil && f.caCert != "" {
		authorities, err = textfile.ReadCertPool(f.caCert)
	}
	switch {
	case err != nil:
		return err
	case !f.dryRun && !f.yes && !s.canConfirm():
		return errNoTerminal
	}
	c := migrate.Config{Old: client.NewTrusting(f.address, token, authorities), New: s.client.Preparatory(), KeepExisting: f.keepExisting}
	c.DryRun, c.Progress = true, s.migrationProgress("Comparing")
	report, err := migrate.Run(s.ctx, c)
	if err != nil {
		return err
	}
	if f.dryRun || report.Changes() == 0 {
		return s.finishMigration(report)
	}
	if s.print.ForHumans() {
		if err := s.printMigration(report); err != nil {
			return err
		}
	}
	if !f.yes && !s.confirm("Copy these objects?") {
		return errors.New("nothing was copied")
	}
	c.DryRun, c.Progress = false, s.migrationProgress("Copying")
	if report, err = migrate.Run(s.ctx, c); err != nil {
		return fmt.Errorf("%w\n\nThe same command continues the migration", err)
	}
	return s.finishMigration(report)
}

// migrationProgress returns a function that prints a line after each kind of objects, and at most
// every two seconds in between.
func (s *session) migrationProgress(verb string) func(migrate.Kind, int, int) {
	last := time.Now()
	return func(kind migrate.Kind, done, total int) {
		if done == total || time.Since(last) >= 2*time.Second {
			last = time.Now()
			s.warn("%s %s: %d of %d", verb, kind, done, total)
		}
	}
}

// finishMigration prints the last report, and fails if it has failures.
func (s *session) finishMigration(r *migrate.Report) error {
	if err := s.printMigration(r); err != nil || len(r.Failures) == 0 {
		return err
	}
	return process.Exit(2, errors.New("some objects cannot be copied: remove the causes and run the command again"))
}

func (s *session) printMigration(r *migrate.Report) error {
	if !s.print.ForHumans() {
		return s.print.Encode(r)
	}
	heads, summary := []string{"Copied", "Created", "Updated", "Unchanged", "Failed"}, "Changed objects: %d"
	if r.DryRun {
		heads, summary = []string{"Plan", "Create", "Update", "Unchanged", "Failed"}, "Objects to change: %d"
	}
	var rows [][]string
	for _, c := range r.Counts {
		rows = append(rows, []string{string(c.Kind), strconv.Itoa(c.Created), strconv.Itoa(c.Updated), strconv.Itoa(c.Unchanged), strconv.Itoa(c.Failed)})
	}
	if err := output.WriteTable(s.env.Stdout, heads, rows); err != nil {
		return err
	}
	var text strings.Builder
	if len(r.Updates) > 0 {
		writeFindings(&text, "Updates", migrate.Finding{Text: "Grove has these objects in another form.", Objects: r.Updates})
	}
	writeFindings(&text, "Cannot come along", r.Manual...)
	writeFindings(&text, "Failures", r.Failures...)
	return s.printLine("%s\n"+summary, text.String(), r.Changes())
}

func writeFindings(b *strings.Builder, title string, findings ...migrate.Finding) {
	if len(findings) > 0 {
		fmt.Fprintf(b, "\n%s:\n", title)
	}
	for _, f := range findings {
		fmt.Fprintf(b, "  %s\n", output.EscapeControls(f.Text))
		for _, name := range f.Objects[:min(len(f.Objects), shownObjects)] {
			fmt.Fprintf(b, "    %s\n", output.EscapeControls(name))
		}
		if more := len(f.Objects) - shownObjects; more > 0 {
			fmt.Fprintf(b, "    and %d more; -format=json lists all\n", more)
		}
	}
}

// adoptFlags are the flags of `grove migrate adopt`.
type adoptFlags struct {
	oldServerFlags
	duration, checkInterval string
}

func newMigrateAdopt(env *process.Env) *cobra.Command {
	f := &adoptFlags{}
	c := clientCommand(env, "adopt", "Let the living tokens of the old server work in Grove", cobra.NoArgs, f.run)
	f.register(c)
	c.Flags().StringVar(&f.duration, "for", "", "how long tokens are adopted, such as 168h")
	c.Flags().StringVar(&f.checkInterval, "check-interval", "1m", "how often Grove looks for revocations at the old server")
	return c
}

func (f *adoptFlags) run(s *session, _ []string) error {
	token, err := f.readToken()
	body := map[string]any{"address": f.address, "token": token, "duration": f.duration, "check_interval": f.checkInterval}
	if err == nil && f.caCert != "" {
		body["ca_cert"], err = textfile.Read(f.caCert)
	}
	switch {
	case err != nil:
		return err
	case f.duration == "":
		return errors.New("-for is needed, such as -for=168h")
	}
	if _, err := s.put("starting the adoption", adoptionPath, body); err != nil {
		return err
	}
	return s.printLine("Success! Grove adopts the tokens of %s for %s", f.address, f.duration)
}

func showAdoption(s *session, _ []string) error {
	a, err := s.get("reading the state of the adoption", adoptionPath)
	if err != nil {
		return err
	}
	return s.print.Response(a)
}

func stopAdoption(s *session, _ []string) error {
	if _, err := s.do(request{action: "ending the adoption", method: http.MethodDelete, path: adoptionPath}); err != nil {
		return err
	}
	return s.printLine("Success! Grove adopts no more tokens")
}

package cli

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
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

// shownObjects is the number of objects that a table lists for each finding.
const shownObjects = 10

// oldServerFlags name the old server of a migration. Its token never comes from the variables that
// hold Grove's.
type oldServerFlags struct{ address, tokenFile, namespace, caCert, clientCert, clientKey string }

func (f *oldServerFlags) register(c *cobra.Command) {
	fl := c.Flags()
	fl.StringVar(&f.address, "from", "", "URL of the old server")
	fl.StringVar(&f.tokenFile, "from-token-file", "", "file with a token of the old server")
	fl.StringVar(&f.namespace, "from-namespace", "", "namespace at the old server, with all below it (default the root namespace)")
	fl.StringVar(&f.caCert, "from-ca-cert", "", "PEM file of the old server's CA")
	fl.StringVar(&f.clientCert, "from-client-cert", "", "PEM file of a client certificate for the old server")
	fl.StringVar(&f.clientKey, "from-client-key", "", "PEM file of that certificate's key")
}

// client returns the client for the old server.
func (f *oldServerFlags) client() (*client.Client, error) {
	token, err := f.readToken()
	t, header := &tls.Config{MinVersion: tls.VersionTLS12}, http.Header{}
	if err == nil && f.caCert != "" {
		t.RootCAs, err = textfile.ReadCertPool(f.caCert)
	}
	if err == nil && f.clientCert != "" {
		t.Certificates = make([]tls.Certificate, 1)
		t.Certificates[0], err = textfile.ReadKeyPair(f.clientCert, f.clientKey)
	}
	if f.namespace != "" {
		header.Set("X-Vault-Namespace", f.namespace)
	}
	return client.NewWithTLS(f.address, token, t, header), err
}

// readToken also validates the other flags.
func (f *oldServerFlags) readToken() (string, error) {
	if u, err := url.Parse(f.address); err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return "", fmt.Errorf("-from %q: want the URL of the old server, such as https://vault.example.com:8200",
			f.address)
	}
	if f.tokenFile == "" {
		return "", errors.New("-from-token-file is needed: a file with a token of the old server")
	}
	if (f.clientCert == "") != (f.clientKey == "") {
		return "", errors.New("-from-client-cert and -from-client-key are needed together")
	}
	text, err := textfile.Read(f.tokenFile)
	if words := strings.Fields(text); err == nil && len(words) != 1 {
		err = fmt.Errorf("%s: want one token in this file, found %d words", f.tokenFile, len(words))
	}
	return strings.TrimSpace(text), err
}

// migrateFlags are the flags of `grove migrate` and `grove migrate verify`.
type migrateFlags struct {
	oldServerFlags
	dryRun, yes, overwrite, keepExisting, copyUncertain bool
	accept                                              []string
}

func (f *migrateFlags) register(c *cobra.Command) {
	f.oldServerFlags.register(c)
	c.Flags().BoolVar(&f.overwrite, "overwrite", false,
		"replace the objects that were changed in Grove, and bring back those that were deleted there")
	c.Flags().BoolVar(&f.keepExisting, "keep-existing", false,
		"only add objects and versions, and leave even the objects that only the old server has changed")
	c.Flags().BoolVar(&f.copyUncertain, "copy-uncertain", false,
		"with -keep-existing, copy the objects that a killed run was just creating")
	c.Flags().StringSliceVar(&f.accept, "accept", nil,
		"kinds of differences that do not fail the command, separated by commas")
}

func newMigrate(env *process.Env) *cobra.Command {
	f, verifyFlags := &migrateFlags{}, &migrateFlags{}
	c := clientCommand(env, "migrate", "Copy the data of a Vault or OpenBao server, and adopt its tokens",
		cobra.NoArgs, f.run)
	f.register(c)
	c.Flags().BoolVar(&f.dryRun, "dry-run", false, "only show the plan")
	c.Flags().BoolVar(&f.yes, "yes", false, "do not ask for confirmation")
	verify := clientCommand(env, "verify", "Compare the old server with Grove, and write nothing",
		cobra.NoArgs, verifyFlags.verify)
	verifyFlags.register(verify)
	c.AddCommand(verify, newMigrateAdopt(env), newMigrateStop(env),
		clientCommand(env, "status", "Show the state of the adoption of tokens", cobra.NoArgs, showAdoption))
	return c
}

func (f *migrateFlags) config(s *session) (c migrate.Config, err error) {
	if s.client.PrintsOnly() {
		return c, errors.New("-output-curl-string and -output-policy cannot print a migration: use -dry-run")
	}
	if f.overwrite && f.keepExisting {
		return c, errors.New("-overwrite and -keep-existing cannot be combined")
	}
	c = migrate.Config{
		New: s.client.Preparatory(), Overwrite: f.overwrite, KeepExisting: f.keepExisting, CopyUncertain: f.copyUncertain,
		Progress: s.migrationProgress(),
	}
	for _, name := range f.accept {
		if !slices.Contains(migrate.DifferenceKinds, migrate.DifferenceKind(name)) {
			return c, fmt.Errorf("-accept=%s: want some of %v", name, migrate.DifferenceKinds)
		}
		c.Accept = append(c.Accept, migrate.DifferenceKind(name))
	}
	c.Old, err = f.client()
	return c, err
}

func (f *migrateFlags) verify(s *session, _ []string) error {
	c, err := f.config(s)
	if err != nil {
		return err
	}
	c.Verify = true
	report, err := migrate.Run(s.ctx, c)
	if err != nil {
		return err
	}
	return s.finishMigration(report)
}

func (f *migrateFlags) run(s *session, _ []string) error {
	c, err := f.config(s)
	switch {
	case err != nil:
		return err
	case !f.dryRun && !f.yes && !s.canConfirm():
		return errNoTerminal
	}
	c.DryRun = true
	report, err := migrate.Run(s.ctx, c)
	if err != nil {
		return err
	}
	if f.dryRun {
		return s.finishMigration(report)
	}
	if report.Changes() == 0 {
		return cmp.Or(migrate.UpdateInventory(s.ctx, c, report), s.finishMigration(report))
	}
	if s.print.ForHumans() {
		if err := s.printMigration(report); err != nil {
			return err
		}
	} else if len(report.Differences) > 0 { // standard output has only the last report
		var text strings.Builder
		writeDifferences(&text, report.Differences)
		fmt.Fprint(s.env.Stderr, text.String())
	}
	if !f.yes && !s.confirm("Copy these objects?") {
		return errors.New("nothing was copied")
	}
	if err := migrate.UpdateInventory(s.ctx, c, report); err != nil {
		return err
	}
	c.DryRun = false
	if report, err = migrate.Run(s.ctx, c); err != nil {
		return fmt.Errorf("%w\n\nThe same command continues the migration", err)
	}
	return s.finishMigration(report)
}

// migrationProgress returns a function that prints a line after each kind of objects, and at most
// every two seconds in between.
func (s *session) migrationProgress() func(string, migrate.Kind, int, int) {
	last := time.Now()
	return func(verb string, kind migrate.Kind, done, total int) {
		if done == total || time.Since(last) >= 2*time.Second {
			last = time.Now()
			s.warn("%s %s: %d of %d", verb, kind, done, total)
		}
	}
}

// finishMigration prints the last report. It fails if that has failures, or differences that the
// operator has not accepted.
func (s *session) finishMigration(r *migrate.Report) error {
	switch err, open := s.printMigration(r), r.Unaccepted(); {
	case err != nil:
		return err
	case len(r.Failures) > 0:
		return process.Exit(2, errors.New("some objects cannot be copied: remove the causes and run the command again"))
	case len(open) > 0:
		return process.Exit(2, fmt.Errorf("the servers differ: remove the differences, or accept them with -accept=%s",
			strings.Join(open, ",")))
	}
	return nil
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
		rows = append(rows, []string{
			string(c.Kind), strconv.Itoa(c.Created), strconv.Itoa(c.Updated), strconv.Itoa(c.Unchanged),
			strconv.Itoa(c.Failed),
		})
	}
	if err := output.WriteTable(s.env.Stdout, heads, rows); err != nil {
		return err
	}
	var text strings.Builder
	if len(r.Updates) > 0 {
		writeFindings(&text, "Updates", migrate.Finding{
			Text: "Grove has these objects in another form.", Objects: r.Updates,
		})
	}
	if len(r.OnlyInGrove) > 0 {
		const advice = "No run has found these objects at the old server."
		writeFindings(&text, "Only in Grove", migrate.Finding{Text: advice, Objects: r.OnlyInGrove})
	}
	writeFindings(&text, "Cannot come along", r.Manual...)
	writeFindings(&text, "Advice for both servers", r.Advice...)
	writeFindings(&text, "Not checked", r.Unchecked...)
	writeDifferences(&text, r.Differences)
	writeFindings(&text, "Failures", r.Failures...)
	return s.printLine("%s\n"+summary, text.String(), r.Changes())
}

func writeDifferences(b *strings.Builder, differences []migrate.Difference) {
	var findings []migrate.Finding
	for _, d := range differences {
		label := string(d.Kind)
		if d.Accepted {
			label += ", accepted"
		}
		findings = append(findings, migrate.Finding{Text: "[" + label + "] " + d.Text, Objects: d.Objects})
	}
	writeFindings(b, "Differences", findings...)
}

func writeFindings(b *strings.Builder, title string, findings ...migrate.Finding) {
	if len(findings) > 0 {
		fmt.Fprintf(b, "\n%s:\n", title)
	}
	for _, f := range findings {
		fmt.Fprintf(b, "  %s\n", output.SingleLine(f.Text))
		for _, name := range f.Objects[:min(len(f.Objects), shownObjects)] {
			fmt.Fprintf(b, "    %s\n", output.SingleLine(name))
		}
		if more := len(f.Objects) - shownObjects; more > 0 {
			fmt.Fprintf(b, "    and %d more; -format=json lists all\n", more)
		}
	}
}

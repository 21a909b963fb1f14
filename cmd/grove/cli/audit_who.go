package cli

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/auditlog"
	"github.com/tokengrove/grove/cmd/grove/output"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/internal/lazyregexp"
)

var (
	accessorPattern   = lazyregexp.New(`^[0-9A-Za-z]{24}(\.\w+)?$`)
	auditedHMACFormat = lazyregexp.New(`^hmac-sha256:[0-9a-f]{64}$`)
)

// whoFlags are the flags of `grove audit who`.
type whoFlags struct {
	devices []string
	offline bool
}

func newAuditWho(env *process.Env) *cobra.Command {
	f := new(whoFlags)
	c := clientCommand(env, "who ACCESSOR FILE…", "Find the records of a token in audit files",
		cobra.MinimumNArgs(2), f.run)
	c.Flags().StringArrayVar(&f.devices, "device", nil,
		"audit device that wrote the files; repeatable (default: all enabled devices)")
	c.Flags().BoolVar(&f.offline, "offline", false, "do not ask the server: the files have accessors in clear")
	return c
}

func (f *whoFlags) run(s *session, args []string) error {
	names, err := f.namesOf(s, tokenArg(args))
	if err != nil {
		return err
	}
	var matches []auditlog.Match
	var sum *auditlog.Summary
	if err := s.withAuditFiles(args[1:], func(files *auditlog.Files) (err error) {
		matches, sum, err = auditlog.Search{Names: names}.Find(s.ctx, files)
		return err
	}); err != nil {
		return err
	}
	s.warnAboutFiles(auditlog.Problems(sum.Files))
	switch {
	case len(matches) == 0:
		return process.Exit(2,
			errors.New("no record names this accessor; each device hashes with its own salt, "+
				"which is lost when the device is disabled"))
	case s.print.ForHumans():
		defer s.warn("These are the records of one token. For all that descends from it, use " +
			"`grove incident report -accessor=ACCESSOR FILE…`" + orAsk + ".")
		return printAuditMatches(s.env.Stdout, matches)
	}
	return s.printValue(matches)
}

// printValue prints a value in its JSON form, as JSON or YAML.
func (s *session) printValue(v any) error {
	text, err := json.Marshal(v)
	if err != nil {
		return err
	}
	var decoded any
	d := json.NewDecoder(strings.NewReader(string(text)))
	d.UseNumber()
	if err := d.Decode(&decoded); err != nil {
		return err
	}
	if object, ok := decoded.(map[string]any); ok {
		return s.print.Object(object, nil)
	}
	return s.print.Encode(decoded)
}

// namesOf returns the texts that stand for an accessor in audit files.
func (f *whoFlags) namesOf(s *session, accessor string) ([]string, error) {
	names := []string{accessor}
	switch {
	case auditedHMACFormat.MatchString(accessor):
		return names, nil
	case !accessorPattern.MatchString(accessor): // the text may be a token, so it is not quoted
		return nil, errors.New("want an accessor of 24 letters and digits, or its hmac-sha256:… from a record; " +
			"`grove token lookup` shows a token's accessor")
	case f.offline:
		return names, nil
	}
	devices := f.devices
	if len(devices) == 0 {
		a, err := s.get("listing the audit devices (-device and -offline avoid that)", auditPath)
		if err != nil {
			return nil, err
		}
		devices = slices.Sorted(maps.Keys(a.Data()))
	}
	for _, device := range devices {
		a, err := s.post("hashing the accessor", "sys/audit-hash/"+s.mountPath(device),
			map[string]any{"input": accessor})
		if err != nil {
			return nil, err
		}
		names = append(names, output.Text(a.Data()["hash"]))
	}
	return names, nil
}

// openInput opens a file, or standard input for the name "-".
func (s *session) openInput(name string) (io.ReadCloser, error) {
	if name == "-" {
		return io.NopCloser(s.env.Stdin), nil
	}
	return os.Open(name)
}

// printAuditMatches prints one row for each request: that of its response, if the files have it.
func printAuditMatches(w io.Writer, matches []auditlog.Match) error {
	answered := map[string]bool{}
	for _, m := range matches {
		if m.Entry.Type == "response" {
			answered[m.Entry.Request.ID] = true
		}
	}
	var rows [][]string
	for _, m := range matches {
		when := auditTime(m.Time)
		switch q := m.Entry.Request; {
		case m.Relation == auditlog.Cut:
			rows = append(rows, []string{when, string(m.Relation), "", fmt.Sprintf("see %s:%d", m.File, m.Line), ""})
		case m.Entry.Type != "request" || !answered[q.ID]:
			client, _ := q.Data["client_address"].(string)
			if !auditlog.IsAuthorizationCheck(q.Path) {
				client = ""
			}
			rows = append(rows, []string{
				when, string(m.Relation), cmp.Or(client, q.RemoteAddress), describeAuditedRequest(&m),
				describeAuditedResult(&m),
			})
		}
	}
	return output.WriteTable(w, []string{"Time", "Token is", "Address", "Request", "Result"}, rows)
}

// describeAuditedRequest shows the questions of an authorization check instead of its route.
func describeAuditedRequest(m *auditlog.Match) string {
	q := m.Entry.Request
	if questions, _ := q.Data["questions"].([]any); auditlog.IsAuthorizationCheck(q.Path) && len(questions) > 0 {
		return strings.Trim(output.Text(questions), "[]")
	}
	return q.Operation + " " + q.Path
}

func describeAuditedResult(m *auditlog.Match) string {
	switch e := &m.Entry; {
	case e.Type == "death":
		return "ended: " + output.Text(e.Request.Data["reason"])
	case e.Error != "":
		return strings.Join(strings.Fields(strings.TrimPrefix(e.Error, "1 error occurred:\n\t*")), " ")
	case e.Type == "request":
		return "no response recorded"
	case e.Auth != nil && e.Auth.PolicyResults != nil && !e.Auth.PolicyResults.Allowed:
		return "denied"
	case e.Response != nil && e.Response.Data["error"] != nil:
		return "invalid request"
	}
	return "ok"
}

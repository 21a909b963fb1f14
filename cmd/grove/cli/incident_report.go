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
	"github.com/tokengrove/grove/httpapi/wire"
)

// incidentReport adds what only the server knows to the findings in the files.
type incidentReport struct {
	*exposure.Report
	LiveWithoutOrigin map[string]int         `json:"live_without_origin"` // by the kind of credential
	PluginMounts      []wire.UsedPluginMount `json:"plugin_mounts"`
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
	addCSVFlag(c, &csv)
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
		Source struct {
			Selector   token.Source
			Kind, Name string
		}
		WithoutOrigin map[string]int `json:"without_origin"`
		Credentials   []wire.Credential
		OlderLogins   []wire.Credential      `json:"older_logins"`
		PluginMounts  []wire.UsedPluginMount `json:"plugin_mounts"`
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
	var accessors []string
	var hashErr error
	if resolved.Source.Kind == "token" && accessorPattern.MatchString(resolved.Source.Name) {
		accessors, hashErr = new(whoFlags).namesOf(s, resolved.Source.Name)
	}
	r := &incidentReport{LiveWithoutOrigin: resolved.WithoutOrigin, PluginMounts: resolved.PluginMounts}
	return r, s.withAuditFiles(names, func(files *auditlog.Files) (err error) {
		q := exposure.Query{Source: resolved.Source.Selector, Accessors: accessors, Nodes: nodes, Now: now}
		for _, c := range slices.Concat(resolved.Credentials, resolved.OlderLogins) {
			q.Trails = append(q.Trails, c.Origin)
		}
		for _, mt := range r.PluginMounts {
			if mt.Accessor != "" {
				q.PluginMounts = append(q.PluginMounts, mt.Accessor)
			}
		}
		if r.Report, err = exposure.Build(s.ctx, files, q); err == nil {
			r.Warnings = append(r.Warnings, warnings...)
			if hashErr != nil && r.NoOrigin.Requests > 0 {
				r.Warnings = append(r.Warnings, "cannot hash the accessor with sys/audit and sys/audit-hash, "+
					"so the token's own requests without an origin are left out")
			}
		}
		return err
	})
}

func (r *incidentReport) printTables(s *session) error {
	keys := useTable("Keys used", "Key", r.Keys)
	changes := newTitledTable("Changes to check", "Time,Kind,Request,Result,Request ID,Fields")
	for _, c := range r.Changes {
		changes.add(auditTime(c.Time), c.Kind, c.Operation+" "+c.Path, changeResult(&c), c.RequestID, c.Detail)
	}
	ways, logins := r.wayTables()
	return errors.Join(
		r.printWaysIn(s),
		s.printLine("Requests of the source: %d (%d refused or failed)%s", r.Requests, r.Refused, auditPeriod(r.Period)),
		writeTitledTables(s.env.Stdout, exposedSecretTable("Secrets to rotate", r.Secrets),
			exposedSecretTable("Secrets changed or moved since (an edit of a part of a field counts too)", r.Changed),
			keys),
		writeTitledTables(s.env.Stdout, r.pluginTables()...),
		writeTitledTables(s.env.Stdout, changes, ways, logins, gapTable(r.Gaps), r.noOriginTable()))
}

// pluginTables returns nothing if the source has used no plugin.
func (r *incidentReport) pluginTables() []*titledTable {
	if len(r.PluginMounts) == 0 {
		return nil
	}
	mounts := newTitledTable("Mounts of plugins (Grove cannot end what they issue without a lease)", "Mount,Plugin,Use,Not after")
	for _, mt := range r.PluginMounts {
		mounts.add(mt.Name(), mt.Type, pluginUseState(&mt), auditTime(mt.LastUse))
	}
	return []*titledTable{mounts, useTable("Requests to plugins without a lease", "Path", r.PluginRequests)}
}

func useTable(title, firstColumn string, uses []exposure.KeyUse) *titledTable {
	t := newTitledTable(title, firstColumn+",Operation,Requests,Last")
	for _, k := range uses {
		t.add(k.Key, k.Operation, countWithUnanswered(k.Requests, k.Unanswered), auditTime(k.Last))
	}
	return t
}

func pluginUseState(mt *wire.UsedPluginMount) string {
	if mt.Certain {
		return "used"
	}
	return "undecided"
}

// printWaysIn prints the start of the report, and an empty line after it.
func (r *incidentReport) printWaysIn(s *session) error {
	if len(r.WaysIn) == 0 {
		return nil
	}
	var text strings.Builder
	t := newTitledTable("Ways in", "Kind,Path,Remedy")
	for _, w := range r.WaysIn {
		t.add(string(w.Kind), w.Path, w.Remedy)
	}
	if err := writeTitledTables(&text, t); err != nil {
		return err
	}
	_, err := fmt.Fprintln(s.env.Stdout, strings.TrimLeft(text.String(), "\n"))
	return err
}

func (r *incidentReport) wayTables() (ways, logins *titledTable) {
	ways = newTitledTable("Ways back in", "Path,Kind,Since,Logins,Remedy")
	logins = newTitledTable("Logins that may have used them", "Way,Login,Address,Count,Last,Follow up")
	for _, w := range r.WaysBackIn {
		ways.add(w.Path, string(w.Kind), auditTime(w.Since), strconv.Itoa(w.Logins), w.Remedy)
		for _, c := range w.Clients {
			logins.add(w.Path, c.Path, c.Address, strconv.Itoa(c.Logins), auditTime(c.Last), followUpCommand(c))
		}
	}
	return ways, logins
}

// followUpCommand returns the command that shows what is left of some logins. A thief may have chosen the path.
func followUpCommand(c *exposure.LoginClient) string {
	flag, value := "owner", c.EntityID
	if value == "" {
		flag, value = "path", c.Path
	}
	since := c.First.Add(-time.Minute) // a token is older than its record
	return fmt.Sprintf("grove incident show -%s='%s' -since=%s", flag, strings.ReplaceAll(value, "'", `'\''`), auditTime(since))
}

func exposedSecretTable(title string, secrets []exposure.Secret) *titledTable {
	t := newTitledTable(title, "Path,Kind,State,Reads,Last read,Detail")
	for _, s := range secrets {
		t.add(s.Path, string(s.Kind), string(s.State), countWithUnanswered(s.Reads, s.Unanswered), auditTime(s.Last), s.Detail)
	}
	return t
}

func (r *incidentReport) noOriginTable() *titledTable {
	t, others := newTitledTable("Too old to have an origin, or undecided", "Credential,Count,Accessor"), r.NoOrigin.Requests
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

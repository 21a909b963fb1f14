package incidentui

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/httpapi/ui/page"
	"github.com/tokengrove/grove/httpapi/wire"
)

// sourceField is a way to name a source.
type sourceField struct{ Name, Label string }

var sourceFields = []sourceField{
	{"method", "Login method"}, {"path", "Path"}, {"owner", "Owner"}, {"accessor", "Accessor or branch"}, {"token", "Token"},
}

// content is the data of the page.
type content struct {
	Fields              []sourceField
	Field, Value, Since string // the source in the form
	Name, Reason        string
	Spare               []string

	Incident  *wire.Incident // nil until the source is contained
	Found     *wire.Descendants
	Branches  []branch
	Incidents []wire.Incident
	Warnings  []string
	Err       error
}

// branch is a row of the table of branches.
type branch struct {
	wire.Branch
	Spared bool
}

// CanChange reports whether the source can still be contained or ended.
func (p *content) CanChange() bool { return p.Incident == nil || p.Incident.EndedAt.IsZero() }

func serve(c *page.Context) error {
	p, err := readForm(c)
	if err != nil {
		return err
	}
	if c.Form("step") != "" {
		var done string
		if done, p.Err = p.apply(c); p.Err == nil {
			return c.RedirectWithFlash(page.URL(pageURL, "name", p.Name), done)
		}
	}
	if p.Incident != nil || c.Posted() {
		p.Err = cmp.Or(p.Err, p.search(c))
	} else {
		var list wire.IncidentList
		p.Err = c.Read(page.Path(incidentsPath).Sudo(), nil, &list)
		p.Incidents = list.Sorted()
	}
	v := page.View{Template: "incidents", Title: "Incidents", Data: p, Status: page.Status(p.Err)}
	if p.Incident != nil {
		v.Title, v.Crumbs = p.Name, []page.Crumb{{Label: v.Title, URL: pageURL}}
	} else if p.Field == "token" {
		p.Value = ""
	}
	return c.Render(v)
}

// readForm returns the posted fields, and the incident of the address. A form changes only the spared branches
// that it has seen, so an outdated page does not end one that a colleague has spared.
func readForm(c *page.Context) (*content, error) {
	field := func(name string) string { return strings.TrimSpace(c.Form(name)) }
	p := &content{
		Fields: sourceFields, Field: field("field"), Value: field("value"), Since: field("since"),
		Name: cmp.Or(c.Query("name"), field("name")), Reason: field("reason"), Spare: []string{},
	}
	for _, text := range c.Request.PostForm["spare"] {
		p.Spare = append(p.Spare, strings.Fields(text)...)
	}
	if c.Query("name") == "" {
		return p, nil
	}
	p.Incident = new(wire.Incident)
	err := c.Read(page.Path(incidentsPath, p.Name).Sudo(), nil, p.Incident)
	for _, id := range p.Incident.Source.Spare {
		if !slices.Contains(c.Request.PostForm["was_spared"], id.String()) {
			p.Spare = append(p.Spare, id.String())
		}
	}
	return p, err
}

// source returns the fields with which a request names the source.
func (p *content) source() map[string]any {
	body := map[string]any{"spare": p.Spare}
	if slices.ContainsFunc(sourceFields, func(f sourceField) bool { return f.Name == p.Field }) {
		body[p.Field] = p.Value
	}
	if p.Since != "" {
		body["since"] = p.Since
	}
	return body
}

// apply takes the step of the pressed button, and returns its message.
func (p *content) apply(c *page.Context) (done string, err error) {
	path, body := page.Path(incidentsPath, p.Name).Sudo(), p.source()
	switch step := c.Form("step"); {
	case p.Incident == nil && c.Read(path, nil, nil) == nil:
		return "", page.Errorf(http.StatusConflict, "An incident has this name already. Choose another one.")
	case step == "contain":
		body["reason"] = p.Reason
		return "Contained. Every node refuses these credentials, and new logins from the source.", c.Write(path, body, nil)
	case step == "release":
		return "Released.", c.Write(path.Join("release"), nil, nil)
	case step == "end" && c.Form("confirm") != "":
		return "Ended.", c.Write(path.Join("end"), body, nil)
	}
	return "", page.Errorf(http.StatusBadRequest, "Nothing was ended. Confirm that an ending cannot be undone.")
}

// search finds the descendants, and fixes the source for the next step.
func (p *content) search(c *page.Context) (err error) {
	body, found := p.source(), new(wire.Descendants)
	if p.Incident != nil {
		body["incident"] = p.Name
	}
	call := page.Call{Method: http.MethodPost, Path: page.Path(descendantsPath).Sudo(), Body: body}
	if p.Warnings, err = c.Fetch(call, found); err != nil {
		return err
	}
	source, whole := &found.Source, found
	if len(source.Spare) > 0 { // only a search without them describes the spared branches
		body["spare"], whole = []string{}, new(wire.Descendants)
		if _, err := c.Fetch(call, whole); err != nil {
			return err
		}
	}
	p.Found, p.Branches = found, branchRows(whole.Branches, source)
	p.Field, p.Value, p.Name = source.Field(), source.Label(), cmp.Or(p.Name, source.SuggestName(time.Now()))
	if !source.Since.IsZero() {
		p.Since = source.Since.Format(time.RFC3339Nano)
	}
	return nil
}

// branchRows has a row for each spared branch, even if it is not among the largest.
func branchRows(largest []wire.Branch, source *wire.IncidentSource) (rows []branch) {
	for _, b := range wire.NestBranches(largest) {
		rows = append(rows, branch{b, slices.Contains(source.Spare, b.ID)})
	}
	for _, id := range source.Spare {
		if !slices.ContainsFunc(rows, func(b branch) bool { return b.ID == id }) {
			rows = append(rows, branch{wire.Branch{CredentialNames: wire.CredentialNames{ID: id, Name: id.String()}}, true})
		}
	}
	return rows
}

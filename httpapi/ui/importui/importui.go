// Package importui has the page that imports the API keys of another system from a file.
//
// Contract: the file stays in memory for one request, and no page repeats a key or a hash.
package importui

import (
	"embed"
	"net/http"
	"strings"

	"github.com/tokengrove/grove/httpapi/keyimport"
	"github.com/tokengrove/grove/httpapi/ui/form"
	"github.com/tokengrove/grove/httpapi/ui/page"
	"github.com/tokengrove/grove/httpapi/wire"
)

//go:embed templates assets
var files embed.FS

const (
	importURL = "/ui/key-import"
	// maxShownErrors bounds the page for a file with a mistake in every row.
	maxShownErrors = 100
)

// Family returns the pages of this package.
func Family() page.Family {
	return page.Family{
		Name: "import", Files: files,
		Links: []page.Link{{
			Group: page.CustomersGroup, Label: "Import keys", URL: importURL, Icon: "plus",
			Needs: page.Need(keyimport.Path, "update", "sudo"),
		}},
		Routes: []page.Route{
			{
				Path: importURL, Get: func(c *page.Context) error { return new(importPage).render(c) },
				Post: importFile, Upload: true,
			},
		},
	}
}

// importPage is the form, with the outcome of its last submission.
type importPage struct {
	Roles                        []string
	Role, Policies, TTL, Columns string
	DateOrder                    string
	NoDefaultPolicy, Revive      bool

	Summary  *keyimport.Summary // nil unless a row was processed
	Errors   []keyimport.Result
	Warnings []string
	Err      error // has stopped the import
}

func (p *importPage) render(c *page.Context) error {
	p.Roles, _ = c.List(page.Path("auth/token/roles")) // only suggestions
	v := page.View{Template: "import", Title: "Import keys", Data: p, Assets: []string{"import.js"}}
	if p.Err != nil {
		v.Status = http.StatusBadRequest
		if status := page.Status(p.Err); status != http.StatusInternalServerError {
			v.Status = status
		}
	}
	return c.Render(v)
}

func importFile(c *page.Context) error {
	p := &importPage{
		Role: strings.TrimSpace(c.Form("role")), Policies: c.Form("policies"), TTL: strings.TrimSpace(c.Form("ttl")),
		Columns:         c.Form("columns"),
		NoDefaultPolicy: c.Form("no_default_policy") != "", Revive: c.Form("revive") != "",
		DateOrder: c.Form("date_order"),
	}
	p.Err = p.run(c)
	return p.render(c)
}

func (p *importPage) run(c *page.Context) error {
	columns, err := keyimport.ParseColumns(form.Split(p.Columns, ","))
	if err != nil {
		return err
	}
	if columns.DateOrder, err = keyimport.ParseDateOrder(p.DateOrder); err != nil {
		return err
	}
	upload, _, err := c.Request.FormFile("file")
	if err != nil {
		return page.Errorf(http.StatusBadRequest, "Choose a file.")
	}
	defer upload.Close()
	file, err := keyimport.NewReader(upload, columns)
	if err != nil {
		return err
	}
	im := keyimport.Import{
		Options: keyimport.Options{
			Policies: form.Split(p.Policies, ","), NoDefaultPolicy: p.NoDefaultPolicy, TTL: p.TTL, Revive: p.Revive,
			DryRun: c.Form("action") != "import",
		},
		Send:   func(r keyimport.Request) (wire.Import, error) { return p.send(c, r) },
		Report: p.collectErrors,
	}
	summary, err := im.Run(file)
	if summary.Rows > 0 {
		p.Summary = &summary
	}
	return err
}

func (p *importPage) send(c *page.Context, r keyimport.Request) (response wire.Import, err error) {
	rs, err := c.Call(page.Call{Method: http.MethodPost, Path: page.Path(keyimport.Path, p.Role).Sudo(), Body: r})
	if err != nil {
		return response, err
	}
	p.Warnings = rs.Warnings
	return response, rs.Decode(&response)
}

func (p *importPage) collectErrors(results []keyimport.Result, _ keyimport.Summary) {
	for _, r := range results {
		if r.Status == wire.ImportInvalid && len(p.Errors) < maxShownErrors {
			p.Errors = append(p.Errors, r)
		}
	}
}

package namespaceui

import (
	"strconv"
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/internal/namespaceusage"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

const limitsPath = namespaceusage.LimitsPath

// limitInput is a field of the form. Value is the configured limit, or "" for the default.
type limitInput struct{ Field, Label, Value string }

func limitInputs(configured namespaceusage.Amounts) []limitInput {
	text := func(n int64) string {
		if n == 0 {
			return ""
		}
		return strconv.FormatInt(n, 10)
	}
	memory := text(configured.Memory)
	if configured.Memory != 0 && configured.Memory%(1<<20) == 0 {
		memory = text(configured.Memory>>20) + "MiB"
	}
	return []limitInput{
		{"memory_bytes", "Memory", memory},
		{"tokens", "Tokens", text(configured.Tokens)},
		{"mounts", "Mounts", text(configured.Mounts)},
		{"rate", "Requests per second at each node", text(configured.Rate)},
	}
}

// limitsForm is the dot of limits.html.
type limitsForm struct {
	ID     string
	Report *namespaceusage.Report
	Inputs []limitInput
	CanSet bool
	Err    error
}

func showLimits(c *page.Context, n *child) error { return renderLimits(c, n, nil) }

func renderLimits(c *page.Context, n *child, refused error) error {
	report, err := namespaceusage.Read(c, n.Name)
	if err != nil {
		return err
	}
	inputs := limitInputs(report.Configured)
	for i := range inputs {
		if refused != nil {
			inputs[i].Value = c.Form(inputs[i].Field)
		}
	}
	return c.Render(page.View{
		Template: "limits", Title: "Limits of " + n.Path, Status: page.Status(refused),
		Data:   limitsForm{n.ID, report, inputs, c.Can(page.Need(limitsPath+"/"+n.Name, "update")), refused},
		Crumbs: []page.Crumb{{Label: "Namespaces", URL: listURL}},
	})
}

// setLimits gives each empty field its default.
func setLimits(c *page.Context, n *child) error {
	body := map[string]string{"memory_bytes": "0", "mounts": "0", "tokens": "0", "rate": "0"}
	for field := range body {
		if value := strings.TrimSpace(c.Form(field)); value != "" {
			body[field] = value
		}
	}
	switch err := c.Write(page.Path(limitsPath, n.Name), body, nil); {
	case page.IsRefusal(err):
		return renderLimits(c, n, err)
	case err != nil:
		return err
	}
	return c.RedirectWithFlash(listURL, "Saved the limits of "+n.Path+".")
}

package namespaceui

import (
	"strconv"
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

const limitsPath = "sys/grove/namespace-limits"

// limitRow is one limit of a namespace with its usage.
type limitRow struct {
	Field, Label        string
	Used, Limit         int64
	UsedText, LimitText string // UsedText is "" for the rate
	Input               string // the configured value, or ""
}

// readLimits returns the rows of a child, or for the name "" those of the session's namespace.
func readLimits(c *page.Context, name string) ([]limitRow, error) {
	var answer struct{ Limits, Configured, Usage map[string]int64 }
	path := page.Path(limitsPath)
	if name != "" {
		path = page.Path(limitsPath, name)
	}
	if err := c.Read(path, nil, &answer); err != nil {
		return nil, err
	}
	rows := []limitRow{
		{Field: "memory_bytes", Label: "Memory"}, {Field: "mounts", Label: "Mounts"}, {Field: "tokens", Label: "Tokens"},
		{Field: "rate", Label: "Requests per second at each node"},
	}
	for i := range rows {
		r, format := &rows[i], func(n int64) string { return page.Number(n) }
		if n := answer.Configured[r.Field]; n != 0 {
			r.Input = strconv.FormatInt(n, 10)
		}
		if r.Field == "memory_bytes" {
			format = mebibytes
			if n := answer.Configured[r.Field]; n != 0 && n%(1<<20) == 0 {
				r.Input = strconv.FormatInt(n>>20, 10) + "MiB"
			}
		}
		r.Limit, r.LimitText = answer.Limits[r.Field], format(answer.Limits[r.Field])
		if used, counted := answer.Usage[r.Field]; counted {
			r.Used, r.UsedText = used, format(used)
		}
	}
	return rows, nil
}

func mebibytes(n int64) string {
	if n > 0 && n < 1<<20/10 {
		return "under 0.1 MiB"
	}
	return strings.TrimSuffix(strconv.FormatFloat(float64(n)/(1<<20), 'f', 1, 64), ".0") + " MiB"
}

// limitsForm is the dot of limits.html.
type limitsForm struct {
	ID     string
	Rows   []limitRow
	CanSet bool
	Err    error
}

func showLimits(c *page.Context, n *child) error { return renderLimits(c, n, nil) }

func renderLimits(c *page.Context, n *child, refused error) error {
	rows, err := readLimits(c, n.Name)
	if err != nil {
		return err
	}
	for i := range rows {
		if refused != nil {
			rows[i].Input = c.Form(rows[i].Field)
		}
	}
	return c.Render(page.View{
		Template: "limits", Title: "Limits of " + n.Path, Status: page.Status(refused),
		Data:   limitsForm{n.ID, rows, c.Can(page.Need(limitsPath+"/"+n.Name, "update")), refused},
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

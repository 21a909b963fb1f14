package settings

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/ui/form"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

// findAction returns the action in the URL.
func (col *collection) findAction(c *page.Context) (engine.Action, error) {
	for _, a := range col.Schema.Actions {
		if a.Title == c.Query("action") {
			return a, col.checkName(c.Query("name"))
		}
	}
	return engine.Action{}, page.Errorf(http.StatusNotFound, "There is no such action.")
}

func (col *collection) actionPath(a engine.Action, name string) page.APIPath {
	path := col.Area.mountPath(col.Mount)
	for segment := range strings.SplitSeq(a.Pattern, "/") {
		if strings.HasPrefix(segment, "{") {
			segment = name
		}
		path = path.Join(segment)
	}
	return path
}

func (col *collection) actionNeed(a engine.Action, name string) page.Permission {
	if a.Write {
		return page.Need(col.actionPath(a, name).String(), "update")
	}
	return page.Need(col.actionPath(a, name).String(), "read")
}

// confirmAction asks for confirmation if the action writes. A read-only action runs at once.
func confirmAction(c *page.Context, col *collection) error {
	a, err := col.findAction(c)
	if err != nil {
		return err
	}
	if !a.Write {
		return runAction(c, col)
	}
	name := c.Query("name")
	return col.render(c, page.View{Template: "confirm", Title: a.Title + " of " + col.describe(name) + "?",
		Data: confirmation{
			Consequences: a.Help, Button: a.Title, Back: col.ObjectURL(name),
		}})
}

func runAction(c *page.Context, col *collection) error {
	a, err := col.findAction(c)
	if err != nil {
		return err
	}
	name := c.Query("name")
	call := page.Call{Method: http.MethodGet, Path: col.actionPath(a, name)}
	if a.Write {
		call.Method = http.MethodPost
	}
	rs, err := c.Call(call)
	if err != nil {
		return err
	}
	return col.showResult(c, rs, a.Result+" of "+col.describe(name), col.ObjectURL(name))
}

// result is the data of result.html.
type result struct {
	Data     map[string]any
	Warnings []string
	Next     string
}

// asSecret gives each text a button that copies it. Numbers and accessors only describe the secret.
func (r result) asSecret(title string) page.Secret {
	s := page.Secret{Title: title, Warnings: r.Warnings, Next: r.Next}
	for _, name := range slices.Sorted(maps.Keys(r.Data)) {
		if text, ok := r.Data[name].(string); ok && !strings.HasSuffix(name, "accessor") {
			s.Values = append(s.Values, page.SecretValue{Label: form.Label(name), Value: text})
		} else {
			s.Facts = append(s.Facts, page.Fact{Label: form.Label(name), Text: fmt.Sprint(r.Data[name])})
		}
	}
	return s
}

// showResult shows the data and warnings of a response. Without any, it continues to the next page.
func (col *collection) showResult(c *page.Context, rs *page.Response, message, next string) error {
	r := result{Warnings: rs.Warnings, Next: next}
	if err := rs.Decode(&r.Data); err != nil {
		return err
	}
	if len(r.Data) == 0 && len(r.Warnings) == 0 {
		return c.RedirectWithFlash(next, message+".", rs.Advice()...)
	}
	r.Warnings = append(r.Warnings, rs.Advice()...)
	if len(r.Data) > 0 && c.Posted() { // the data cannot be read again
		return c.RenderSecret(r.asSecret(message))
	}
	return col.render(c, page.View{Template: "result", Title: message, Data: r})
}

package reference

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/tokengrove/grove/httpapi/apidoc"
)

// routeWriter writes the page of a family of routes.
type routeWriter struct {
	*page
	catalog *apidoc.Catalog
}

func routeName(e apidoc.Endpoint) string { return e.Method + " " + e.FullPath() }

func routesPage(c *apidoc.Catalog, source *apidoc.Page, responses recordedResponses) *page {
	w := routeWriter{newPage(source.Name, source.Title, source.Summary), c}
	w.block(source.Intro)
	if source.Mount != "" {
		family := "secrets"
		if strings.HasPrefix(source.Mount, "auth/") {
			family = "auth"
		}
		w.paragraph(fmt.Sprintf("These routes exist after `grove %s enable %s`. With `-path`, the [mount](mounts.md) gets another path than `%s`.",
			family, source.Types[0], source.Mount))
	}
	w.heading(2, "Routes")
	if source.Name != "api" {
		w.paragraph("[The HTTP API](api.md) explains the types of parameters, the envelope of responses, and the errors of all routes.")
	}
	var contents [][]string
	for _, e := range source.At(source.Mount) {
		contents = append(contents, []string{fmt.Sprintf("[`%s`](#%s)", routeName(e), anchor(routeName(e))), e.Summary})
	}
	w.table([]string{"route", "purpose"}, contents)
	for _, e := range source.At(source.Mount) {
		w.operation(e, responses[routeName(e)])
	}
	if len(source.Objects) > 0 {
		w.heading(2, "Objects")
	}
	for _, o := range source.Objects {
		w.heading(3, o.Name)
		w.paragraph(o.Summary + w.includes(" It has", o.Fields))
		w.fields(o.Fields)
	}
	return w.page
}

func (w routeWriter) operation(e apidoc.Endpoint, response recordedResponse) {
	w.heading(3, code(routeName(e)))
	w.paragraph(e.Summary + " " + e.Description)
	w.paragraph("**Permission.** " + e.PermissionText())
	w.parameters(e)

	r, holder := &e.Response, " `data` has"
	if r.Plain {
		holder = " Instead of the envelope, the JSON body has"
	}
	w.paragraph("**Response.** " + r.Sentences(w.objectLink) + w.includes(holder, r.Fields))
	w.fields(r.Fields)
	var failures [][]string
	for _, failure := range e.Errors {
		failures = append(failures, []string{fmt.Sprint(failure.Status), failure.Text})
	}
	w.table([]string{"error", "reason"}, failures)

	w.code("shell", curl(e))
	switch {
	case json.Valid([]byte(response.text())):
		w.code("json", response.text())
	case response.Lines != nil:
		w.code("text", response.text())
	}
}

// parameters writes one table for the common parameters, one for each variant, and a sentence about
// each parameter that exists only for compatibility.
func (w routeWriter) parameters(e apidoc.Endpoint) {
	switch e.Body {
	case apidoc.AnyObject:
		w.paragraph("The body is any JSON object.")
	case apidoc.File:
		w.paragraph("The body is the file, so the parameters are in the query.")
	}
	var captions, compatTexts []string
	tables, compat := map[string][][]string{}, map[string][]string{}
	for i, p := range slices.Concat(e.Variables, e.Parameters) {
		caption, value := "", code(p.Default)
		switch {
		case p.Compat && compat[p.Text] == nil:
			compatTexts = append(compatTexts, p.Text)
			fallthrough
		case p.Compat:
			compat[p.Text] = append(compat[p.Text], fmt.Sprintf("`%s` (%s)", p.Name, p.Type))
			continue
		case i < len(e.Variables):
			value = "in the path"
		case p.Required:
			value = "required"
		case p.Default == "" && p.Type == apidoc.BooleanParameter:
			value = "`false`"
		}
		if p.Variant != "" {
			caption = fmt.Sprintf("With the `%s` `%s`, it also takes these parameters:", p.Selector, p.Variant)
		}
		if tables[caption] == nil {
			captions = append(captions, caption)
		}
		tables[caption] = append(tables[caption], []string{code(p.FullName()), string(p.Type), value, p.Meaning()})
	}
	for _, caption := range captions {
		w.paragraph(caption)
		w.table([]string{"parameter", "type", "default", "meaning"}, tables[caption])
	}
	var rows [][]string
	for _, text := range compatTexts {
		rows = append(rows, []string{strings.Join(compat[text], ", "), text})
	}
	w.table([]string{"accepted for Vault's clients", "meaning"}, rows)
}

// ownFields returns the fields that need a row of their own.
func ownFields(fields []apidoc.Field) []apidoc.Field {
	return slices.DeleteFunc(slices.Clone(fields), func(f apidoc.Field) bool { return f.Echoed || f.Name == apidoc.IncludedFields })
}

// includes returns the sentence that introduces a list of fields, or "" if there are none.
func (w routeWriter) includes(holder string, fields []apidoc.Field) string {
	own := len(ownFields(fields)) > 0
	switch {
	case len(fields) > 0 && fields[0].Name == apidoc.IncludedFields && own:
		return holder + " the fields of " + w.objectLink(fields[0].Type.Name) + ", and these:"
	case len(fields) > 0 && fields[0].Name == apidoc.IncludedFields:
		return holder + " the fields of " + w.objectLink(fields[0].Type.Name) + "."
	case own && len(fields) > len(ownFields(fields)):
		return " These fields are additional, or have another form:"
	case own:
		return holder + " these fields:"
	}
	return ""
}

func (w routeWriter) fields(fields []apidoc.Field) {
	var rows [][]string
	for _, f := range ownFields(fields) {
		name, kind := code(f.Name), f.Type.String()
		if f.Name == apidoc.OtherFields {
			name = "any name"
		}
		if object := f.Type.Innermost(); w.catalog.Objects[object] != nil {
			kind = strings.Replace(kind, object, w.objectLink(object), 1)
		}
		if f.Optional {
			kind += ", optional"
		}
		rows = append(rows, []string{name, kind, f.Text})
	}
	w.table([]string{"field", "type", "meaning"}, rows)
}

func (w routeWriter) objectLink(name string) string {
	file := w.catalog.Objects[name].Page + ".md"
	return fmt.Sprintf("[%s](%s#%s)", name, strings.TrimPrefix(file, w.name+".md"), name)
}

// sendsToken reports whether the example of an operation has the header X-Vault-Token.
func sendsToken(e apidoc.Endpoint) bool {
	inHeader := slices.ContainsFunc(e.Example.Headers, func(h apidoc.ExampleField) bool { return h.Name == "Authorization" })
	return !inHeader && e.Permission.Access != apidoc.Public && e.Permission.Access != apidoc.Client
}

// curl returns the command that sends the example of an operation.
func curl(e apidoc.Endpoint) string {
	first := "curl"
	switch e.Method {
	case apidoc.Head:
		first += " --head"
	case apidoc.Post, apidoc.Patch, apidoc.List, apidoc.Delete:
		first += " -X " + e.Method
	}
	if sendsToken(e) {
		first += ` -H "X-Vault-Token: $GROVE_TOKEN"`
	}
	words := []string{first}
	for _, h := range e.Example.Headers {
		words = append(words, "-H "+quote(h.Name+": "+h.Text))
	}
	if e.Page.Name == "auth-cert" && e.Permission.Access == apidoc.Public {
		words = append(words, "--cert client.crt --key client.key")
	}
	words = append(words, `"$GROVE_ADDR/v1/`+e.Mount+e.Example.Path+`"`)
	return joinWords(append(words, curlData(e)...))
}

func curlData(e apidoc.Endpoint) (words []string) {
	fields := e.Example.Fields
	switch {
	case e.Body == apidoc.File:
		return []string{"--data-binary @backup.snap"}
	case slices.Contains(e.Response.Content, "application/octet-stream"):
		return []string{"-o FILE"}
	case len(fields) == 0:
		return nil
	case e.HasBody() && e.Body != apidoc.Form:
		return []string{curlJSON(e.Example.Body())}
	case !e.HasBody():
		words = []string{"-G"}
	}
	for _, f := range fields {
		if url.QueryEscape(f.Text) == f.Text {
			words = append(words, "-d "+f.Name+"="+f.Text)
		} else {
			words = append(words, "--data-urlencode "+quote(f.Name+"="+f.Text))
		}
	}
	return words
}

func curlJSON(body json.RawMessage) string {
	text := strings.Join(formatJSON(body), "\n")
	if bytes.ContainsRune(body, '\'') {
		return "-d @- <<'EOF'\n" + text + "\nEOF"
	}
	return "-d " + quote(text)
}

func quote(text string) string { return "'" + text + "'" }

// joinWords continues a command on the next line where it would get too long.
func joinWords(words []string) string {
	text, column := words[0], len(words[0])
	for _, word := range words[1:] {
		first, _, _ := strings.Cut(word, "\n")
		if column+len(first) > 96 {
			text, column = text+" \\\n ", 1
		}
		text, column = text+" "+word, column+1+len(first)
	}
	return text
}

package database

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"regexp"
	"strings"
	"text/template"
	"text/template/parse"

	"github.com/tokengrove/grove/engine"
)

const (
	// minRandom is the minimum number of random characters in a username. If two leases shared a
	// name, revoking one would drop the user of the other.
	minRandom   = 8
	maxRandom   = 100
	maxTemplate = 1024
	// randomMarker replaces each random character while a template is validated.
	randomMarker = "\x01"
)

// wideFormat matches printf verbs whose width could produce very large output.
var wideFormat = regexp.MustCompile(`%[^a-zA-Z%]*(\d{3}|\*)`)

// templateData is the input of a username_template.
type templateData struct{ DisplayName, RoleName string }

// templateFuncs returns the functions of Vault's username templates. generate supplies random
// characters.
func templateFuncs(rq *engine.Request, generate func(n int) (string, error)) template.FuncMap {
	now := rq.Now.Time().UTC()
	truncate := func(n int, s string) (string, error) {
		if n <= 0 {
			return "", fmt.Errorf("truncate %d: want a number above zero", n)
		}
		return strings.ToValidUTF8(s[:min(n, len(s))], ""), nil
	}
	random := func(n int) (string, error) {
		if n <= 0 || n > maxRandom {
			return "", fmt.Errorf("random %d: want 1 to %d", n, maxRandom)
		}
		return generate(n)
	}
	return template.FuncMap{
		"random": random, "truncate": truncate, "uppercase": strings.ToUpper, "lowercase": strings.ToLower,
		"replace":          func(from, to, s string) string { return strings.ReplaceAll(s, from, to) },
		"sha256":           func(s string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(s))) },
		"base64":           func(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) },
		"unix_time":        func() string { return fmt.Sprint(now.Unix()) },
		"unix_time_millis": func() string { return fmt.Sprint(now.UnixMilli()) },
		"timestamp":        now.Format,
		"truncate_sha256": func(n int, s string) (string, error) {
			if n <= 8 || len(s) <= n {
				return truncate(n, s)
			}
			return s[:n-8] + fmt.Sprintf("%x", sha256.Sum256([]byte(s[n-8:])))[:8], nil
		},
		"printf": func(format string, args ...any) (string, error) {
			if wideFormat.MatchString(format) {
				return "", fmt.Errorf("printf %q: the width is too large", format)
			}
			return fmt.Sprintf(format, args...), nil
		},
	}
}

// renderUsername executes a username_template.
func renderUsername(text string, data templateData, functions template.FuncMap) (string, error) {
	t, err := template.New("username_template").Funcs(functions).Parse(text)
	if err != nil {
		return "", engine.Invalid("%v", err)
	}
	if t.Tree == nil || len(t.Templates()) > 1 {
		return "", engine.Invalid("username_template: nested templates are not supported")
	}
	for _, n := range t.Root.Nodes {
		switch n.(type) {
		case *parse.TextNode, *parse.ActionNode:
		default:
			return "", engine.Invalid("username_template: %s is not supported: use only text and pipelines", n)
		}
	}
	var b strings.Builder
	if err := t.Execute(&b, data); err != nil {
		return "", engine.Invalid("%v", err)
	}
	return b.String(), nil
}

// checkTemplate rejects a username_template that is invalid or could produce duplicate names.
func checkTemplate(rq *engine.Request, text string) error {
	if len(text) > maxTemplate {
		return engine.Invalid("username_template has %d bytes, at most %d are allowed", len(text), maxTemplate)
	}
	long := strings.Repeat("x", 64)
	name, err := renderUsername(text, templateData{long, long}, templateFuncs(rq, func(n int) (string, error) { return strings.Repeat(randomMarker, n), nil }))
	if err != nil {
		return err
	}
	if n := strings.Count(name, randomMarker); n < minRandom {
		return engine.Invalid("username_template: names have %d random characters, at least %d are needed, even with long role and display names: use {{random 20}}", n, minRandom)
	}
	return checkQuotable("generated username", strings.ReplaceAll(name, randomMarker, "x"))
}

// templatedUsername generates and validates a username from a template.
func templatedUsername(rq *engine.Request, text, role string, length int) (string, error) {
	name, err := renderUsername(text, templateData{rq.Client.DisplayName, role}, templateFuncs(rq, func(n int) (string, error) { return randomString(rq.Rand, n, alphanumeric) }))
	if err != nil {
		return "", err
	}
	if len(name) > length {
		return "", engine.Invalid("username_template generates a name of %d bytes, the database allows %d: use truncate", len(name), length)
	}
	return name, checkQuotable("generated username", name)
}

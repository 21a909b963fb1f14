package database

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"strings"
	"text/template"
	"text/template/parse"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/internal/lazyregexp"
)

const (
	// minRandom is the minimum number of random characters in a username. If two leases shared a
	// name, revoking one would drop the user of the other.
	minRandom   = 8
	maxRandom   = 100
	maxTemplate = 1024
	// maxText limits the input and the result of every function that can lengthen a text, including
	// those that text/template brings. Nested calls could otherwise grow exponentially.
	maxText   = 2 << 10
	hexDigits = "0123456789abcdef"
)

// wideFormat matches printf verbs whose width could produce very large output.
var wideFormat = lazyregexp.New(`%[^a-zA-Z%]*(\d{3}|\*)`)

// templateData is the input of a username_template.
type templateData struct{ DisplayName, RoleName string }

// generator returns n random characters of an alphabet.
type generator func(n int, alphabet string) (string, error)

// templateFuncs returns the functions of Vault's username templates.
func templateFuncs(rq *engine.Request, generate generator) template.FuncMap {
	now := rq.RealNow()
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
		return generate(n, alphanumeric)
	}
	return template.FuncMap{
		"random": random, "truncate": truncate, "uppercase": strings.ToUpper, "lowercase": strings.ToLower,
		"uuid": func() (string, error) {
			s, err := generate(32, hexDigits)
			if err != nil {
				return "", err
			}
			return strings.Join([]string{s[:8], s[8:12], s[12:16], s[16:20], s[20:]}, "-"), nil
		},
		"replace": func(from, to, s string) (string, error) { return bounded(strings.ReplaceAll(s, from, to)) },
		"hex":     func(s string) (string, error) { return bounded(hex.EncodeToString([]byte(s))) },
		"decode_hex": func(s string) (string, error) {
			b, err := hex.DecodeString(s)
			return string(b), err
		},
		"decode_base64": func(s string) (string, error) {
			b, err := base64.StdEncoding.DecodeString(s)
			return string(b), err
		},
		"glob":   engine.Glob,
		"sha256": func(s string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(s))) },
		"base64": func(s string) (string, error) {
			return bounded(base64.StdEncoding.EncodeToString([]byte(s)))
		},
		"unix_time":        func() string { return fmt.Sprint(now.Unix()) },
		"unix_time_millis": func() string { return fmt.Sprint(now.UnixMilli()) },
		"timestamp":        func(layout string) (string, error) { return bounded(now.Format(layout)) },
		"print":            boundedFunc(fmt.Sprint), "println": boundedFunc(fmt.Sprintln),
		"html": boundedFunc(template.HTMLEscaper), "js": boundedFunc(template.JSEscaper),
		"urlquery": boundedFunc(template.URLQueryEscaper),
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
			return bounded(fmt.Sprintf(format, args...))
		},
	}
}

func boundedFunc(f func(...any) string) func(...any) (string, error) {
	return func(args ...any) (string, error) { return bounded(f(args...)) }
}

func bounded(s string) (string, error) {
	if len(s) > maxText {
		return "", fmt.Errorf("the result has %d bytes, at most %d are allowed", len(s), maxText)
	}
	return s, nil
}

// checkNodes refuses loops and calls of templates, whose cost has no bound.
func checkNodes(list *parse.ListNode) error {
	if list == nil {
		return nil
	}
	for _, n := range list.Nodes {
		var err error
		switch n := n.(type) {
		case *parse.TextNode, *parse.ActionNode:
		case *parse.IfNode:
			err = cmp.Or(checkNodes(n.List), checkNodes(n.ElseList))
		case *parse.WithNode:
			err = cmp.Or(checkNodes(n.List), checkNodes(n.ElseList))
		default:
			err = engine.Invalid("username_template: %s is not supported: use only text, pipelines, if and with", n)
		}
		if err != nil {
			return err
		}
	}
	return nil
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
	if err := checkNodes(t.Root); err != nil {
		return "", err
	}
	for _, name := range []*string{&data.DisplayName, &data.RoleName} {
		*name = (*name)[:min(len(*name), maxText/4)] // leaves room to join and encode them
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
	return checkRandomness(rq, text, templateData{long, long})
}

// checkRandomness refuses a template whose names for data keep too few random characters. It renders
// the name twice, with two markers in the place of random characters, and counts the differences.
func checkRandomness(rq *engine.Request, text string, data templateData) error {
	var names [2]string
	var drawn, kept int
	for i, marker := range []string{"\x01", "\x02"} {
		var err error
		drawn = 0
		names[i], err = renderUsername(text, data, templateFuncs(rq, func(n int, _ string) (string, error) {
			drawn += n
			return strings.Repeat(marker, n), nil
		}))
		if err != nil {
			return err
		}
	}
	for i := range min(len(names[0]), len(names[1])) {
		if names[0][i] != names[1][i] {
			kept++
		}
	}
	if n := min(drawn, kept); n < minRandom {
		return engine.Invalid("username_template: names have %d random characters, at least %d are needed, "+
			"even with long role and display names: use {{random 20}} or {{uuid}}", n, minRandom)
	}
	return checkQuotable("generated username", strings.ReplaceAll(names[0], "\x01", "x"))
}

// templatedUsername generates and validates a username from a template.
func templatedUsername(rq *engine.Request, text, role string, length int) (string, error) {
	// A holder chooses the display name, which could push the random part out of a truncated name.
	data := templateData{rq.Client.DisplayName, role}
	if err := checkRandomness(rq, text, data); err != nil {
		return "", err
	}
	name, err := renderUsername(text, data,
		templateFuncs(rq, func(n int, alphabet string) (string, error) { return randomString(rq.Rand, n, alphabet) }))
	if err != nil {
		return "", err
	}
	if len(name) > length {
		return "", engine.Invalid("username_template generates a name of %d bytes, "+
			"the database allows %d: use truncate", len(name), length)
	}
	return name, checkQuotable("generated username", name)
}

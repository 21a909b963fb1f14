package page

import (
	"fmt"
	"html/template"
	"net/url"
	"strings"
	"time"
	"unicode"
)

// shortLength is the number of characters of a name in a table or title.
const shortLength = 80

// sharedFuncs returns the functions of all templates.
func sharedFuncs(a *assets) template.FuncMap {
	return template.FuncMap{
		"text":     fullText,
		"short":    shortText,
		"entity":   entityText,
		"plain":    func(v any) string { return Plain(fmt.Sprint(v)) },
		"truncate": truncate,
		"date":     func(t any) template.HTML { return timeElement(t, "date") },
		"ago":      func(t any) template.HTML { return timeElement(t, "relative") },
		"duration": Duration,
		"number":   Number,
		"count":    Count,
		"segment":  func(v any) string { return url.PathEscape(fmt.Sprint(v)) },
		"csrf":     func() template.HTML { return formTokenMark },
		"undoNote": func() template.HTML { return undoNoteMark },
		"asset":    a.url,
		"icon": func(name string) template.HTML {
			return markup(`<svg class="icon" aria-hidden="true"><use href="%s#%s"/></svg>`,
				a.url("page/icons.svg"), name)
		},
	}
}

// markup inserts escaped texts into a constant format.
func markup(format string, texts ...string) template.HTML {
	escaped := make([]any, len(texts))
	for i, text := range texts {
		escaped[i] = template.HTMLEscapeString(text)
	}
	return template.HTML(fmt.Sprintf(format, escaped...))
}

// Plain replaces control characters, direction marks and other invisible characters with their code
// points, so that a name cannot pose as another or reorder the text around it.
func Plain(text string) string {
	var b strings.Builder
	for _, r := range text {
		if unicode.In(r, unicode.Cc, unicode.Cf, unicode.Zl, unicode.Zp) {
			fmt.Fprintf(&b, "[%U]", r)
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}

// fullText shows a text from a user completely.
func fullText(v any) template.HTML { return markup(`<bdi>%s</bdi>`, Plain(fmt.Sprint(v))) }

// shortText shows the beginning of a text from a user on one line.
func shortText(v any) template.HTML {
	return markup(`<bdi class="short">%s</bdi>`, Plain(truncate(fmt.Sprint(v), shortLength)))
}

func truncate(text string, characters int) string {
	for i := range text {
		if characters--; characters < 0 {
			return text[:i] + "…"
		}
	}
	return text
}

// timeElement shows a time.Time or *time.Time in UTC. format.js converts it to the user's locale.
func timeElement(v any, format string) template.HTML {
	t, _ := v.(time.Time)
	if p, _ := v.(*time.Time); p != nil {
		t = *p
	}
	if t.IsZero() {
		return `<span class="muted">never</span>`
	}
	t = t.UTC()
	return markup(`<time datetime="%s" data-format="%s">%s</time>`,
		t.Format(time.RFC3339), format, t.Format("2006-01-02 15:04 MST"))
}

// Duration formats d with its two largest units, such as "3d 4h".
func Duration(d time.Duration) string {
	if d < time.Second {
		return d.Round(time.Millisecond).String()
	}
	var parts []string
	for i, unit := range []time.Duration{24 * time.Hour, time.Hour, time.Minute, time.Second} {
		if d >= unit && len(parts) < 2 {
			parts = append(parts, fmt.Sprintf("%d%c", d/unit, "dhms"[i]))
		}
		d %= unit
	}
	return strings.Join(parts, " ")
}

// Number formats an integer of any type with separators, such as "1,000".
func Number(n any) string {
	digits := fmt.Sprint(n)
	for i := len(digits) - 3; i > 0 && digits[i-1] != '-'; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	return digits
}

// Count formats an integer with the matching form of a noun.
func Count(n any, singular, plural string) string {
	if number := Number(n); number != "1" {
		return number + " " + plural
	}
	return "1 " + singular
}

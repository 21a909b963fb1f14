package output

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
)

// controlsTerminal reports whether r could move the cursor, or hide or reorder text.
func controlsTerminal(r rune) bool {
	return r != '\n' && r != '\t' && unicode.IsControl(r) || unicode.In(r, unicode.Bidi_Control, unicode.Zl, unicode.Zp)
}

func replaceControls(text string, escape func(rune) string) string {
	var b strings.Builder
	for _, r := range text {
		if controlsTerminal(r) {
			b.WriteString(escape(r))
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}

// EscapeControls escapes characters that could control a terminal. Names and metadata are untrusted
// input from other users.
func EscapeControls(text string) string {
	return replaceControls(text, func(r rune) string { return strings.Trim(strconv.QuoteRuneToASCII(r), "'") })
}

// SingleLine is like EscapeControls, and also escapes line breaks and tabs, which could forge rows.
func SingleLine(text string) string {
	return strings.ReplaceAll(strings.ReplaceAll(EscapeControls(text), "\n", `\n`), "\t", `\t`)
}

// Document prints a text of several lines. A terminal gets it escaped, and a file its exact bytes.
func (p *Printer) Document(text string) error {
	if p.terminal {
		text = EscapeControls(strings.ReplaceAll(text, "\r\n", "\n"))
	}
	_, err := fmt.Fprintln(p.out, text)
	return err
}

// writeEncoded prints JSON or YAML. Their encoders leave some control characters as they are, so a
// terminal gets those in the notation of JSON.
func (p *Printer) writeEncoded(text string) error {
	if p.terminal {
		text = replaceControls(text, func(r rune) string { return fmt.Sprintf(`\u%04x`, r) })
	}
	_, err := fmt.Fprint(p.out, text)
	return err
}

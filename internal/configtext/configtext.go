// Package configtext reads the text of server configurations, agent configurations and policies as editors
// save it: in UTF-8 or UTF-16, and with LF, CRLF or CR at the end of each line. It hands the text to the
// caller's parser of HCL or JSON, and names the characters that only look like syntax.
//
// Warnings start with line:column. Both count from 1, and columns count characters.
package configtext

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/hashicorp/hcl/hcl/token"

	"github.com/tokengrove/grove/internal/lazyregexp"
)

// Decode converts text to UTF-8. It accepts UTF-8, or UTF-16 with a byte order mark as Windows editors
// write it. Other encodings are errors; otherwise a policy for "café/*" would silently never match.
// The error starts with line:column.
func Decode(b []byte) (string, error) {
	out, _, err := transform.Bytes(unicode.BOMOverride(encoding.Nop.NewDecoder()), b)
	if err != nil {
		return "", err
	}
	text := string(out)
	for i := 0; i < len(text); {
		r, n := utf8.DecodeRuneInString(text[i:])
		if r == utf8.RuneError && n == 1 {
			return "", fmt.Errorf("%v: this is not UTF-8: save the file as UTF-8", Position(text, i))
		}
		i += n
	}
	return text, nil
}

// Parse decodes text and calls parse with it, with LF in the place of each lone CR. A text that parse
// refuses gets two more attempts: without blanks after the markers of heredocs, and with its CRs, which may
// be part of a string or of a comment. The error has passed Explain, and the result beside it is that of parse.
func Parse[T any](text string, parse func(text string) (T, error)) (result T, err error) {
	if text, err = Decode([]byte(text)); err != nil {
		return result, err
	}
	mended := mendLineEnds(text)
	if result, err = parse(mended); err == nil {
		return result, nil
	}
	if trimmed := trimHeredocMarkers(mended); trimmed != mended {
		if result, err = parse(trimmed); err == nil {
			return result, nil
		}
	}
	if mended != text && !HidesSyntax(text) {
		if verbatim, err := parse(text); err == nil {
			return verbatim, nil
		}
	}
	return result, Explain(mended, err)
}

// ParseConfig is Parse for a configuration. It ignores text after the end of JSON, as Vault does, and
// returns the Warnings.
func ParseConfig[T any](text string, parse func(text string) (T, error)) (result T, warnings []string, err error) {
	result, err = Parse(text, func(text string) (T, error) {
		warnings = Warnings(text)
		object, _ := cutAfterJSON(text)
		return parse(object)
	})
	return result, warnings, err
}

// Warnings names the parts of a valid text that probably mean something else than its author wants: a stray character,
// and text after the end of JSON.
func Warnings(text string) []string {
	object, ignored := cutAfterJSON(text)
	return append(strayWarnings(object), ignored...)
}

// Position returns the line and the column of an offset in text.
func Position(text string, offset int) token.Pos {
	before := mendLineEnds(text)[:offset]
	line := before[strings.LastIndexByte(before, '\n')+1:]
	return token.Pos{Offset: offset, Line: 1 + strings.Count(before, "\n"), Column: 1 + utf8.RuneCountInString(line)}
}

// lineEnds leaves CRLF as it is, which all parsers take. So it keeps every offset.
var lineEnds = strings.NewReplacer("\r\n", "\r\n", "\r", "\n")

func mendLineEnds(text string) string {
	if !HasLoneCR(text) {
		return text
	}
	return lineEnds.Replace(text)
}

// HasLoneCR reports whether text has a CR without an LF after it. The parsers end no line there.
func HasLoneCR(text string) bool { return strings.Count(text, "\r") > strings.Count(text, "\r\n") }

// HidesSyntax reports whether a comment goes on after a lone CR with something that looks like a block or
// an option.
func HidesSyntax(text string) bool {
	if !HasLoneCR(text) {
		return false
	}
	for t := range tokens(text) {
		if t.Type != token.COMMENT || strings.HasPrefix(t.Text, "/*") {
			continue
		}
		for line := range strings.SplitSeq(t.Text, "\r") {
			line = strings.TrimSpace(line)
			isComment := strings.HasPrefix(line, "#") || strings.HasPrefix(line, "//")
			if !isComment && strings.ContainsAny(line, `{}[]="`) {
				return true
			}
		}
	}
	return false
}

var heredocStart = lazyregexp.New(`<<-?([\pL\pN_]+)$`)

// trimHeredocMarkers removes the blanks at the end of the first and the last line of each heredoc.
func trimHeredocMarkers(text string) string {
	if !strings.Contains(text, "<<") {
		return text
	}
	var out strings.Builder
	marker := ""
	for line := range strings.Lines(text) {
		content := strings.TrimRight(line, "\r\n")
		trimmed, end := strings.TrimRight(content, " \t"), line[len(content):]
		if marker == "" {
			if match := heredocStart.FindStringSubmatch(trimmed); match != nil {
				marker, content = match[1], trimmed
			}
		} else if strings.TrimLeft(trimmed, " \t") == marker {
			marker, content = "", trimmed
		}
		out.WriteString(content + end)
	}
	return out.String()
}

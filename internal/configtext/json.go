package configtext

import (
	"fmt"
	"strings"

	"github.com/tailscale/hujson"

	"github.com/tokengrove/grove/internal/lazyregexp"
)

// IgnoredText ends the warning about text after the end of a JSON configuration.
const IgnoredText = "the text after the closing brace is ignored"

const jsonComment = `//.*|/\*([^*]|\*+[^*/])*\*+/`

var (
	jsonStart = lazyregexp.New(`^(\s|//.*\n|/\*([^*]|\*+[^*/])*\*+/)*\{`)
	// jsonBraces also matches strings and comments, so that their braces do not count.
	jsonBraces = lazyregexp.New(`[{}]|"(\\.|[^"\\])*"|` + jsonComment)
	// jsonPadding has Ctrl-Z, with which editors of DOS end a file.
	jsonPadding = lazyregexp.New(`^([\s\x1a]|` + jsonComment + `)*`)
)

// IsJSON reports whether the first token of text, after any comments, is an opening brace.
func IsJSON(text string) bool { return jsonStart.MatchString(text) }

// StandardJSON replaces comments and trailing commas with spaces, which keeps every offset. It leaves
// an invalid text to encoding/json, unless that would blame a comment at its start.
func StandardJSON(text string) (string, error) {
	standard, err := hujson.Standardize([]byte(text))
	switch {
	case err == nil:
		return string(standard), nil
	case strings.HasPrefix(strings.TrimSpace(text), "{"):
		return text, nil
	}
	return "", err
}

// cutAfterJSON returns a JSON text up to the brace that closes its object, and any other text as it is.
func cutAfterJSON(text string) (object string, warnings []string) {
	if !IsJSON(text) {
		return text, nil
	}
	depth := 0
	for _, match := range jsonBraces.FindAllStringIndex(text, -1) {
		switch end := match[1]; text[match[0]] {
		case '{':
			depth++
		case '}':
			if depth--; depth > 0 {
				continue
			}
			if rest := end + len(jsonPadding.FindString(text[end:])); rest < len(text) {
				warnings = []string{fmt.Sprintf("%v: %s", Position(text, rest), IgnoredText)}
			}
			return text[:end], warnings
		}
	}
	return text, nil
}

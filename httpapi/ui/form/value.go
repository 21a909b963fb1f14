package form

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/field"
)

func isList(f *engine.Field) bool { return f.Kind == engine.Strings || f.Kind == engine.Array }

func isDuration(f *engine.Field) bool {
	return f.Kind == engine.Seconds || f.Kind == engine.SignedSeconds || f.Format == engine.Duration
}

// format returns the texts that stand for a stored value. Reads return some values in another type
// than writes take, so the API's decoder converts them first.
func format(f *engine.Field, stored any) []string {
	if (stored == nil || stored == "") && (f.Kind == engine.Boolean || len(f.Choices) > 0) {
		stored = f.Default
	}
	if stored == nil && f.Format == engine.Clearable {
		stored = f.Default
	}
	if stored == nil || f.Secret {
		return nil
	}
	kind := f.Kind
	if isDuration(f) {
		kind = engine.SignedSeconds
	}
	if decoded, _, _, err := field.Decode(engine.Fields{"": kind}, map[string]any{"": stored}, nil); err == nil {
		stored = decoded[""]
	}
	if list, ok := stored.([]string); ok && f.Format == engine.Multiline {
		return list
	}
	if stored == false || f.Default == "" && (stored == int64(0) || stored == time.Duration(0)) {
		return nil
	}
	return normalize(f, []string{formatValue(stored)})
}

func formatValue(value any) string {
	switch v := value.(type) {
	case time.Duration:
		return formatDuration(v)
	case []string:
		return formatList(v)
	case map[string]string:
		return formatPairs(v)
	case map[string]any:
		return formatJSON(v)
	}
	return fmt.Sprint(value)
}

// formatDuration returns a short text that field.ParseDuration reads as exactly d.
func formatDuration(d time.Duration) string {
	const day = 24 * time.Hour
	if d != 0 && d%day == 0 {
		return fmt.Sprintf("%dd", d/day)
	}
	return strings.NewReplacer("h0m0s", "h", "m0s", "m").Replace(d.String())
}

// formatPairs returns lines of key=value, or JSON if a browser or parsePairs would change those lines.
func formatPairs(pairs map[string]string) string {
	var all []string
	for _, key := range slices.Sorted(maps.Keys(pairs)) {
		all = append(all, key+"="+pairs[key])
	}
	text := strings.Join(all, "\n")
	hasControl := strings.ContainsFunc(text, func(r rune) bool { return r != '\n' && unicode.IsControl(r) })
	if parsed, _ := parsePairs(text); hasControl || !maps.Equal(parsed, pairs) {
		return formatJSON(pairs)
	}
	return text
}

func formatJSON[V any](object map[string]V) string {
	if len(object) == 0 {
		return ""
	}
	text, _ := json.MarshalIndent(object, "", "  ") // the object was decoded from JSON
	return string(text)
}

// parse returns the value of a field for the texts of its input, or a message for the user. An
// empty input stands for the default, unless the field is clearable.
func parse(f *engine.Field, texts []string) (value any, problem string) {
	text := cmp.Or(strings.TrimSpace(strings.Join(texts, "\n")), f.Default)
	switch {
	case f.Format == engine.Verbatim, f.Format == engine.Clearable && len(texts) == 0:
		return strings.Join(texts, "\n"), ""
	case f.Kind == engine.Boolean:
		return len(texts) > 0, ""
	case isList(f) && f.Format == engine.Multiline:
		return engine.OrEmpty(texts), ""
	case isList(f):
		return parseList(text)
	case isDuration(f):
		return parseDuration(f, cmp.Or(text, "0"))
	case f.Kind == engine.Integer:
		return parseInteger(cmp.Or(text, "0"))
	case f.Kind == engine.Pairs:
		return parsePairs(text)
	case f.Kind == engine.Object:
		return parseObject(cmp.Or(text, "{}"))
	case f.Format == engine.Masked && strings.Contains(text, engine.Mask):
		return nil, "The stored password is hidden. Replace " + engine.Mask + " to change this value."
	}
	return text, ""
}

// Split returns the parts of a text that are not blank, without their surrounding spaces.
func Split(text, separator string) (parts []string) {
	for part := range strings.SplitSeq(text, separator) {
		if part = strings.TrimSpace(part); part != "" {
			parts = append(parts, part)
		}
	}
	return parts
}

// parseList reads one element per line. Commas also separate elements, as on the command line. A
// line in quotes is a single element.
func parseList(text string) (list []string, problem string) {
	list = []string{}
	for _, line := range Split(text, "\n") {
		if !strings.HasPrefix(line, `"`) {
			list = append(list, Split(line, ",")...)
			continue
		}
		element, err := strconv.Unquote(line)
		if err != nil {
			return nil, "Put each quoted value on a line of its own."
		}
		list = append(list, element)
	}
	return list, ""
}

// formatList quotes the elements that parseList would not read as they are.
func formatList(list []string) string {
	all := slices.Clone(list)
	for i, element := range all {
		if strings.ContainsAny(element, `,"`) ||
			strings.ContainsFunc(element, func(r rune) bool { return !strconv.IsPrint(r) }) {
			all[i] = strconv.Quote(element)
		}
	}
	return strings.Join(all, "\n")
}

func parseDuration(f *engine.Field, text string) (value, problem string) {
	switch d, err := field.ParseDuration(text); {
	case text == f.Default:
	case err != nil:
		problem = "Enter a duration such as 45s, 1h30m or 7d."
	case d%time.Second != 0:
		problem = "Enter whole seconds."
	case d < 0 && f.Kind != engine.SignedSeconds:
		problem = "The duration cannot be negative."
	}
	return text, problem
}

func parseInteger(text string) (n int64, problem string) {
	n, err := strconv.ParseInt(field.PlainInteger(text), 10, 64)
	if err != nil {
		return 0, "Enter a whole number."
	}
	return n, ""
}

func parsePairs(text string) (pairs map[string]string, problem string) {
	const syntax = "Enter one key=value per line, or a JSON object of strings."
	pairs = map[string]string{}
	if strings.HasPrefix(text, "{") {
		if json.Unmarshal([]byte(text), &pairs) != nil {
			return nil, syntax
		}
		return pairs, ""
	}
	for _, line := range Split(text, "\n") {
		key, value, ok := strings.Cut(line, "=")
		if !ok || key == "" {
			return nil, syntax
		}
		pairs[strings.TrimSpace(key)] = strings.TrimSpace(value)
	}
	return pairs, ""
}

func parseObject(text string) (object json.RawMessage, problem string) {
	if !strings.HasPrefix(text, "{") {
		return nil, "Enter a JSON object in braces."
	}
	if err := json.Unmarshal([]byte(text), &object); err != nil {
		return nil, fmt.Sprintf("Enter a JSON object: %v.", err)
	}
	return object, ""
}

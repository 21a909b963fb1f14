package reference

import (
	"bytes"
	"encoding/json"
	"strings"
)

// member is a field of a JSON object, or an element of a list.
type member struct {
	name  string
	value json.RawMessage
}

// members splits a valid JSON object or list, and keeps its order. Other values have none.
func members(value json.RawMessage) (all []member) {
	d := json.NewDecoder(bytes.NewReader(value))
	open, _ := d.Token()
	for _, nested := open.(json.Delim); nested && d.More(); {
		var m member
		if open == json.Delim('{') {
			name, _ := d.Token()
			m.name, _ = name.(string)
		}
		if d.Decode(&m.value) != nil {
			break
		}
		all = append(all, m)
	}
	return all
}

// formatJSON returns the lines of a value. An object or list that is short stays on one line.
func formatJSON(value json.RawMessage) []string { return formatValue(value, "", "", "") }

func formatValue(value json.RawMessage, indent, label, comma string) []string {
	parts := members(value)
	if len(parts) == 0 {
		readable := strings.NewReplacer(`\u003c`, "<", `\u003e`, ">", `\u0026`, "&")
		return []string{indent + label + readable.Replace(string(value)) + comma}
	}
	open, end := string(value[:1]), string(value[len(value)-1:])
	var lines, flat []string
	for i, m := range parts {
		name, separator := "", ","
		if open == "{" {
			quoted, _ := json.Marshal(m.name)
			name = string(quoted) + ": "
		}
		if i == len(parts)-1 {
			separator = ""
		}
		lines = append(lines, formatValue(m.value, indent+"  ", name, separator)...)
		flat = append(flat, strings.TrimSpace(lines[len(lines)-1]))
	}
	if line := indent + label + open + strings.Join(flat, " ") + end + comma; len(lines) == len(parts) && len(line) <= 92 {
		return []string{line}
	}
	return append(append([]string{indent + label + open}, lines...), indent+end+comma)
}

package pki

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
)

// Roles, the settings of an issuer and the configurations are structs whose JSON names are those of
// the API. The functions of this file convert them by their schema, so that each field reads back.

// assign sets the fields of the struct *to that values contains.
func assign[T any](to *T, values engine.Values) error {
	text, err := json.Marshal(values)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, to)
}

// defaultsOf returns the default of each field of a schema. The defaults are constants, and a test
// checks that they parse.
func defaultsOf(s *engine.Schema) engine.Values {
	values := engine.Values{}
	for _, g := range s.Groups {
		for _, f := range g.Fields {
			switch f.Kind {
			case engine.Boolean:
				values[f.Name] = f.Default == "true"
			case engine.Integer:
				values[f.Name], _ = strconv.ParseInt(cmp.Or(f.Default, "0"), 10, 64)
			case engine.Seconds:
				values[f.Name], _ = time.ParseDuration(cmp.Or(f.Default, "0"))
			case engine.Strings, engine.Array:
				values[f.Name] = strings.FieldsFunc(f.Default, func(r rune) bool { return r == ',' })
			default:
				values[f.Name] = f.Default
			}
		}
	}
	return values
}

// update applies a write or a patch to *to. A write resets the fields that it omits if the schema
// says so, and a patch resets those that are null. Lists lose their empty elements.
func update[T any](to *T, s *engine.Schema, rq *engine.Request) error {
	values := engine.Values{}
	for name, fallback := range defaultsOf(s) {
		sent, inBody := rq.Client.Sent[name]
		switch {
		case rq.Op == engine.Patch && inBody && sent == nil:
			values[name] = fallback
		case rq.Has(name):
			values[name] = rq.Values[name]
			if list, ok := rq.Values[name].([]string); ok {
				values[name] = withoutEmpty(list)
			}
		case rq.Op == engine.Write && s.Replaces:
			values[name] = fallback
		}
	}
	return assign(to, values)
}

// show returns the fields of a schema in *from, as a read answers them.
func show[T any](from *T, s *engine.Schema) (map[string]any, error) {
	text, err := json.Marshal(from)
	if err != nil {
		return nil, err
	}
	var stored map[string]json.RawMessage
	if err := json.Unmarshal(text, &stored); err != nil {
		return nil, err
	}
	data := map[string]any{}
	for name, fallback := range defaultsOf(s) {
		switch _, isDuration := fallback.(time.Duration); {
		case isDuration:
			nanoseconds, _ := strconv.ParseInt(string(stored[name]), 10, 64)
			data[name] = nanoseconds / int64(time.Second)
		case string(stored[name]) == "null":
			data[name] = []string{}
		default:
			data[name] = stored[name]
		}
	}
	return data, nil
}

// respondWith answers with the fields of a schema in *from.
func respondWith[T any](from *T, s *engine.Schema) (*engine.Response, error) {
	data, err := show(from, s)
	return &engine.Response{Data: data}, err
}

// withoutEmpty returns a list that is not nil and has no empty element.
func withoutEmpty(list []string) []string {
	return slices.DeleteFunc(append([]string{}, list...), func(s string) bool { return s == "" })
}

// checkChoice refuses a value that is not one of choices.
func checkChoice(field, value string, choices ...string) error {
	if slices.Contains(choices, value) {
		return nil
	}
	return engine.Invalid("%s must be one of %s, got %.100q", field, strings.Join(choices, ", "), value)
}

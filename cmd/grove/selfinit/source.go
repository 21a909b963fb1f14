package selfinit

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"text/template"

	"github.com/tokengrove/grove/cmd/grove/textfile"
)

// source describes a value that is only known when its request is sent.
type source struct {
	Kind string `json:"eval_source"`
	Type string `json:"eval_type"`

	Variable       string `json:"env_var"`
	RequirePresent bool   `json:"require_present"`

	Path string `json:"path"`

	Block    string `json:"initialize_name"`
	Request  string `json:"request_name"`
	Response string `json:"response_name"`
	Selector any    `json:"field_selector"` // a key, or a list of keys and positions

	Template string         `json:"template"`
	Data     map[string]any `json:"data"`
}

// replaceSources returns a copy of v in which each source is replaced by its evaluation.
func replaceSources(v any, evaluate func(*source) (any, error)) (_ any, err error) {
	switch v := v.(type) {
	case []any:
		list := make([]any, len(v))
		for i := range v {
			if list[i], err = replaceSources(v[i], evaluate); err != nil {
				return nil, err
			}
		}
		return list, nil
	case map[string]any:
		if kind, isSource := v["eval_source"]; isSource {
			return evaluateObject(kind, v, evaluate)
		}
		object := make(map[string]any, len(v))
		for _, key := range slices.Sorted(maps.Keys(v)) {
			if object[key], err = replaceSources(v[key], evaluate); err != nil {
				return nil, fmt.Errorf("%s: %w", key, err)
			}
		}
		return object, nil
	}
	return v, nil
}

var sourceKinds = []any{"env", "file", "request", "response", "template"}

func evaluateObject(kind any, object map[string]any, evaluate func(*source) (any, error)) (any, error) {
	if !slices.Contains(sourceKinds, kind) {
		return nil, fmt.Errorf("eval_source %v is not supported: want one of %v", kind, sourceKinds)
	}
	var s source
	if err := convert(object, &s); err != nil {
		return nil, err
	}
	return evaluate(&s)
}

// convert stores v in the value that into points to, by way of JSON. Unknown fields are errors.
func convert(v, into any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return decodeJSON(b, into)
}

func decodeJSON(b []byte, into any) error {
	d := json.NewDecoder(bytes.NewReader(b))
	d.UseNumber()
	d.DisallowUnknownFields()
	return d.Decode(into)
}

var valueTypes = []string{
	"string", "int", "float64", "bool", "[]string", "map", "map[string]any", "map[string]interface{}",
	"any", "interface{}",
}

// validate checks s, which may refer to the requests in earlier.
func (s *source) validate(earlier map[requestID]bool) error {
	switch {
	case !slices.Contains(valueTypes, s.Type):
		return fmt.Errorf("eval_type %q: want one of %s", s.Type, strings.Join(valueTypes, ", "))
	case s.Kind == "env" && s.Variable == "":
		return errors.New("the source env needs env_var")
	case s.Kind == "file" && s.Path == "":
		return errors.New("the source file needs path")
	case (s.Kind == "request" || s.Kind == "response") && !earlier[s.reference()]:
		return fmt.Errorf("initialize_name and %s_name must name an earlier request, but name %s",
			s.Kind, s.reference())
	case s.Kind == "template":
		_, err := s.parseTemplate()
		return err
	}
	return nil
}

func (s *source) reference() requestID {
	if s.Kind == "request" {
		return requestID{s.Block, s.Request}
	}
	return requestID{s.Block, s.Response}
}

var templateFunctions = template.FuncMap{
	"uppercase": strings.ToUpper, "lowercase": strings.ToLower,
	"replace": func(old, with, text string) string { return strings.ReplaceAll(text, old, with) },
	"sha256":  func(text string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(text))) },
	"base64":  func(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) },
}

func (s *source) parseTemplate() (*template.Template, error) {
	return template.New("").Option("missingkey=error").Funcs(templateFunctions).Parse(s.Template)
}

// evaluator resolves sources.
type evaluator struct {
	getenv  func(string) string
	history *history
	files   map[string]string // each file is read once, because it may be a pipe
}

func (e *evaluator) evaluate(s *source) (any, error) {
	v, err := e.read(s)
	if err != nil {
		return nil, err
	}
	return asType(v, s.Type)
}

func (e *evaluator) read(s *source) (any, error) {
	switch s.Kind {
	case "env":
		text := e.getenv(s.Variable)
		if text == "" && s.RequirePresent {
			return nil, fmt.Errorf("the environment variable %s is not set, or empty", s.Variable)
		}
		return text, nil
	case "file":
		return e.readFile(s.Path)
	case "request":
		return selectField(e.history.Requests, s)
	case "response":
		return selectField(e.history.Responses, s)
	}
	return e.render(s)
}

func (e *evaluator) readFile(path string) (string, error) {
	if text, ok := e.files[path]; ok {
		return text, nil
	}
	text, err := textfile.Read(path)
	if err == nil {
		e.files[path] = text
	}
	return text, err
}

func (e *evaluator) render(s *source) (string, error) {
	t, err := s.parseTemplate()
	if err != nil {
		return "", err
	}
	data := map[string]any{"requests": e.history.Requests, "responses": e.history.Responses}
	for name, v := range s.Data { // order: fills a map
		if data[name], err = replaceSources(v, e.evaluate); err != nil {
			return "", err
		}
	}
	var text strings.Builder
	err = t.Execute(&text, data)
	return text.String(), err
}

// selectField returns the part of an earlier request or response that s selects.
func selectField(all records, s *source) (any, error) {
	v, ok := all[s.reference().block][s.reference().request]
	if !ok {
		return nil, fmt.Errorf("%s was skipped", s.reference())
	}
	keys, isList := s.Selector.([]any)
	if !isList && s.Selector != nil {
		keys = []any{s.Selector}
	}
	for _, key := range keys {
		if v = child(v, fmt.Sprint(key)); v == nil {
			return nil, fmt.Errorf("the %s of %s has no field %v", s.Kind, s.reference(), keys)
		}
	}
	return v, nil
}

// child returns a field of an object or an element of a list, or nil.
func child(v any, key string) any {
	switch v := v.(type) {
	case map[string]any:
		return v[key]
	case []any:
		if i, err := strconv.Atoi(key); err == nil && i >= 0 && i < len(v) {
			return v[i]
		}
	}
	return nil
}

// asType converts v to an eval_type. The error does not quote v, which may be a secret.
func asType(v any, name string) (any, error) {
	_, isList := v.([]any)
	_, isObject := v.(map[string]any)
	text, ok := fmt.Sprint(v), !isList && !isObject
	var err error
	switch name {
	case "string":
		v = text
	case "int":
		v, err = strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	case "float64":
		v, err = strconv.ParseFloat(strings.TrimSpace(text), 64)
	case "bool":
		v, err = strconv.ParseBool(strings.TrimSpace(text))
	case "[]string":
		if ok = !isObject; !isList {
			v = []any{text}
		}
	case "any", "interface{}":
		ok = true
	default:
		ok = isObject
	}
	if err != nil || !ok {
		return nil, fmt.Errorf("the value does not have the eval_type %s", name)
	}
	return v, nil
}

package field

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/wire"
)

// convert converts a decoded JSON, form or query value to the Go type of a kind.
func convert(k engine.Kind, v any) (any, error) {
	switch k {
	case engine.Text:
		if _, isText := v.(string); isText {
			return v, nil // without another allocation
		}
		return toText("", v)
	case engine.TextOrObject:
		if _, isObject := v.(map[string]any); isObject {
			return v, nil
		}
		return toText("", v)
	case engine.Integer:
		return toInt(v)
	case engine.Boolean:
		return ToBool(v)
	case engine.Seconds:
		return ToSeconds(v)
	case engine.SignedSeconds:
		return toSignedSeconds(v)
	case engine.Strings:
		return toStrings(v, true)
	case engine.Array:
		return toStrings(v, false)
	case engine.Batch:
		return toBatch(v)
	case engine.Object:
		// PHP and Lua encode an empty object as an empty list.
		if list, isList := v.([]any); v == nil || isList && len(list) == 0 {
			return map[string]any{}, nil
		}
		if m, ok := v.(map[string]any); ok {
			return m, nil
		}
		return nil, fmt.Errorf("'' expected a map, got '%s'", reflect.TypeOf(v).Kind())
	}
	return toPairs(v)
}

// typeMismatch returns the error of Vault's decoder. name is "" for the field itself.
func typeMismatch(name, want string, v any) error {
	return fmt.Errorf("'%s' expected type '%s', got unconvertible type '%T', value: '%v'", name, want, v, v)
}

func toText(name string, v any) (string, error) {
	switch v := v.(type) {
	case nil:
		return "", nil
	case string:
		return v, nil
	case json.Number:
		return v.String(), nil
	case bool:
		if v {
			return "1", nil
		}
		return "0", nil
	}
	return "", typeMismatch(name, "string", v)
}

func toInt(v any) (int64, error) {
	var s string
	switch v := v.(type) {
	case nil:
		return 0, nil
	case bool:
		if v {
			return 1, nil
		}
		return 0, nil
	case json.Number:
		s = v.String()
	case string:
		s = v
	default:
		return 0, typeMismatch("", "int", v)
	}
	if s == "" {
		return 0, nil
	}
	n, err := strconv.ParseInt(PlainInteger(s), 0, 64)
	switch {
	case err == nil:
		return n, nil
	case errors.Is(err, strconv.ErrRange):
		return 0, fmt.Errorf("%.50s is out of range: a whole number has at most 18 digits", s)
	case decimal.MatchString(s) && strings.ContainsAny(s, ".eE"):
		return 0, fmt.Errorf("%s is not a whole number", s)
	}
	return 0, fmt.Errorf("cannot parse '' as int: %w", err)
}

// ToBool converts a boolean, number or string. Null and "" are false.
func ToBool(v any) (bool, error) {
	var s string
	switch v := v.(type) {
	case nil:
		return false, nil
	case bool:
		return v, nil
	case json.Number:
		s = v.String()
	case string:
		s = v
	default:
		return false, typeMismatch("", "bool", v)
	}
	if s == "" {
		return false, nil
	}
	b, err := strconv.ParseBool(s)
	if err != nil {
		return false, fmt.Errorf("cannot parse '' as bool: %w", err)
	}
	return b, nil
}

// ToSeconds converts a number or string to a non-negative duration in whole seconds. Only zero
// becomes zero.
func ToSeconds(v any) (time.Duration, error) {
	d, err := toSignedSeconds(v)
	if err == nil && d < 0 {
		return 0, fmt.Errorf("cannot provide negative value '%d'", wire.Seconds(d))
	}
	return d, err
}

func toSignedSeconds(v any) (time.Duration, error) {
	var d time.Duration
	var err error
	switch v := v.(type) {
	case json.Number:
		d, err = ParseDuration(v.String())
	case string:
		d, err = ParseDuration(v)
	default:
		return 0, errors.New("could not parse duration from input")
	}
	if err != nil {
		return 0, err
	}
	if 0 < d && d < time.Second { // zero would mean "no limit" or "the default"
		return time.Second, nil
	}
	return d.Truncate(time.Second), nil
}

// ParseDuration reads seconds, days ("2d") or a Go duration; "" is 0.
func ParseDuration(s string) (time.Duration, error) {
	if s == "" {
		return 0, nil
	}
	switch s[len(s)-1] {
	case 's', 'm', 'h': // ParseInt would allocate an error
		return time.ParseDuration(s)
	}
	if n, err := strconv.ParseInt(PlainInteger(s), 10, 64); err == nil {
		return multiplyDuration(n, time.Second)
	}
	if days, ok := strings.CutSuffix(s, "d"); ok {
		n, err := strconv.ParseInt(PlainInteger(days), 10, 64)
		if err != nil && decimal.MatchString(days) {
			return 0, fmt.Errorf("%s is not a whole number of days, or is too long: use hours, such as 36h", s)
		}
		if err != nil {
			return 0, err
		}
		return multiplyDuration(n, 24*time.Hour)
	}
	return time.ParseDuration(s)
}

func multiplyDuration(n int64, unit time.Duration) (time.Duration, error) {
	if limit := math.MaxInt64 / int64(unit); n > limit || n < -limit {
		return 0, errors.New("multiplication of durations resulted in overflow")
	}
	return time.Duration(n) * unit, nil
}

// toStrings converts v to a list and trims its elements. If commas is set, it splits a single
// string at commas.
func toStrings(v any, commas bool) ([]string, error) {
	if n, ok := v.(json.Number); ok {
		v = n.String()
	}
	switch s, ok := v.(string); {
	case ok && s == "":
		return []string{}, nil
	case ok && commas:
		return trimmed(strings.Split(s, ",")), nil
	}
	out, err := toList(v)
	return trimmed(out), err
}

// toList converts the elements of a list to strings. Any other value becomes a list of one element.
func toList(v any) ([]string, error) {
	in := []any{v}
	switch v := v.(type) {
	case nil:
		return nil, nil
	case []any:
		in = v
	case []string:
		return v, nil
	case map[string]any:
		if len(v) == 0 {
			return nil, nil
		}
	}
	out := make([]string, len(in))
	var bad []string
	for i, e := range in {
		if text, ok := e.(string); ok { // formatting the name would cost more than the rest
			out[i] = text
			continue
		}
		var err error
		if out[i], err = toText(fmt.Sprintf("[%d]", i), e); err != nil {
			bad = append(bad, "* "+err.Error())
		}
	}
	return out, joinDecodeErrors(bad)
}

func trimmed(in []string) []string {
	out := make([]string, len(in))
	for i, s := range in {
		out[i] = strings.TrimSpace(s)
	}
	return out
}

// joinDecodeErrors combines the errors of list elements as Vault's decoder does.
func joinDecodeErrors(bad []string) error {
	if len(bad) == 0 {
		return nil
	}
	return fmt.Errorf("%d error(s) decoding:\n\n%s", len(bad), strings.Join(bad, "\n"))
}

// toPairs converts a map, a list of maps (which are merged), or strings like "key=value".
func toPairs(v any) (map[string]string, error) {
	if m, ok := toStringMap(v); ok {
		return m, nil
	}
	texts, err := toList(v)
	if err != nil {
		return nil, err
	}
	out := make(map[string]string, len(texts))
	for _, t := range texts {
		name, value, ok := strings.Cut(t, "=")
		if !ok || name == "" {
			return nil, fmt.Errorf("invalid key pair %q", t)
		}
		out[name] = value
	}
	return out, nil
}

// toStringMap converts a map or a list of maps. It reports false if v is neither, or has a value
// that cannot be converted to a string.
func toStringMap(v any) (out map[string]string, ok bool) {
	in, ok := v.([]any)
	if !ok {
		in = []any{v}
	}
	for _, e := range in {
		m, ok := e.(map[string]any)
		if !ok && e != nil {
			return nil, false
		}
		for k, v := range m {
			s, err := toText(k, v)
			if err != nil {
				return nil, false
			}
			if out == nil {
				out = make(map[string]string, len(m))
			}
			out[k] = s
		}
	}
	return out, true
}

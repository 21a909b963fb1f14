package migrate

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
)

// object is a JSON object of either API. Numbers are json.Number, so they stay exact.
type object map[string]any

func (o object) text(key string) string { s, _ := o[key].(string); return s }

func (o object) flag(key string) bool { b, _ := o[key].(bool); return b }

func (o object) integer(key string) int64 {
	number, _ := o[key].(json.Number)
	n, _ := number.Int64() // a missing number is 0
	return n
}

func (o object) object(key string) object { inner, _ := o[key].(map[string]any); return inner }

func (o object) texts(key string) []string { return elements[string](o[key]) }

func (o object) objects(key string) []map[string]any { return elements[map[string]any](o[key]) }

// elements returns the elements of a JSON list that have the type T.
func elements[T any](v any) (all []T) {
	list, _ := v.([]any)
	for _, e := range list {
		if t, ok := e.(T); ok {
			all = append(all, t)
		}
	}
	return all
}

// pick returns the named fields that o has.
func (o object) pick(keys ...string) object {
	picked := object{}
	for _, key := range keys {
		if v, ok := o[key]; ok {
			picked[key] = v
		}
	}
	return picked
}

// differences returns the fields that both objects have, with different values.
func (o object) differences(other object) (keys []string) {
	for _, key := range slices.Sorted(maps.Keys(o)) {
		if v, ok := other[key]; ok && !sameSetting(o[key], v) {
			keys = append(keys, key)
		}
	}
	return keys
}

// sameSetting compares two values of a configuration. Servers differ in how they show an unset
// value, and in the order of lists of names.
func sameSetting(a, b any) bool {
	if isUnset(a) || isUnset(b) {
		return isUnset(a) && isUnset(b)
	}
	if x, y := elements[string](a), elements[string](b); len(x) > 0 {
		slices.Sort(x)
		slices.Sort(y)
		return slices.Equal(slices.Compact(x), slices.Compact(y))
	}
	return reflect.DeepEqual(a, b)
}

func isUnset(v any) bool {
	switch v := v.(type) {
	case []any:
		return len(v) == 0
	case map[string]any:
		return len(v) == 0
	}
	return v == nil || v == "" || v == false || v == json.Number("0")
}

// emptyLike returns the value that clears a field with the value v. A null would change nothing.
func emptyLike(v any) any {
	switch v.(type) {
	case []any:
		return []any{}
	case map[string]any:
		return map[string]any{}
	}
	return ""
}

// asWrite turns the fields of a read into those of a write over present, which may be nil. It drops
// null and empty values, unless they must clear a value.
func (o object) asWrite(present object) object {
	w := object{}
	for key, v := range o {
		switch _, isNumber := v.(json.Number); {
		case !isUnset(v) || isNumber || v == false:
			w[key] = v
		case !isUnset(present[key]):
			w[key] = emptyLike(present[key])
		}
	}
	return w
}

package migrate

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strconv"
)

// object is a JSON object of either API. Numbers are json.Number, so they stay exact.
type object map[string]any

func number(n int64) json.Number { return json.Number(strconv.FormatInt(n, 10)) }

func (o object) has(key string) bool { _, ok := o[key]; return ok }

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

// only is like pick, but has null for the fields that o lacks.
func (o object) only(keys ...string) object {
	picked := object{}
	for _, key := range keys {
		picked[key] = o[key]
	}
	return picked
}

// without returns the fields of o but the named ones.
func (o object) without(keys ...string) object {
	rest := maps.Clone(o)
	maps.DeleteFunc(rest, func(key string, _ any) bool { return slices.Contains(keys, key) })
	return rest
}

// differences returns the fields that both objects have, with different values.
func (o object) differences(other object) (keys []string) {
	for _, key := range slices.Sorted(maps.Keys(o)) {
		if v, ok := other[key]; ok && !sameSetting(o[key], v) && !sameSet(key, o[key], v) {
			keys = append(keys, key)
		}
	}
	return keys
}

// sameSetting compares two values of a configuration. Servers differ in how they show an unset
// value. The order and the repetitions of a list count, as they do for Terraform.
func sameSetting(a, b any) bool {
	if isUnset(a) || isUnset(b) {
		return isUnset(a) && isUnset(b)
	}
	return reflect.DeepEqual(a, b)
}

// setFields are the lists that Grove stores as sets, so no write can restore their order.
var setFields = []string{"policies", "member_entity_ids", "member_group_ids"}

// sameSet reports whether a field is a set, and has the same names in both values.
func sameSet(key string, a, b any) bool {
	x, y := elements[string](a), elements[string](b)
	return slices.Contains(setFields, key) && len(x) > 0 && slices.Equal(sortedSet(x), sortedSet(y))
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
	case json.Number:
		return number(0)
	case bool:
		return false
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

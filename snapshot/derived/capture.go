package derived

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// maxEntries bounds the entries that Capture reads from all maps and slices of one field.
const maxEntries = 4096

// matcher returns the differences between a captured value and its fresh counterpart. Each starts with
// the path below that value. A difference shows keys and numbers but no texts, which may be secret.
type matcher func(fresh reflect.Value) []string

func matchAny(reflect.Value) []string { return nil }

// capturer copies values into matchers.
type capturer struct {
	areas   map[reflect.Type]bool // each is captured by itself, so other values do not lead into it
	fields  map[reflect.Type][]field
	entries map[string]int // that were read, by the name of their field
	inside  []uintptr      // the pointers that lead to the current value
	// unlocked is set for the values of persistent tables, which are read while the machine changes.
	unlocked bool
}

// field is a field of a struct that has no exemption.
type field struct {
	index           int
	name, qualified string
}

func newCapturer(areas []reflect.Value) *capturer {
	c := &capturer{areas: map[reflect.Type]bool{}, fields: map[reflect.Type][]field{}, entries: map[string]int{}}
	for _, area := range areas {
		c.areas[area.Type()] = true
	}
	return c
}

// capture returns the matcher for v, which is a part of the field with the qualified name of.
func (c *capturer) capture(v reflect.Value, of string) matcher {
	if c.areas[v.Type()] || exemptions[v.Type().String()] != "" {
		return matchAny
	}
	return c.captureContent(v, of)
}

func (c *capturer) captureContent(v reflect.Value, of string) matcher {
	switch kind := v.Kind(); {
	case kind == reflect.Bool:
		return captureNumber(v, reflect.Value.Bool)
	case v.CanInt():
		return captureNumber(v, reflect.Value.Int)
	case v.CanUint():
		return captureNumber(v, reflect.Value.Uint)
	case v.CanFloat():
		return captureNumber(v, reflect.Value.Float)
	case kind == reflect.String:
		return captureText(v, reflect.Value.String)
	case (kind == reflect.Slice || kind == reflect.Array) && v.Type().Elem().Kind() == reflect.Uint8:
		return captureText(v, textOfBytes)
	case kind == reflect.Slice || kind == reflect.Array:
		return c.captureList(v, of)
	case kind == reflect.Map && !c.unlocked: // a change during the iteration would end the process
		return c.captureMap(v, of)
	case kind == reflect.Pointer || kind == reflect.Interface:
		return c.captureReference(v, of)
	case kind == reflect.Struct && strings.HasPrefix(v.Type().String(), "ordered.Tree["):
		return c.captureTree(v)
	case kind == reflect.Struct:
		return c.captureStruct(v)
	}
	return matchAny
}

func captureNumber[T comparable](v reflect.Value, read func(reflect.Value) T) matcher {
	got := read(v)
	return func(fresh reflect.Value) []string { return compareNumbers("is", got, read(fresh)) }
}

func compareNumbers[T comparable](verb string, got, want T) []string {
	if got == want {
		return nil
	}
	return []string{fmt.Sprintf(" %s %v, derived anew: %v", verb, got, want)}
}

func captureText(v reflect.Value, read func(reflect.Value) string) matcher {
	got := read(v)
	return func(fresh reflect.Value) []string {
		if got != read(fresh) {
			return []string{" differs"}
		}
		return nil
	}
}

func textOfBytes(v reflect.Value) string {
	if v.Kind() == reflect.Slice || v.CanAddr() {
		return string(v.Bytes())
	}
	b := make([]byte, v.Len())
	for i := range b {
		b[i] = byte(v.Index(i).Uint())
	}
	return string(b)
}

func (c *capturer) captureStruct(v reflect.Value) matcher {
	if backlog := backlogs[v.Type().String()]; backlog != "" && v.FieldByName(backlog).Len() > 0 {
		return matchAny
	}
	fields := c.fieldsOf(v.Type())
	matchers := make([]matcher, len(fields))
	for i, f := range fields {
		matchers[i] = c.capture(v.Field(f.index), f.qualified)
	}
	return func(fresh reflect.Value) (differences []string) {
		for i, f := range fields {
			for _, d := range matchers[i](fresh.Field(f.index)) {
				differences = append(differences, "."+f.name+d)
			}
		}
		return differences
	}
}

func (c *capturer) fieldsOf(t reflect.Type) []field {
	fields, known := c.fields[t]
	if known {
		return fields
	}
	for f := range t.Fields() {
		if qualified := t.String() + "." + f.Name; exemptions[qualified] == "" {
			fields = append(fields, field{f.Index[0], f.Name, qualified})
		}
	}
	c.fields[t] = fields
	return fields
}

// captureReference captures a pointer or an interface.
func (c *capturer) captureReference(v reflect.Value, of string) matcher {
	if v.IsNil() {
		return func(fresh reflect.Value) []string { return compareNumbers("is set:", false, !fresh.IsNil()) }
	}
	if v.Kind() == reflect.Pointer {
		if slices.Contains(c.inside, v.Pointer()) {
			return matchAny
		}
		c.inside = append(c.inside, v.Pointer())
		defer func() { c.inside = c.inside[:len(c.inside)-1] }()
	}
	target, match := v.Elem().Type(), c.capture(v.Elem(), of)
	return func(fresh reflect.Value) []string {
		switch {
		case fresh.IsNil():
			return compareNumbers("is set:", true, false)
		case fresh.Elem().Type() != target:
			return compareNumbers("is a", target.String(), fresh.Elem().Type().String())
		}
		return match(fresh.Elem())
	}
}

// admitEntry reports whether a further entry of a field may be read, and counts it.
func (c *capturer) admitEntry(of string) bool {
	if c.unlocked {
		return true
	}
	c.entries[of]++
	return c.entries[of] <= maxEntries
}

func (c *capturer) captureList(v reflect.Value, of string) matcher {
	length := v.Len()
	var matchers []matcher
	for i := 0; i < length && c.admitEntry(of); i++ {
		matchers = append(matchers, c.capture(v.Index(i), of))
	}
	return func(fresh reflect.Value) []string {
		if length != fresh.Len() {
			return compareNumbers("has the length", length, fresh.Len())
		}
		for i, match := range matchers {
			if differences := match(fresh.Index(i)); differences != nil {
				return below(i, differences)
			}
		}
		return nil
	}
}

// captureMap starts at a random entry, so each check reads another part of a large map.
func (c *capturer) captureMap(v reflect.Value, of string) matcher {
	length := v.Len()
	var keys []reflect.Value
	var matchers []matcher
	hasPortableKeys := v.Type().Key().Kind() != reflect.Pointer
	for entry := v.MapRange(); hasPortableKeys && entry.Next() && c.admitEntry(of); {
		keys, matchers = append(keys, entry.Key()), append(matchers, c.capture(entry.Value(), of))
	}
	return func(fresh reflect.Value) []string {
		for i, key := range keys {
			value := fresh.MapIndex(key)
			if !value.IsValid() {
				return below(key, compareNumbers("exists:", true, false))
			}
			if differences := matchers[i](value); differences != nil {
				return below(key, differences)
			}
		}
		return compareNumbers("has the length", length, fresh.Len())
	}
}

// below puts the key of an entry before the paths of its differences.
func below(key any, differences []string) []string {
	for i, d := range differences {
		differences[i] = fmt.Sprintf("[%.128q]%s", fmt.Sprint(key), d)
	}
	return differences
}

package view_test

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/internal/view"
)

// caller calls every method of a view by reflection, and then the methods of the readers and tables in the results.
type caller struct {
	// arguments has the values to try. Each parameter gets all of its type, or else a zero value.
	arguments []any
	// onResult, if it is not nil, gets each result of a method of package view.
	onResult func(method string, result reflect.Value)
	// answers has the text of all results, by a name such as "Tokens.Chain".
	answers map[string]string
}

// maxDepth is the longest chain of calls, as in HomeOf(rec).MountTable().Storage(uuid).Len().
const maxDepth = 3

var viewPackage = reflect.TypeFor[view.Scope]().PkgPath()

func callAll(v any, arguments []any, onResult func(string, reflect.Value)) map[string]string {
	c := caller{arguments, onResult, map[string]string{}}
	c.callMethods(reflect.ValueOf(v), "", 0)
	return c.answers
}

func (c *caller) callMethods(v reflect.Value, prefix string, depth int) {
	ofView := v.Type().PkgPath() == viewPackage
	if v.Kind() == reflect.Struct { // for the methods of the pointer
		addressable := reflect.New(v.Type())
		addressable.Elem().Set(v)
		v = addressable
	}
	for i := range v.NumMethod() {
		name := prefix + v.Type().Method(i).Name
		if ofView || !isMachinery(v.Type().Method(i)) {
			c.call(v.Method(i), name, depth, ofView)
		}
	}
}

// isMachinery reports whether a method of a table serves the machine, and is no query.
func isMachinery(m reflect.Method) bool {
	for in := range m.Type.Ins() {
		if slices.Contains([]string{"*core.Machine", "*core.RestoreMerge", "*core.Accounting", "*core.Restorer"}, in.String()) {
			return true
		}
	}
	return false
}

func (c *caller) call(fn reflect.Value, name string, depth int, ofView bool) {
	var text strings.Builder
	for _, in := range c.combinations(fn.Type(), &text) {
		func() {
			defer func() {
				if refusal := recover(); refusal != nil {
					fmt.Fprint(&text, "panic;")
				}
			}()
			call := fn.Call
			if fn.Type().IsVariadic() {
				call = fn.CallSlice
			}
			for _, result := range call(in) {
				describe(&text, result)
				c.follow(result, name, depth)
				if ofView && c.onResult != nil {
					c.onResult(name, result)
				}
			}
		}()
		text.WriteString("\n")
	}
	c.answers[name] += text.String()
}

// follow reads a result that hides its content behind methods.
func (c *caller) follow(result reflect.Value, name string, depth int) {
	switch {
	case depth == maxDepth || result.IsZero():
	case result.Kind() == reflect.Func:
		c.call(result, name+"()", depth+1, false)
	case result.Type() == reflect.TypeFor[view.Scope]():
		c.answers[name] += fmt.Sprintln(result.Interface().(view.Scope).Rules().PolicyNames())
	case result.Type().PkgPath() == viewPackage:
		c.callMethods(result, name+".", depth+1)
	case result.Kind() == reflect.Interface || isOpaque(result.Type()):
		c.callMethods(result, name+".", maxDepth)
	}
}

func isOpaque(t reflect.Type) bool {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t.Kind() == reflect.Struct && slices.ContainsFunc(reflect.VisibleFields(t), func(f reflect.StructField) bool {
		return !f.IsExported()
	})
}

// combinations returns all lists of arguments for a function. Callbacks describe what they get in text.
func (c *caller) combinations(fn reflect.Type, text *strings.Builder) [][]reflect.Value {
	lists := [][]reflect.Value{nil}
	for parameter := range fn.Ins() {
		var longer [][]reflect.Value
		for _, value := range c.valuesOf(parameter, text) {
			for _, list := range lists {
				longer = append(longer, append(slices.Clone(list), value))
			}
		}
		lists = longer
	}
	return lists
}

func (c *caller) valuesOf(t reflect.Type, text *strings.Builder) (values []reflect.Value) {
	for _, a := range c.arguments {
		if reflect.TypeOf(a) == t {
			values = append(values, reflect.ValueOf(a))
		}
	}
	switch {
	case values != nil:
		return values
	case t.Kind() == reflect.Pointer:
		return []reflect.Value{reflect.New(t.Elem())}
	case t.Kind() != reflect.Func:
		return []reflect.Value{reflect.Zero(t)}
	}
	return []reflect.Value{reflect.MakeFunc(t, func(in []reflect.Value) (out []reflect.Value) {
		for _, v := range in {
			describe(text, v)
		}
		for result := range t.Outs() {
			v := reflect.New(result).Elem()
			if v.Kind() == reflect.Bool {
				v.SetBool(true)
			}
			out = append(out, v)
		}
		return out
	})}
}

// describe writes what v holds, without an address. Of the unexported fields, it writes only the texts.
func describe(text *strings.Builder, v reflect.Value) {
	switch v.Kind() {
	case reflect.Func:
	case reflect.Pointer, reflect.Interface:
		if !v.IsNil() && v.CanInterface() {
			describe(text, v.Elem())
		}
	case reflect.Struct:
		for i := range v.NumField() {
			describe(text, v.Field(i))
		}
	case reflect.Slice:
		for i := range v.Len() {
			describe(text, v.Index(i))
		}
	default:
		if !v.IsZero() && (v.CanInterface() || v.Kind() == reflect.String) {
			fmt.Fprintf(text, "%v;", v)
		}
	}
}

// overwrite clears all that another package can assign to through v.
func overwrite(v reflect.Value) {
	if !v.IsValid() || !v.CanInterface() {
		return
	}
	switch v.Kind() {
	case reflect.Pointer:
		overwrite(v.Elem())
	case reflect.Struct:
		for i := range v.NumField() {
			overwrite(v.Field(i))
		}
	case reflect.Slice:
		for i := range v.Len() {
			overwrite(v.Index(i))
		}
	case reflect.Map:
		for _, element := range v.Seq2() {
			overwrite(element)
		}
		v.Clear()
	default:
		if v.CanSet() {
			v.SetZero()
		}
	}
}

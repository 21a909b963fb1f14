package audit

import (
	"encoding/json"
	"math/rand/v2"
	"reflect"
	"testing"
)

// fillRandomly sets the exported fields below v, and leaves a third of them empty.
func fillRandomly(random *rand.Rand, v reflect.Value) {
	filled := func(t reflect.Type) reflect.Value {
		e := reflect.New(t).Elem()
		fillRandomly(random, e)
		return e
	}
	texts := []string{"", "a", "b{", "[", `"`, `\`, "<", ">", "&", "\n", "\x7f", "é\u2028", "\xff"}
	switch kind := v.Kind(); {
	case kind == reflect.String || kind == reflect.Interface:
		v.Set(reflect.ValueOf(texts[random.IntN(len(texts))]).Convert(v.Type()))
	case kind == reflect.Bool:
		v.SetBool(true)
	case v.CanInt():
		v.SetInt(random.Int64N(100) - 10)
	case v.CanUint():
		v.SetUint(random.Uint64N(100))
	case kind == reflect.Pointer:
		v.Set(filled(v.Type().Elem()).Addr())
	case kind == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 0, 0))
		for range random.IntN(4) {
			v.Set(reflect.Append(v, filled(v.Type().Elem())))
		}
	case kind == reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		for range random.IntN(4) {
			v.SetMapIndex(filled(v.Type().Key()), filled(v.Type().Elem()))
		}
	case kind == reflect.Struct:
		for i := range v.NumField() {
			if v.Field(i).CanSet() && random.IntN(3) > 0 {
				fillRandomly(random, v.Field(i))
			}
		}
	}
}

func TestHeadEqualsEncodingJSON(t *testing.T) {
	for seed := range uint64(500) {
		var head struct {
			Auth     Auth
			Request  Request
			Response Response
		}
		fillRandomly(rand.New(rand.NewPCG(seed, 0)), reflect.ValueOf(&head).Elem())
		if o := head.Response.Outcome; o != nil && o.WrappedValue != nil {
			o.WrappedValue = []byte(`{"a": "<"}`)
		}
		if head.Response.Data != nil {
			head.Response.Data["mixed"] = []any{true, []any{}, []any(nil), json.Number("1.50"), map[string]any{"a": nil}, "{"}
		}
		want, err := json.Marshal(head)
		w := jsonWriter{b: []byte("{")}
		w.key("Auth").auth(&head.Auth)
		w.key("Request").request(&head.Request)
		w.key("Response").response(&head.Response, func() { w.data(head.Response.Data) })
		if w.raw("}"); string(w.b) != string(want) || w.err != nil || err != nil {
			t.Fatalf("seed %d:\ngot  %s, %v\nwant %s, %v", seed, w.b, w.err, want, err)
		}
	}
}

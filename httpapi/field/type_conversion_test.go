package field

import (
	"encoding/json"
	"math"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
)

type (
	obj = map[string]any
	arr = []any
)

func TestConvert(t *testing.T) {
	t.Parallel()
	num := func(s string) json.Number { return json.Number(s) }
	const want = "expected type '"
	for _, c := range []struct {
		kind engine.Kind
		in   any
		out  any    // if it is accepted
		err  string // if not: a part of the text
	}{
		{engine.Text, "a", "a", ""},
		{engine.Text, nil, "", ""},
		{engine.Text, num("5"), "5", ""},
		{engine.Text, true, "1", ""},
		{engine.Text, false, "0", ""},
		{engine.Text, arr{"a"}, nil, "'' expected type 'string', got unconvertible type '[]interface {}', value: '[a]'"},
		{engine.Text, []string{"a", "b"}, nil, want + "string'"},
		{engine.Integer, num("5"), int64(5), ""},
		{engine.Integer, num("-5"), int64(-5), ""},
		{engine.Integer, "0x10", int64(16), ""},
		{engine.Integer, "", int64(0), ""},
		{engine.Integer, nil, int64(0), ""},
		{engine.Integer, true, int64(1), ""},
		{engine.Integer, false, int64(0), ""},
		{engine.Integer, "abc", nil, `cannot parse '' as int: strconv.ParseInt: parsing "abc": invalid syntax`},
		{engine.Integer, num("1.5"), nil, "1.5 is not a whole number"},
		{engine.Integer, num("99999999999999999999"), nil, "is out of range"},
		{engine.Integer, num("1e999"), nil, "1e999 is out of range"},
		{engine.Integer, num("1.00000000000000000001"), nil, "not a whole number"},
		{engine.Integer, num("10.0"), int64(10), ""},
		{engine.Integer, num("-2.5E+3"), int64(-2500), ""},
		{engine.Integer, num("9007199254740993.0"), int64(9007199254740993), ""},
		{engine.Integer, "1e3", int64(1000), ""},
		{engine.Integer, "0x1e3", int64(0x1e3), ""},
		{engine.Seconds, num("3.6e3"), time.Hour, ""},
		{engine.Seconds, "2.0d", 48 * time.Hour, ""},
		{engine.Seconds, "1.5d", nil, "not a whole number of days"},
		{engine.Integer, obj{"a": num("1")}, nil, "'' expected type 'int', got unconvertible type 'map[string]interface {}', value: 'map[a:1]'"},
		{engine.Boolean, true, true, ""},
		{engine.Boolean, nil, false, ""},
		{engine.Boolean, "", false, ""},
		{engine.Boolean, "T", true, ""},
		{engine.Boolean, num("1"), true, ""},
		{engine.Boolean, num("0"), false, ""},
		{engine.Boolean, num("2"), nil, `cannot parse '' as bool: strconv.ParseBool: parsing "2": invalid syntax`},
		{engine.Boolean, "maybe", nil, `strconv.ParseBool: parsing "maybe": invalid syntax`},
		{engine.Boolean, arr{}, nil, want + "bool'"},
		{engine.Seconds, num("90"), 90 * time.Second, ""},
		{engine.Seconds, "90", 90 * time.Second, ""},
		{engine.Seconds, "1h30m", 90 * time.Minute, ""},
		{engine.Seconds, "2d", 48 * time.Hour, ""},
		{engine.Seconds, "1500ms", time.Second, ""},
		{engine.Seconds, "500ms", time.Second, ""},
		{engine.Seconds, "", time.Duration(0), ""},
		{engine.Seconds, num("-5"), nil, "cannot provide negative value '-5'"},
		{engine.Seconds, "-1h", nil, "cannot provide negative value '-3600'"},
		{engine.Seconds, "xd", nil, `parsing "x": invalid syntax`},
		{engine.Seconds, "5 m", nil, "unknown unit"},
		{engine.Seconds, num("1.5"), nil, "missing unit"},
		{engine.Seconds, true, nil, "could not parse duration from input"},
		{engine.Seconds, arr{}, nil, "could not parse duration from input"},
		{engine.Seconds, "9223372037", nil, "overflow"},
		{engine.Seconds, "-9223372037", nil, "overflow"},
		{engine.Seconds, "999999999d", nil, "overflow"},
		{engine.Strings, "a, b,,c", []string{"a", "b", "", "c"}, ""},
		{engine.Strings, "", []string{}, ""},
		{engine.Strings, nil, []string{}, ""},
		{engine.Strings, num("5"), []string{"5"}, ""},
		{engine.Strings, true, []string{"1"}, ""},
		{engine.Strings, arr{" a ", num("5"), true, nil}, []string{"a", "5", "1", ""}, ""},
		{engine.Strings, []string{" a", "b "}, []string{"a", "b"}, ""},
		{engine.Strings, obj{}, []string{}, ""},
		{engine.Strings, arr{"a", obj{}}, nil, "1 error(s) decoding:\n\n* '[1]' expected type 'string', got unconvertible type 'map[string]interface {}', value: 'map[]'"},
		{engine.Strings, obj{"a": "b"}, nil, "'[0]' expected type 'string'"},
		{engine.Array, "a,b", []string{"a,b"}, ""},
		{engine.Array, num("5"), []string{"5"}, ""},
		{engine.Array, arr{"a,b", "c"}, []string{"a,b", "c"}, ""},
		{engine.Pairs, obj{"a": "b", "c": num("1"), "d": true, "e": nil}, map[string]string{"a": "b", "c": "1", "d": "1", "e": ""}, ""},
		{engine.Pairs, nil, map[string]string(nil), ""},
		{engine.Pairs, arr{}, map[string]string(nil), ""},
		{engine.Pairs, arr{obj{"a": "b"}, nil, obj{"c": "d"}}, map[string]string{"a": "b", "c": "d"}, ""},
		{engine.Pairs, "a=b=c", map[string]string{"a": "b=c"}, ""},
		{engine.Pairs, arr{"a=b", "c="}, map[string]string{"a": "b", "c": ""}, ""},
		{engine.Pairs, "a", nil, `invalid key pair "a"`},
		{engine.Pairs, "", nil, `invalid key pair ""`},
		{engine.Pairs, arr{" a = b "}, map[string]string{" a ": " b "}, ""},
		{engine.Pairs, arr{"=b"}, nil, `invalid key pair "=b"`},
		{engine.Pairs, num("5"), nil, `invalid key pair "5"`},
		{engine.Pairs, obj{"a": arr{}}, nil, "1 error(s) decoding:\n\n* '[0]' expected type 'string'"},
	} {
		got, err := convert(c.kind, c.in)
		switch {
		case c.err != "" && (err == nil || !strings.Contains(err.Error(), c.err)):
			t.Errorf("kind %d of %#v: %v, %v; want an error with %q", c.kind, c.in, got, err, c.err)
		case c.err == "" && (err != nil || !reflect.DeepEqual(got, c.out)):
			t.Errorf("kind %d of %#v: %#v, %v; want %#v", c.kind, c.in, got, err, c.out)
		}
	}
}

func TestDecode(t *testing.T) {
	t.Parallel()
	s := engine.Fields{"n": engine.Integer, "d": engine.Seconds, "name": engine.Text}
	v, ignored, replaced, err := Decode(s, obj{"n": nil, "d": nil, "zz": 1, "aa": 2, "name": "x"}, map[string]string{"name": "y", "_": "/"})
	if err != nil || v.Text("name") != "y" || !v.Has("n") || v.Has("d") || v.Integer("n") != 0 {
		t.Errorf("values %v, %v", v, err)
	}
	if got := IgnoredWarning(ignored); got != "Endpoint ignored these unrecognized parameters: [aa zz]" {
		t.Error(got)
	}
	if got := ReplacedWarning(replaced); !strings.HasSuffix(got, "from the endpoint's path: [name]") {
		t.Error(got)
	}
	// Of two faults, the same is always reported.
	for range 20 {
		_, _, _, err := Decode(s, obj{"n": "x", "d": "x"}, nil)
		if err == nil || !strings.HasPrefix(err.Error(), `Field validation failed: error converting input for field "d": `) {
			t.Fatalf("two faults: %v", err)
		}
	}
}

func FuzzConvert(f *testing.F) {
	for _, s := range []string{`1`, `"1h"`, `"2d"`, `true`, `null`, `[1,"a",{}]`, `{"a":[1]}`, `"a,b,,"`, `1e99`, `-0`, `"9223372036854775807d"`} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, in string) {
		body, err := ReadJSON([]byte(`{"v":` + in + `}`))
		if err != nil {
			return
		}
		for _, k := range []engine.Kind{engine.Text, engine.Integer, engine.Boolean, engine.Seconds, engine.Strings, engine.Array, engine.Pairs} {
			v, err := convert(k, body["v"])
			if err != nil && err.Error() == "" {
				t.Errorf("kind %d of %s: an error without a text", k, in)
			}
			d, ok := v.(time.Duration)
			if err == nil && ok && (d < 0 || d%time.Second != 0) {
				t.Errorf("%s: duration %s", in, d)
			}
		}
	})
}

func FuzzParseDuration(f *testing.F) {
	for _, s := range []string{"", "1", "-1", "1h30m", "2d", "-2d", "9223372036", "9223372037", "1.5h", "d", "106751d", "106752d"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, in string) {
		d, err := ParseDuration(in)
		if err != nil {
			return
		}
		// Seconds and days are parsed exactly or refused; they never overflow.
		var n json.Number = json.Number(in)
		if s, err := n.Int64(); err == nil && s <= math.MaxInt64/int64(time.Second) && s >= math.MinInt64/int64(time.Second) && d != time.Duration(s)*time.Second {
			t.Errorf("%q: %s", in, d)
		}
		if strings.HasPrefix(in, "-") && d > 0 {
			t.Errorf("%q: %s is positive", in, d)
		}
	})
}

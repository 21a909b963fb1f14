package jwt

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"
)

func mustParseClaims(t *testing.T, text string) claims {
	t.Helper()
	c, err := parseClaims([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestFindClaim(t *testing.T) {
	t.Parallel()
	c := mustParseClaims(t, `{"a":{"b":["x",{"c":true}],"d/e":1,"f~g":2,"":3},"n":null,"/slash":"s"}`)
	for name, want := range map[string]any{
		"/a/b/0": "x", "/a/b/1/c": true, "/a/d~1e": json.Number("1"), "/a/f~0g": json.Number("2"), "/a/": json.Number("3"), "/~1slash": "s",
		"/a/b/2": nil, "/a/b/-1": nil, "/a/b/x": nil, "/a/b/0/x": nil, "/none": nil, "none": nil, "n": nil, "a/b": nil, "": nil,
	} {
		if got := c.lookup(name); !reflect.DeepEqual(got, want) {
			t.Errorf("lookup(%q): %v, want %v", name, got, want)
		}
	}
}

func TestBoundClaims(t *testing.T) {
	t.Parallel()
	const token = `{"team":"ops","groups":["dev","ops-eu"],"n":7,"big":9007199254740993,"f":1.0,"yes":true,"o":{"in":["deep"]},"nothing":null,"empty":[]}`
	for _, c := range []struct {
		bound string
		globs bool
		want  string // part of the error; empty if the claims match
	}{
		{`{}`, false, ""},
		{`{"team":"ops"}`, false, ""},
		{`{"team":["x","ops"]}`, false, ""},
		{`{"team":"op*"}`, false, `claim "team" does not match`},
		{`{"team":"op*"}`, true, ""},
		{`{"team":"*p"}`, true, "does not match"},
		{`{"groups":"ops-*"}`, true, ""},
		{`{"groups":"ops-*"}`, false, "does not match"},
		{`{"groups":["none","dev"],"team":"ops"}`, false, ""},
		{`{"groups":"dev","team":"dev"}`, false, `"team" does not match`},
		{`{"n":7}`, false, ""},
		{`{"n":7e0}`, false, ""},
		{`{"n":1e999}`, false, "does not match"},
		{`{"team":"o***s"}`, true, ""},
		{`{"n":"7"}`, false, "does not match"},
		{`{"n":7.0}`, false, ""},
		{`{"n":8}`, false, "does not match"},
		{`{"big":9007199254740992}`, false, "does not match"},
		{`{"f":1}`, false, ""},
		{`{"yes":true}`, false, ""},
		{`{"yes":"true"}`, false, "does not match"},
		{`{"n":"*"}`, true, "does not match"},
		{`{"/o/in/0":"deep"}`, false, ""},
		{`{"/o/in":"deep"}`, false, ""},
		{`{"o":"deep"}`, false, "not a string, bool, int or list"},
		{`{"nothing":"x"}`, false, "is missing"},
		{`{"none":"x"}`, false, `claim "none" is missing`},
		{`{"empty":"x"}`, false, "does not match"},
		{`{"team":[]}`, false, "does not match"},
		{`{"team":{}}`, false, "bound claim is not"},
		{`{"Team":"ops"}`, false, "is missing"},
	} {
		err := mustParseClaims(t, token).checkBound(mustParseClaims(t, c.bound), c.globs)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s, globs %v: %v, want %q", c.bound, c.globs, err, c.want)
		}
	}
}

// Large numbers in bound claims keep their precision in storage.
func TestNumbersSurviveStorage(t *testing.T) {
	t.Parallel()
	b, err := json.Marshal(bounds{Claims: mustParseClaims(t, `{"n":9007199254740993,"l":[1,2.5]}`)})
	if err != nil {
		t.Fatal(err)
	}
	var got bounds
	if err := json.Unmarshal(b, &got); err != nil {
		t.Fatal(err)
	}
	if want := (claims{"n": json.Number("9007199254740993"), "l": []any{json.Number("1"), json.Number("2.5")}}); !reflect.DeepEqual(got.Claims, want) {
		t.Errorf("got %#v, want %#v", got.Claims, want)
	}
}

func TestMappedClaims(t *testing.T) {
	t.Parallel()
	c := mustParseClaims(t, `{"email":"b@x","o":{"unit":"u"},"n":1,"l":["x"]}`)
	got, err := c.toMetadata(map[string]string{"email": "mail", "/o/unit": "unit", "none": "none"})
	if want := (map[string]string{"mail": "b@x", "unit": "u"}); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v %v, want %v", got, err, want)
	}
	for _, name := range []string{"n", "l", "o"} {
		if _, err := c.toMetadata(map[string]string{name: "x"}); err == nil || !strings.Contains(err.Error(), "error converting claim '"+name+"'") {
			t.Errorf("%s: %v, want an error that names it", name, err)
		}
	}
}

func TestClaimsAreAnObject(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"", "null", "[]", `"x"`, "1", "{"} {
		if c, err := parseClaims([]byte(text)); err == nil {
			t.Errorf("%q: %v, want an error", text, c)
		}
	}
}

func FuzzClaims(f *testing.F) {
	f.Add([]byte(`{"a":{"b":["x"]}}`), "/a/b/0", "x*")
	f.Add([]byte(`{"/":"~"}`), "/~1~0", "*")
	f.Fuzz(func(t *testing.T, payload []byte, name, glob string) {
		c, err := parseClaims(payload)
		if err != nil {
			return
		}
		v := c.lookup(name)
		if list, ok := asList(v); ok && len(list) == 1 {
			if err := c.checkBound(claims{name: list[0]}, false); err != nil {
				t.Errorf("claim %q of %s is not bound to its own value: %v", name, payload, err)
			}
		}
		_ = c.checkBound(claims{name: glob}, true)
		_ = leeways{}.validate(c, testNow)
	})
}

func TestListThatManyPointersNameIsIndexedOnce(t *testing.T) {
	token, bound := mustParseClaims(t, `{"g":[[`+strings.Repeat("0.5,", 1000)+`1]]}`), claims{}
	for zeros := range 100 {
		bound["/g/0"+strings.Repeat("0", zeros)] = json.Number("1")
	}
	var err error
	if got := testing.AllocsPerRun(1, func() { err = token.checkBound(bound, false) }); err != nil || got > 10_000 {
		t.Errorf("got %v after %v allocations, want a match after a few for each number", err, got)
	}
}

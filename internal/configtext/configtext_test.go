package configtext

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/hashicorp/hcl"
	"github.com/hashicorp/hcl/hcl/parser"
)

// options returns the options of a text as fmt prints a map.
func options(text string) (printed string, err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("panic: %v", r)
		}
	}()
	var values map[string]any
	if !IsJSON(text) {
		err = hcl.Decode(&values, text)
	} else if text, err = StandardJSON(text); err == nil {
		err = json.Unmarshal([]byte(text), &values)
	}
	return fmt.Sprint(values), err
}

var accepted = []struct{ name, text, want, warning string }{
	{"CR", "# c\ra = 1\r// c\rb = 2\r", "map[a:1 b:2]", ""},
	{"mixed line ends", "# c\r\na = 1 # c\rb = 2\n", "map[a:1 b:2]", ""},
	{"CR in a heredoc", "a = <<E\rx\rE\r", "map[a:x\n]", ""},
	{"CR in a string", "# c\na = \"x\ry\"\n", "map[a:x\ry]", ""},
	{"CR in the prose of a comment", "# one\rtwo.\na = 1\n", "map[a:1]", ""},
	{"byte order mark", "\ufeffa = 1", "map[a:1]", ""},
	{"UTF-16", "\xff\xfea\x00=\x001\x00", "map[a:1]", ""},
	{"blanks after the markers of a heredoc", "a = <<E \r\nx \r\nE\t\r\n", "map[a:x \n]", ""},
	{"a marker with a blank as content", "a = <<E\nE \nE\n", "map[a:E \n]", ""},
	{"quotes and spaces as content", "# “c”\u00a0\na = \"“x”, “y”\u00a0\"", "map[a:“x”, “y”\u00a0]", ""},
	{"joined strings", "\na = [\"x”, “y\"]", "map[a:[x”, “y]]", "2:8: the typographic quote ” (U+201D) does not end"},
	{"joined heredocs", "a = <<E\nE\u00a0\nE\n", "map[a:E\u00a0\n]", "2:2: the no-break space (U+00A0) hides"},
	{"JSON with comments", "// {\r{\"a\": \"}\\\"\", /* } */} // c", `map[a:}"]`, ""},
	{"JSON with Ctrl-Z", "{\"a\": 1}\r\n\x1a", "map[a:1]", ""},
	{"a brace after JSON", "{\"a\": 1,}\r}", "map[a:1]", "2:1: " + IgnoredText},
	{"an object after JSON", `{"a": 1} {"a": 2}`, "map[a:1]", "1:10: " + IgnoredText},
	{"anything after JSON", "{\"a\": 1}\nEOF “\x00/*", "map[a:1]", "2:1: " + IgnoredText},
}

func TestAcceptedTexts(t *testing.T) {
	for _, c := range accepted {
		got, warnings, err := ParseConfig(c.text, options)
		if err != nil || got != c.want {
			t.Errorf("%s: got %q, %v, want %q", c.name, got, err, c.want)
		}
		if all := strings.Join(warnings, "\n"); !strings.HasPrefix(all, c.warning) || (all == "") != (c.warning == "") {
			t.Errorf("%s: got the warnings %q, want %q", c.name, warnings, c.warning)
		}
	}
}

var refused = []struct{ name, text, want string }{
	{"quotes", "# “c”\ra = “x”", `At 2:5: the typographic quote “ (U+201C) is not allowed here: write "`},
	{"closing quote", "a = 1\r\nb = \"x”\r\n", "At 2:7: the typographic quote ” (U+201D) does not end a string"},
	{"closing quote before another string", "a \"x“ { b = \"y\" }\n", "At 1:5: the typographic quote “"},
	{"two inner quotes", `a "x” { b = “y" }`, "At 1:5: the typographic quote ”"},
	{"no-break space", "é = 1\nb\u00a0= 2", "At 2:2: the no-break space (U+00A0) is not allowed here"},
	{"no-break space after a heredoc", "a = <<E\nx\nE\u00a0\n", "At 3:2: the no-break space"},
	{"no-break space at the start of a heredoc", "a = <<E\u00a0\nx\nE\n", "At 1:8: the no-break space"},
	{"mistake after a comment with CR", "a = 1\n# c\rb = “x”\n", "At 3:5: the typographic quote"},
	{"quotes in JSON", "{\"a\": 1,\r“b”: 2}", "At 2:1: the typographic quote"},
	{"no-break space in JSON", "{\n\"a\":\u00a01}", "At 2:5: the no-break space"},
	{"no-break space before JSON", "\u00a0{}", "At 1:1: the no-break space"},
	{"code fence", "```json\n{}\n```", "At 1:1: '`' (U+0060) is not allowed here: remove the code fence"},
	{"another mistake", "a = \"“x”\"\nb = [", "At 2:"},
	{"Latin-1", "a = 1\r# \xe9", "2:3: this is not UTF-8"},
}

func TestRefusalsNameTheCause(t *testing.T) {
	for _, c := range refused {
		if _, _, err := ParseConfig(c.text, options); err == nil || !strings.HasPrefix(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", c.name, err, c.want)
		}
	}
}

// FuzzParseConfig checks that the kind of line end makes no difference, and that positions lie in the text.
func FuzzParseConfig(f *testing.F) {
	for _, c := range accepted {
		f.Add(c.text)
	}
	for _, c := range refused {
		f.Add(c.text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		_, _, _ = ParseConfig(text, options)
		if at, ok := errors.AsType[*parser.PosError](Explain(text, errors.New("illegal char"))); ok && at.Pos.Offset >= len(text) {
			t.Errorf("got the offset %d in %d bytes", at.Pos.Offset, len(text))
		}
		if decoded, _ := Decode([]byte(text)); decoded != text || strings.Contains(text, "\r") {
			return
		}
		want, _, err := ParseConfig(text, options)
		if err != nil {
			return
		}
		if got, _, err := ParseConfig(strings.ReplaceAll(text, "\n", "\r"), options); err != nil || got != want {
			t.Errorf("with CR: got %q, %v, want %q", got, err, want)
		}
	})
}

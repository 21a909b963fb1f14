package tokenui

import (
	"strings"
	"testing"
)

func TestFilterErrorsHaveAPosition(t *testing.T) {
	for _, want := range []string{
		`role == "owner x" and «owner» == "a"`,
		`role == "größe" «und» path == "a"`,
		`role == "a" and«»`,
		`expires < «"soon"»`,
		`locked == «yes»`,
		`«policies» == "a"`,
		`role == "a" or path == «"»auth`,
		`«(»role == ")" or (path == "a")`,
		`role == "a"«)» or path == "a"`,
	} {
		e := newFilterBox(strings.NewReplacer("«", "", "»", "").Replace(want)).Error
		if got := e.Before + "«" + e.Wrong + "»" + e.After; got != want {
			t.Errorf("got %s, want %s; the message is %s", got, want, e.Message)
		}
	}
}

func FuzzFilterBox(f *testing.F) {
	f.Add(`(meta.ä == "\"" ö`)
	f.Add("\xff ==")
	f.Fuzz(func(t *testing.T, text string) {
		box := newFilterBox(text)
		if e := box.Error; e != nil && e.Wrong != "" && e.Before+e.Wrong+e.After != box.Text {
			t.Errorf("got the parts %+v, want those of %q", e, box.Text)
		}
	})
}

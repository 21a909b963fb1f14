package tokenui

import (
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm/filter"
)

// parsedBox returns the box after the API has parsed its text.
func parsedBox(text string) filterBox {
	box := newFilterBox(text)
	if _, err := filter.Parse(box.Text); err != nil {
		box.refuse(err)
	}
	return box
}

func TestFilterErrorsHaveAPosition(t *testing.T) {
	for _, want := range []string{
		`role == "realm x" and «realm» == "a"`,
		`role == "größe" «und» path == "a"`,
		`role == "a" and«»`,
		`expires < «"soon"»`,
		`locked == «yes»`,
		`«policies» == "a"`,
		`role == "a" or path == «"»auth`,
		`«(»role == ")" or (path == "a")`,
		`role == "a"«)» or path == "a"`,
	} {
		e := parsedBox(strings.NewReplacer("«", "", "»", "").Replace(want)).Error
		if got := e.Before + "«" + e.Wrong + "»" + e.After; got != want {
			t.Errorf("got %s, want %s; the message is %s", got, want, e.Message)
		}
	}
}

func FuzzFilterBox(f *testing.F) {
	f.Add(`(meta.ä == "\"" ö`)
	f.Add("\xff ==")
	f.Fuzz(func(t *testing.T, text string) {
		box := parsedBox(text)
		if e := box.Error; e != nil && e.Wrong != "" && e.Before+e.Wrong+e.After != box.Text {
			t.Errorf("got the parts %+v, want those of %q", e, box.Text)
		}
	})
}

package planted

import (
	"strings"
	"testing"
)

func TestInvalidEditsAreRefused(t *testing.T) {
	for _, c := range []struct{ file, old, replacement, want string }{
		{"fsm/features.go", "no such text", "PLANTED", "contains 0 times"},
		{"fsm/features.go", "package fsm\n", "package other\n", "does not test PLANTED"},
		{"fsm/nowhere.go", "true", "PLANTED", "no such file"},
	} {
		o, err := NewOverlay()
		if err != nil {
			t.Fatal(err)
		}
		if err := o.Edit("invalid", c.file, c.old, c.replacement); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q: got the error %v, want %q", c, err, c.want)
		}
	}
}

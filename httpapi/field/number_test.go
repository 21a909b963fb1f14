package field

import (
	"strconv"
	"testing"
)

// FuzzPlainInteger checks that a rewritten number keeps its value.
func FuzzPlainInteger(f *testing.F) {
	for _, s := range []string{"10.0", "010.0", "1e3", "-0.0", "1e-999", "1e999", "1/1", "0x1p4"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		plain := PlainInteger(s)
		before, _ := strconv.ParseFloat(s, 64)
		after, _ := strconv.ParseFloat(plain, 64)
		if plain != s && before != after {
			t.Errorf("%q became %q", s, plain)
		}
	})
}

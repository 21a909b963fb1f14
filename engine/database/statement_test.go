package database

import (
	"encoding/base64"
	"slices"
	"strings"
	"testing"
)

func TestDecodeStatements(t *testing.T) {
	b64 := func(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }
	for _, c := range []struct {
		name     string
		in, want []string
	}{
		{"plain", []string{"A; B;", "C"}, []string{"A", "B", "C"}},
		{"blank", []string{"", " \r\n", ";", "[]", `[""]`, "null", b64(" ;\n")}, nil},
		{"only comments", []string{"-- none", "# none\r\n/* none */ ;"}, nil},
		{"semicolons in comments", []string{"-- later; maybe", "/* A; B */"}, nil},
		{"nested comments", []string{"/* A /* why */ B */", "/* a /* b */"}, nil},
		{"after a nested comment", []string{"/* a /* b */ */ A"}, []string{"/* a /* b */ */ A"}},
		{"after a comment", []string{"-- why\nA", "/* why */ B"}, []string{"-- why\nA", "/* why */ B"}},
		{"executable comment", []string{"/*!50700 A */"}, []string{"/*!50700 A */"}},
		{"open comment", []string{"/* A"}, []string{"/* A"}},
		{"base64", []string{b64("A; B") + "\n"}, []string{"A", "B"}},
		{"base64 in lines", []string{b64("GRANT ") + "\r\n" + b64("x")}, []string{"GRANT x"}},
		{"a keyword that is valid base64", []string{"ROLLBACK"}, []string{"ROLLBACK"}},
		{"JSON is not split", []string{`["A 'x;y'", "", "B"]`}, []string{"A 'x;y'", "B"}},
		{"JSON in base64", []string{b64(`["A", "B"]`)}, []string{"A", "B"}},
		{"byte-order mark", []string{"\ufeffA\r\n", b64("\ufeff[\"B\"]")}, []string{"A", "B"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			got := DecodeStatements(c.in, func(sql string) []string { return strings.Split(sql, ";") })
			if !slices.Equal(got, c.want) {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func FuzzDecodeStatements(f *testing.F) {
	for _, seed := range []string{"A; B", `["A"]`, "QQ==", "/* */ -- \n#", "/*!"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, s string) {
		for _, got := range DecodeStatements([]string{s}, nil) {
			if strings.Trim(got, "; \r\n\t") == "" {
				t.Errorf("%q gives the blank statement %q", s, got)
			}
		}
	})
}

func TestFillIsBounded(t *testing.T) {
	statements := []string{strings.Repeat("{{name}}", 1024)}
	for length, refused := range map[int]bool{1024: false, 1025: true} {
		if err := CheckFill(statements, map[string]string{"name": strings.Repeat("x", length)}); (err != nil) != refused {
			t.Errorf("a name of %d bytes: got %v, want a refusal: %v", length, err, refused)
		}
	}
}

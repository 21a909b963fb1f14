package postgresql

import (
	"slices"
	"strings"
	"testing"
)

func TestSplitStatements(t *testing.T) {
	want := []string{
		`SELECT ';', 'it''s;', '\'`, `SELECT E'\';', "a;""b"`, "-- a; b'\nSELECT 1", "/* a; /* b; */ c; */ SELECT 1",
		"DO $$ a; b $$", "DO $x$ $$; $x$", "SELECT a$b$, $1, date'\\'", "", "SELECT $$ never; closed",
	}
	if got := splitStatements(strings.Join(want, ";")); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func FuzzSplitStatements(f *testing.F) {
	f.Add("a;\xff/*/;$a$'")
	f.Fuzz(func(t *testing.T, sql string) {
		if got := strings.Join(splitStatements(sql), ";"); got != sql {
			t.Errorf("got %q, want %q", got, sql)
		}
	})
}

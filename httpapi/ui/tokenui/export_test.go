package tokenui

import (
	"encoding/csv"
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestCellsStayTextInASpreadsheet(t *testing.T) {
	for _, text := range []string{"=1+1", "+49 30", "-2", "@SUM(A1)", " =1", "＝1", "007", "1e5", "1-2", "12:30", "TRUE", "Mar-1", "'a", strings.Repeat("1", 24)} {
		if got, want := textCell(text), "'"+text; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	for text, want := range map[string]string{
		"": "", "acme": "acme", "Müller, Söhne": "Müller, Söhne", "marketing-1a": "marketing-1a", "a=b": "a=b",
		"2026-12-01T10:00:00Z": "2026-12-01T10:00:00Z", "7SFDDbwrfN8BL0mbLMd8Evxl": "7SFDDbwrfN8BL0mbLMd8Evxl",
		"a;=1+1": "a;'=1+1", `a; "@x`: `a;' "@x`, "a\n=1": "a[U+000A]=1", "\t=1": "'[U+0009]=1",
	} {
		if got := textCell(text); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func TestExportKeepsAllMetadata(t *testing.T) {
	many, one := token{}, token{}
	many.Meta, one.Meta = map[string]string{"team": "a"}, map[string]string{"team": "=b"}
	for i := range maxMetaColumns {
		many.Meta[fmt.Sprintf("k%02d", i)] = "v"
	}
	rows, err := csv.NewReader(strings.NewReader(strings.TrimPrefix(string(formatCSV([]token{many, one})), "\ufeff"))).ReadAll()
	if err != nil {
		t.Fatal(err)
	}
	cell := func(row int, column string) string { return rows[row][slices.Index(rows[0], column)] }
	got := []string{cell(1, "meta.team"), cell(2, "meta.team"), cell(1, "other_meta"), cell(1, "num_uses")}
	if want := []string{"a", "'=b", "k29=v", "0"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

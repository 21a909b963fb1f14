package keyimport

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"
)

const clean = "key,name,expires,meta.plan\nsk_live_4eC39HqLyjWD,Zoë,2030-01-31,gold\nsk_live_9Xb71KmQp0Zt,b,,\n"

var cleanKeys = []string{"{sk_live_4eC39HqLyjWD  Zoë  2030-01-31T00:00:00Z map[plan:gold]}", "{sk_live_9Xb71KmQp0Zt  b   map[]}"}

// read returns each row as its key, its error with the line, or "inactive".
func read(text string, mappings ...string) (rows []string, err error) {
	columns, err := ParseColumns(mappings)
	if err != nil {
		return nil, err
	}
	r, err := NewReader(strings.NewReader(text), columns)
	for err == nil {
		var row Row
		switch row, err = r.Read(); {
		case errors.Is(err, io.EOF):
			return rows, nil
		case err != nil:
		case row.Err != nil:
			rows = append(rows, fmt.Sprintf("line %d: %v", row.Line, row.Err))
		case row.Inactive:
			rows = append(rows, "inactive")
		default:
			rows = append(rows, fmt.Sprint(row.Key))
		}
	}
	return rows, err
}

func utf16(order unicode.Endianness, bom unicode.BOMPolicy, text string) string {
	encoded, _ := unicode.UTF16(order, bom).NewEncoder().String(text)
	return encoded
}

func replaced(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(clean) }

var exports = map[string]string{
	"clean":            clean,
	"semicolons":       replaced(",", ";"),
	"tabs":             replaced(",", "\t"),
	"separator line":   "sep=;\n" + replaced(",", ";"),
	"byte order mark":  "\ufeff" + clean,
	"UTF-16LE":         utf16(unicode.LittleEndian, unicode.UseBOM, replaced(",", "\t", "\n", "\r\n")),
	"UTF-16BE":         utf16(unicode.BigEndian, unicode.UseBOM, clean),
	"CR":               replaced("\n", "\r"),
	"no final newline": strings.TrimSpace(clean),
	"Ctrl-Z":           clean + "\x1a",
	"other headers":    replaced("key,name,expires,meta.plan", "API Key,Display_Name,EXPIRES AT,META.Plan"),
	"title rows":       "Export of \"January\",,,\nAPI key\n\n" + clean,
	"empty rows":       replaced("\n", "\n\n,,,\n \n"),
	"spaces, quotes":   replaced(",gold", `, "gold"`, ",Zoë", ", Zoë\u00a0"),
	"guarded cells":    replaced("sk_live_4eC39HqLyjWD", `"=""sk_live_4eC39HqLyjWD"""`, "gold", `"=""gold"""`, "2030", "'2030"),
	"short row":        replaced("b,,", "b"),
	"repeated header":  replaced("gold\n", "gold\n\ufeffkey,name,expires,meta.plan\n"),
	"further columns":  replaced("plan\n", "plan,id,enabled\n", "gold\n", "gold,1,TRUE\n", "b,,", `b,NULL,\N,2,t`),
	"milliseconds":     replaced("2030-01-31", "1896048000000", "b,,", "b,never,"),
	"PostgreSQL time":  replaced("2030-01-31", "2030-01-31 01:00:00.000+01", "b,,", "b,9999-12-31,"),
	"JSON lines": "\ufeff" + `{"apiKey":"sk_live_4eC39HqLyjWD","name":"Zoë","expires":1896048000,"meta":{"plan":"gold"}}` + "\r\n\n" +
		`{"key":"sk_live_9Xb71KmQp0Zt","name":"b","expires":null,"id":7,"revoked_at":null}`,
}

func TestExportsEqualTheCleanFile(t *testing.T) {
	for name, text := range exports {
		if got, err := read(text); err != nil || !slices.Equal(got, cleanKeys) {
			t.Errorf("%s: got %q, %v; want %q", name, got, err, cleanKeys)
		}
	}
	unusual := replaced("key,name,expires,meta.plan", "Credential,name,expires,Tier")
	if got, err := read(unusual, "key=credential", "meta.plan=tier"); err != nil || !slices.Equal(got, cleanKeys) {
		t.Errorf("mapped columns: got %q, %v; want %q", got, err, cleanKeys)
	}
}

func TestBadRowsNameTheirLineAndSpareTheOthers(t *testing.T) {
	for _, c := range []struct{ text, want string }{
		{"title\n" + replaced("2030-01-31", "01/02/2030"), "line 3: the expiry does not tell day from month"},
		{replaced("2030-01-31", "0"), "line 2: the expiry is not a time"},
		{replaced("Zoë", "Zo\xeb"), "line 2: the line is not UTF-8"},
		{replaced("Zoë", "Acme, Inc."), "line 2: the row has 5 cells and the header 4"},
		{replaced("Zoë", `5" disk`), "line 2: a quote is misplaced"},
		{replaced("meta.plan", "meta"), "line 2: the metadata is not a JSON object"},
		{replaced("meta.plan", "status"), "line 2: the status is unknown"},
		{replaced("meta.plan", "status", "gold", "Revoked"), "inactive"},
		{replaced("meta.plan", "State", "gold", "revoked"), "inactive"},
		{replaced("meta.plan", "revoked_on", "gold", "2020-01-01"), "inactive"},
		{replaced("meta.plan", "is_suspended", "gold", "1"), "inactive"},
		{replaced("meta.plan", "deleted_at", "gold", "2020-01-01"), "inactive"},
		{`{"key":"sk_li` + "\n" + `{"key":"sk_live_9Xb71KmQp0Zt","name":"b"}`, "line 1: the line is not one complete JSON object"},
	} {
		if got, err := read(c.text); err != nil || len(got) != 2 || !strings.HasPrefix(got[0], c.want) || got[1] != cleanKeys[1] {
			t.Errorf("got %q, %v; want %q and the second key", got, err, c.want)
		}
	}
}

func TestUnreadableFilesNameTheCause(t *testing.T) {
	for _, c := range []struct{ text, mapping, want string }{
		{"\ufeff\n", "", "empty"},
		{"sk_live_4eC39HqLyjWD\n", "", "no header"},
		{utf16(unicode.LittleEndian, unicode.IgnoreBOM, clean), "", "UTF-16 without a byte order mark"},
		{"PK\x03\x04", "", "workbook"},
		{`[{"key":"sk_live_4eC39HqLyjWD"}]`, "", "jq -c"},
		{replaced("name", "token"), "", "two columns could hold key"},
		{replaced("Zoë", `"Zoë`), "", "line 2: a quote is not closed"},
		{"key\n" + strings.Repeat("x", 2*maxRowBytes), "", "more than"},
		{"key\n" + strings.Repeat("0a", 32), "", "line 2: the key could also be a SHA-256"},
		{clean, "expires=until", "lacks the column that is mapped to expires"},
		{`{"key":"sk_live_4eC39HqLyjWD"}`, "expires=until", "no line has the member"},
		{clean, "plan=tier", "want FIELD=HEADER"},
	} {
		_, err := read(c.text, strings.Fields(c.mapping)...)
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "sk_live") {
			t.Errorf("%.40q: got %v, want an error with %q and without a key", c.text, err, c.want)
		}
	}
}

func FuzzReader(f *testing.F) {
	for _, text := range exports {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		r, err := NewReader(strings.NewReader(text), Columns{})
		for line := 0; err == nil; {
			var row Row
			if row, err = r.Read(); err != nil {
				break
			}
			if shown := fmt.Sprint(row.Key); row.Line <= line || row.Line > len(text) || strings.ToValidUTF8(shown, "") != shown {
				t.Fatalf("line %d after line %d has %q", row.Line, line, shown)
			}
			line = row.Line
		}
	})
}

func TestAnUnknownStateOrDeadlineStopsTheImport(t *testing.T) {
	for _, header := range []string{
		"deleted_at_m", "revoked_at_utc", "expires_at_ms", "is_expired", "isBanned", "Valid To", "not_after", "exp", "ends_at", "account status", "TTL",
	} {
		for _, text := range []string{replaced("meta.plan", header), `{"key":"sk_live_4eC39HqLyjWD","` + header + `":null}`} {
			if rows, err := read(text); len(rows) > 0 || err == nil || !strings.Contains(err.Error(), "ignore="+header) {
				t.Errorf("%.50q: got %q, %v; want an error that names the column", text, rows, err)
			}
			if _, err := read(text, "ignore="+header); err != nil {
				t.Errorf("%.50q with ignore: %v", text, err)
			}
		}
	}
	for _, header := range []string{"last_activity", "created_at_m", "statement", "vendor", "export_id"} {
		if _, err := read(replaced("meta.plan", header)); err != nil {
			t.Errorf("%s: %v", header, err)
		}
	}
	const two = "key,deleted_at_m,revoked_at\nsk_live_4eC39HqLyjWD,1,\nsk_live_9Xb71KmQp0Zt,,1\n"
	if _, err := read(two, "revoked=deleted_at_m"); err == nil {
		t.Error("a mapping has hidden the column revoked_at")
	}
	if got, err := read(two, "revoked=deleted_at_m", "revoked=revoked_at"); err != nil || fmt.Sprint(got) != "[inactive inactive]" {
		t.Errorf("two mapped columns: got %q, %v; want both keys inactive", got, err)
	}
	if _, err := read(`{"key":"sk_live_4eC39HqLyjWD","attributes":{"revoked":true}}`); err == nil {
		t.Error("a state in a nested object was ignored")
	}
}

func TestOrderOfDates(t *testing.T) {
	for _, c := range []struct {
		text  string
		order DateOrder
		want  string
	}{
		{"12/31/2030", "", "2030-12-31T00:00"}, {"31/12/2030", "", "2030-12-31"}, {"5/5/2030", "", "2030-05-05"}, {"1.2.2030", "", "2030-02-01"},
		{"01/02/2030", MonthFirst, "2030-01-02"}, {"01-02-2030", DayFirst, "2030-02-01"}, {"12/31/2030 1:30 PM", "", "2030-12-31T13:30"},
		{"01/02/2030", "", "day from month"}, {"12/31/2030", DayFirst, "month above 12"}, {"12/31/30", "", "two digits"}, {"2/30/2030", "", "not a time"},
	} {
		if got := fmt.Sprint(parseExpiry(c.text, c.order)); !strings.Contains(got, c.want) {
			t.Errorf("%s in the order %q: got %s, want %s", c.text, c.order, got, c.want)
		}
	}
}

func TestRoundedNumbersAreInvalid(t *testing.T) {
	for _, text := range []string{replaced("sk_live_4eC39HqLyjWD", "1.23456789012346E+19"), replaced("gold", "1.23457E+11"), replaced("2030-01-31", "1.9E+12")} {
		if got, err := read(text); err != nil || !strings.Contains(got[0], "a spreadsheet has rounded") {
			t.Errorf("got %q, %v; want the first row refused", got, err)
		}
	}
}

func TestKeyWithAnAmbiguousGuardIsRefused(t *testing.T) {
	for _, cell := range []string{`'0123`, `"=T(""0123"")"`, `="0123"`} {
		if rows, err := read("key\n" + cell); err != nil || len(rows) != 1 || !strings.HasPrefix(rows[0], "line 2: ") {
			t.Errorf("%s: got %q, %v, want a refused row", cell, rows, err)
		}
	}
}

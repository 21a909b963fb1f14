package audit

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	table "github.com/tokengrove/grove/fsm/audit"
)

func TestRecordsAreBounded(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("<\xffé", 20_000)
	list, keys, meta := slices.Repeat([]any{"1"}, 5000), map[string]any{}, map[string]string{}
	for i := range 5000 {
		keys[fmt.Sprint(i)], meta[fmt.Sprint(i)] = "", "v"
	}
	var deep any = long
	for range 100 {
		deep = map[string]any{"k": []any{deep}}
	}
	for name, change := range map[string]func(r *Record){
		"plain field":  func(r *Record) { r.Request.Data["questions"] = slices.Repeat([]any{long}, 10) },
		"long key":     func(r *Record) { r.Request.Data[long] = true },
		"many values":  func(r *Record) { r.Request.Data["list"] = list },
		"many keys":    func(r *Record) { r.Request.Data["keys"] = keys },
		"deep value":   func(r *Record) { r.Request.Data["questions"] = deep },
		"path":         func(r *Record) { r.Request.Path, r.Error = long, long },
		"header":       func(r *Record) { r.Headers = map[string][]string{"X-Trace": {long, long}} },
		"response":     func(r *Record) { r.Response.Data, r.Response.Warnings = keys, []string{long} },
		"metadata":     func(r *Record) { r.Auth.Metadata, r.Auth.DisplayName = meta, long },
		"policy names": func(r *Record) { r.Auth.Policies = slices.Repeat([]string{"policy"}, 10_000) },
	} {
		r := sample("response")
		r.Request.ClientID, r.Request.Data, r.PlainRequest = "", map[string]any{"name": "kept"}, []string{"questions", "name"}
		change(r)
		e, text := lineOf(t, r, []table.Header{{Name: "x-trace"}})
		if len(text) > 24<<10 || !strings.Contains(text, "left out]") || at(e, "request", "data", "name") != "kept" {
			t.Errorf("%s: got %d bytes, want at most 24 KiB with a note and the small field: %.300s", name, len(text), text)
		}
	}
}

func TestPaddingDoesNotHideKnownFields(t *testing.T) {
	t.Parallel()
	r := sample("request")
	r.Request.ClientID, r.Request.Data = "client", map[string]any{"policies": "admin"}
	r.KnownField = func(name string) bool { return name == "policies" }
	for i := range 10_000 {
		r.Request.Data[fmt.Sprint(i)] = true
	}
	if e, text := lineOf(t, r, nil); at(e, "request", "data", "policies") == nil || len(text) > maxData+4<<10 {
		t.Errorf("got %d bytes with the field %v, want it within the bound", len(text), at(e, "request", "data", "policies"))
	}
}

func TestWrittenFieldsHaveTheirOwnBound(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct{ sent, atLeast int }{
		"whole":            {10_000, 10_000},
		"beyond the bound": {20_000, 12_000},
	} {
		r, list := sample("request"), slices.Repeat([]any{"id"}, tc.sent)
		r.Request.ClientID, r.Request.Data = "client", map[string]any{"members": list, "padding": list[:2000]}
		r.WrittenField = func(name string) bool { return name == "members" }
		line, err := (&format{hasher: newHasher(table.Salt{1})}).line(r, nil)
		var e struct {
			Request struct {
				Data struct{ Members, Padding []string }
			}
		}
		if err := cmp.Or(err, json.Unmarshal(line, &e)); err != nil {
			t.Fatal(err)
		}
		members, padding := e.Request.Data.Members, e.Request.Data.Padding
		if len(members) < tc.atLeast || len(padding) > 500 || len(line) > maxWrittenData+maxData+4<<10 {
			t.Fatalf("%s: got %d members and %d elements of padding in %d bytes", name, len(members), len(padding), len(line))
		}
		if noted := strings.HasSuffix(members[len(members)-1], "left out]"); noted != (len(members) < tc.sent) {
			t.Errorf("%s: got %d of %d members, with a note: %v", name, len(members), tc.sent, noted)
		}
	}
}

func TestLargeWriteFitsIntoADatagram(t *testing.T) {
	t.Parallel()
	c := listenPacket(t, "udp", "127.0.0.1:0")
	r := sample("request")
	r.Request.ClientID, r.Request.Data = "client", map[string]any{"members": slices.Repeat([]any{"id"}, 900)}
	r.WrittenField = func(string) bool { return true }
	mustWrite(t, newBroker(t, Config{}, socketAt("s/", "udp", c.LocalAddr().String())), r)
	if text := string(nextDatagram(t, c)); !strings.Contains(text, "elements left out]") {
		t.Errorf("got %.300s, want a note of the omission", text)
	}
}

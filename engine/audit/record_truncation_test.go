package audit

import (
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

package cli

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi/wire"
)

const mistakeID = "3f2b8c1e-7a4d-4e9b-b0c6-5d1f2a3e4b5c"

func TestCommandsShowTheIDOnStandardError(t *testing.T) {
	t.Parallel()
	for state, shown := range map[wire.UndoState]bool{wire.UndoAvailable: true, wire.UndoRestoreOnly: true, wire.UndoNoArchive: false} {
		f := newFakeServer(t, func(_ int, w http.ResponseWriter) {
			if w.Header().Set(wire.UndoHeader, string(state)); shown {
				w.Header().Set(wire.RequestIDHeader, mistakeID)
			}
			w.WriteHeader(http.StatusNoContent)
		})
		for _, args := range []string{"token revoke x", "delete a/b", "write -f a/b", "policy delete p"} {
			got := runAt(t, f.URL, strings.Fields(args)...)
			if strings.Contains(got.out, mistakeID) || strings.Contains(got.errOut, mistakeID) != shown || !shown && got.errOut != "" {
				t.Errorf("%s, %s: got %+v, want the ID on standard error: %v", args, state, got, shown)
			}
		}
	}
}

func TestExitCodeOfUndo(t *testing.T) {
	t.Parallel()
	const back = `"returned":[{"kind":"policy","count":1,"names":["a\n\u001b[2J"]}]`
	for data, want := range map[string]int{
		back: 0, `"already_back":[{"count":1}]`: 0, back + `,"stays_away":[{"reason":"ended"}]`: 0,
		back + `,"stays_away":[{"reason":"refused"}]`: 2, `"stays_away":[{"reason":"name_taken"}]`: 2, ``: 0,
		back + `,"still_detached":[{"count":1}]`: 2, `"stays_away":[{"kind":"child_token","reason":"ended"}]`: 0,
	} {
		f := newFakeServer(t, func(_ int, w http.ResponseWriter) { fmt.Fprintf(w, `{"data":{%s}}`, data) })
		for _, format := range []string{"-format=table", "-format=json"} {
			if got := runAt(t, f.URL, "undo", format, mistakeID); got.code != want || strings.Contains(got.out, "\x1b") {
				t.Errorf("%s %s: got %+v, want the code %d and no control character", format, data, got, want)
			}
		}
	}
}

func TestUndoIsRepeatedOnlyAfterARefusalWithoutEffect(t *testing.T) {
	t.Parallel()
	status := func(code int) func(http.ResponseWriter) { return func(w http.ResponseWriter) { w.WriteHeader(code) } }
	for _, tc := range []struct {
		name           string
		first          func(http.ResponseWriter)
		code, requests int
	}{
		{"the node dies", func(http.ResponseWriter) { panic(http.ErrAbortHandler) }, 2, 1},
		{"the outcome is unknown", status(http.StatusInternalServerError), 2, 1},
		{"a proxy loses the node", status(http.StatusBadGateway), 2, 1},
		{"a proxy answers 503", status(http.StatusServiceUnavailable), 2, 1},
		{"the node is busy", func(w http.ResponseWriter) {
			w.Header().Set("Retry-After", "0")
			w.Header().Set("Cache-Control", "no-store")
			http.Error(w, `{"errors":["try again"]}`, http.StatusServiceUnavailable)
		}, 0, 6},
	} {
		f := newFakeServer(t, func(n int, w http.ResponseWriter) {
			if n <= 5 {
				tc.first(w)
			} else {
				fmt.Fprint(w, `{"data":{"already_back":[{"count":1}]}}`)
			}
		})
		got := runAt(t, f.URL, "undo", "-idempotency-key=key", mistakeID)
		if _, requests := f.requests(); got.code != tc.code || requests != tc.requests {
			t.Errorf("%s: got %+v after %d requests, want the code %d after %d", tc.name, got, requests, tc.code, tc.requests)
		}
	}
}

func TestUndoRefusesBadArguments(t *testing.T) {
	t.Parallel()
	f := newFakeServer(t, func(int, http.ResponseWriter) { t.Error("a request was sent") })
	for _, args := range [][]string{
		{"undo", ""}, {"undo", "../check"}, {"undo", "hvs.secret"}, {"undo", "-yes"}, {"undo", "-limit=1", mistakeID},
	} {
		if got := runAt(t, f.URL, args...); got.code != 1 || strings.Contains(got.errOut, "hvs.") {
			t.Errorf("%q: got %+v, want the code 1 without the argument", args, got)
		}
	}
}

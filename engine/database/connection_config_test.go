package database

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
)

// Reads return connection details in the form that was written. Clients such as Terraform compare
// the two and expect the same types.
func TestDetailsAsWritten(t *testing.T) {
	w := newTestMount(t)
	write := func(decoded engine.Values, sent map[string]any) {
		t.Helper()
		rq := w.Request(engine.Write, "config/main", decoded)
		rq.Values["name"], rq.Client.Sent = "main", sent
		for _, p := range w.Method.Paths() {
			if p.Pattern == "config/{name}" {
				if _, err := w.Serve(t.Context(), rq, p.Ops[engine.Write]); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	write(engine.Values{"port": int64(7), "wait": 90 * time.Second, "hosts": []string{"a", "b"}, "connection_url": "db://u:secret@host"},
		map[string]any{"port": "7", "wait": "90s", "hosts": "a,b", "connection_url": "db://u:secret@host"})
	w.Is(w.Must(engine.Read, "config/main", nil), "connection_details", map[string]any{
		"username": "root", "port": "7", "wait": "90s", "hosts": "a,b", "connection_url": "db://u:*****@host",
	})
	write(engine.Values{"wait": 5 * time.Second}, map[string]any{"wait": json.Number("5")})
	w.Is(w.Must(engine.Read, "config/main", nil), "connection_details", map[string]any{
		"username": "root", "port": "7", "wait": json.Number("5"), "hosts": "a,b", "connection_url": "db://u:*****@host",
	})
}

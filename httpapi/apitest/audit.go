package apitest

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/fsm"
	table "github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/httpapi"
)

// AuditedServer is a server whose requests are recorded.
type AuditedServer struct {
	*Server
	Trail *audit.Broker
	File  string
}

// NewAuditedServer returns a server that can write audit files.
func NewAuditedServer(t *testing.T) *AuditedServer {
	t.Helper()
	r := &AuditedServer{Trail: audit.New(audit.Config{}), File: filepath.Join(t.TempDir(), "audit.log")}
	t.Cleanup(r.Trail.Close)
	r.Server = NewServer(t, func(c *httpapi.Config) {
		c.Audit = r.Trail
		c.Engines.Secrets = map[string]engine.LeaseEngine{"bank": &fakeLeaseEngine{}}
	})
	return r
}

// auditWriteTimeout is a generous write_timeout, so that devices do not fail on a busy machine.
const auditWriteTimeout = "30s"

// Enable enables the file device at name.
func (r *AuditedServer) Enable(name, file string) {
	r.Helper()
	r.Put(RootID, "sys/audit/"+name,
		Obj{"type": "file", "options": Obj{"file_path": file, "write_timeout": auditWriteTimeout}}).Want(204)
}

// Device returns the replicated configuration of the file device f/.
func (r *AuditedServer) Device() table.Device {
	return table.Device{
		Path: "f/", Type: "file", Options: map[string]string{"file_path": r.File, "write_timeout": auditWriteTimeout},
	}
}

// Lines returns the audit records, flattened to dotted names.
func (r *AuditedServer) Lines() (out []map[string]any) {
	r.Helper()
	text, err := os.ReadFile(r.File)
	if err != nil {
		r.Fatal(err)
	}
	for line := range bytes.Lines(text) {
		var m map[string]any
		if err := json.Unmarshal(line, &m); err != nil {
			r.Fatalf("line %q: %v", line, err)
		}
		flat := map[string]any{}
		Flatten(flat, "", m)
		out = append(out, flat)
	}
	return out
}

// Flatten stores the leaves of m in into, under their paths with dots.
func Flatten(into map[string]any, prefix string, m map[string]any) {
	for k, v := range m {
		if below, ok := v.(map[string]any); ok && len(below) > 0 {
			Flatten(into, prefix+k+".", below)
			continue
		}
		into[prefix+k] = v
	}
}

// Last returns the last request and the last response, and checks that they are one pair.
func (r *AuditedServer) Last() (request, response map[string]any) {
	r.Helper()
	ls := r.Lines()
	if len(ls) < 2 {
		r.Fatalf("%d records", len(ls))
	}
	request, response = ls[len(ls)-2], ls[len(ls)-1]
	if request["type"] != "request" || response["type"] != "response" ||
		request["request.id"] != response["request.id"] {
		r.Fatalf("no pair:\n%v\n%v", request, response)
	}
	return request, response
}

// deaths returns the dead tokens that are not audited yet.
func (r *AuditedServer) deaths() (dead []fsm.TokenDeath) {
	r.Store.View(func(m *fsm.Machine) { dead = m.Tokens().PendingDeaths(1 << 20).Dead })
	return dead
}

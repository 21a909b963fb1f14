package httpapi

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/fsm"
	table "github.com/tokengrove/grove/fsm/audit"
)

// auditedServer is a server whose requests are recorded.
type auditedServer struct {
	*server
	trail *audit.Broker
	file  string
}

func newAuditedServer(t *testing.T) *auditedServer {
	t.Helper()
	r := &auditedServer{trail: audit.New(audit.Config{}), file: filepath.Join(t.TempDir(), "audit.log")}
	t.Cleanup(r.trail.Close)
	r.server = newServer(t, func(c *Config) {
		c.Audit = r.trail
		c.Engines.Secrets = map[string]engine.LeaseEngine{"bank": &fakeLeaseEngine{}}
	})
	return r
}

// auditWriteTimeout is a generous write_timeout, so that devices do not fail on a busy machine.
const auditWriteTimeout = "30s"

// enable enables the file device at name.
func (r *auditedServer) enable(name, file string) {
	r.Helper()
	r.put(rootID, "sys/audit/"+name, obj{"type": "file", "options": obj{"file_path": file, "write_timeout": auditWriteTimeout}}).want(204)
}

// device returns the replicated configuration of the file device f/.
func (r *auditedServer) device() table.Device {
	return table.Device{Path: "f/", Type: "file", Options: map[string]string{"file_path": r.file, "write_timeout": auditWriteTimeout}}
}

// lines returns the audit records, flattened to dotted names.
func (r *auditedServer) lines() (out []map[string]any) {
	r.Helper()
	f, err := os.Open(r.file)
	if err != nil {
		r.Fatal(err)
	}
	defer f.Close()
	for sc := bufio.NewScanner(f); sc.Scan(); {
		var m map[string]any
		if err := json.Unmarshal(sc.Bytes(), &m); err != nil {
			r.Fatalf("line %q: %v", sc.Text(), err)
		}
		flat := map[string]any{}
		flatten(flat, "", m)
		out = append(out, flat)
	}
	return out
}

func flatten(into map[string]any, prefix string, m map[string]any) {
	for k, v := range m {
		if below, ok := v.(map[string]any); ok && len(below) > 0 {
			flatten(into, prefix+k+".", below)
			continue
		}
		into[prefix+k] = v
	}
}

// last returns the last request and the last response, and checks that they are one pair.
func (r *auditedServer) last() (request, response map[string]any) {
	r.Helper()
	ls := r.lines()
	if len(ls) < 2 {
		r.Fatalf("%d records", len(ls))
	}
	request, response = ls[len(ls)-2], ls[len(ls)-1]
	if request["type"] != "request" || response["type"] != "response" || request["request.id"] != response["request.id"] {
		r.Fatalf("no pair:\n%v\n%v", request, response)
	}
	return request, response
}

// TestAuditRecord checks the fields of one request and response pair.
func TestAuditRecord(t *testing.T) {
	t.Parallel()
	r := newAuditedServer(t)
	r.put(rootID, "sys/config/auditing/request-headers/x-trace", nil).want(204)
	r.enable("f", r.file)
	limited := r.token(obj{"policies": "default", "num_uses": 5, "ttl": "1h"})
	hash := func(s string) string {
		return r.post(rootID, "sys/audit-hash/f", obj{"input": s}).want(200).text("data.hash")
	}
	id, data := hash(limited), hash("soon")
	refusal := r.call("POST", limited, "auth/token/renew-self", obj{"increment": "soon"}, "X-Trace", "abc").want(400).at("errors").(arr)[0].(string)
	q, p := r.last()
	for name, want := range map[string]any{
		"request.client_token": id, "auth.client_token": id, "request.operation": "update", "request.path": "auth/token/renew-self",
		"request.data.increment": data, "request.remote_address": "192.0.2.1", "request.remote_port": 4711.0, "request.namespace.id": "root",
		"request.mount_point": "auth/token/", "request.mount_type": "token", "request.mount_class": "auth", "auth.remaining_uses": 5.0,
		"auth.policy_results.allowed": true, "auth.token_ttl": 3600.0, "auth.token_type": "service", "request.headers.x-trace": []any{"abc"},
	} {
		if !reflect.DeepEqual(q[name], want) || !reflect.DeepEqual(p[name], want) {
			t.Errorf("%s: %v in the request, %v in the response, want %v", name, q[name], p[name], want)
		}
	}
	if want := hash(refusal); q["error"] != nil || p["error"] != nil || p["response.data.error"] != want {
		t.Errorf("errors %v and %v, want none in clear, and %v in the response, which is %v", q["error"], p["error"], want, p)
	}
	want := []any{map[string]any{"name": "default", "namespace_id": "root", "type": "acl"}}
	if got := q["auth.policy_results.granting_policies"]; !reflect.DeepEqual(got, want) {
		t.Errorf("granted by %v, want %v", got, want)
	}
}

// TestAuditDenial: a denial is recorded with its reason, and before it is charged.
func TestAuditDenial(t *testing.T) {
	t.Parallel()
	r := newAuditedServer(t)
	r.enable("f", r.file)
	limited := r.token(obj{"policies": "default", "num_uses": 5})
	r.get(limited, "sys/mounts").want(403)
	q, p := r.last()
	if q["auth.policy_results.allowed"] != false || q["error"] == nil || p["error"] != q["error"] || q["auth.remaining_uses"] != 5.0 {
		t.Errorf("request %v\nresponse %v", q, p)
	}
	r.get("", "sys/mounts").want(403)
	if q, _ := r.last(); q["error"] == nil || q["request.client_token"] != nil {
		t.Errorf("without a token: %v", q)
	}
}

// TestStatusRoutesAreNotAudited: status routes are not audited and need no working device.
func TestStatusRoutesAreNotAudited(t *testing.T) {
	t.Parallel()
	r := newAuditedServer(t)
	r.enable("f", r.file)
	before := len(r.lines())
	for _, path := range []string{"sys/health", "sys/init", "sys/seal-status", "sys/leader"} {
		r.get("", path).want(200)
	}
	if n := len(r.lines()); n != before {
		t.Errorf("%d more records", n-before)
	}
}

// TestAuditFailureRefusesRequests: a request has an effect only if at least one device works.
func TestAuditFailureRefusesRequests(t *testing.T) {
	t.Parallel()
	if _, err := os.Stat("/dev/full"); err != nil {
		t.Skip("no /dev/full")
	}
	r := newAuditedServer(t)
	limited := r.token(obj{"policies": "default", "num_uses": 5})
	r.apply(&fsm.EnableAudit{Device: table.Device{Path: "full/", Type: "file", Options: map[string]string{"file_path": "/dev/full"}}})
	commands := len(r.store.log)
	for range 2 {
		r.post(rootID, "auth/token/create", obj{}).refused(500, "1 error occurred:\n\t* internal error\n\n")
		r.get(rootID, "auth/token/lookup-self").refused(500, "internal error")
		r.get(limited, "auth/token/lookup-self").refused(500, "internal error")
		r.get(limited, "sys/mounts").refused(500, "internal error")
		r.delete(rootID, "sys/audit/full").refused(500, "internal error")
		r.post("", "auth/userpass/login/alice", obj{"password": "x"}).want(500)
	}
	for _, c := range r.store.log[commands:] {
		t.Errorf("%T was proposed by a request that nobody could record", c)
	}
	r.get("", "sys/health").want(200)
	r.apply(&fsm.EnableAudit{Device: r.device()})
	r.post(rootID, "auth/token/create", obj{}).want(200)
	r.wantUses(limited, 5) // a request that is refused with 500 is not charged
	r.delete(rootID, "sys/audit/full").want(204)
	r.get(limited, "auth/token/lookup-self").want(200)
}

// TestAuditOnLaggingReplica: a node that has not seen a new device evaluates the request again
// before it takes effect.
func TestAuditOnLaggingReplica(t *testing.T) {
	t.Parallel()
	r := newAuditedServer(t)
	r.store.lagging = true
	r.apply(&fsm.EnableAudit{Device: r.device()})
	r.post(rootID, "auth/token/create", obj{}).want(200)
	q, _ := r.last()
	if q["request.path"] != "auth/token/create" {
		t.Errorf("recorded %v", q)
	}
}

// TestAuditLoginOnLaggingReplica: a login is audited even if the node has not seen the device yet.
func TestAuditLoginOnLaggingReplica(t *testing.T) {
	t.Parallel()
	r := newAuditedServer(t)
	r.createBob("userpass")
	r.store.lagging = true
	r.apply(&fsm.EnableAudit{Device: r.device()})
	r.login("userpass", "pw").want(200)
	if q, p := r.last(); q["request.path"] != "auth/userpass/login/bob" || p["response.auth.client_token"] == nil {
		t.Errorf("recorded %v, %v", q, p)
	}
}

func TestSysAudit(t *testing.T) {
	t.Parallel()
	r := newAuditedServer(t)
	r.get(rootID, "sys/audit").want(200)
	r.enable("a/b", "discard")
	r.put(rootID, "sys/audit/a/b", obj{"type": "file", "options": obj{"file_path": "discard"}}).refused(400, "path already in use: invalid configuration")
	r.put(rootID, "sys/audit/a", obj{"type": "file", "options": obj{"file_path": "discard"}}).refused(400, "path already in use")
	r.put(rootID, "sys/audit/c", obj{"type": "file", "options": obj{"file_path": filepath.Dir(r.file)}}).refused(400, "sanity check failed; unable to open")
	r.put(rootID, "sys/audit/c", obj{"type": "tape"}).refused(400, `unknown backend type: "tape"`)
	r.put(rootID, "sys/audit/c", obj{"type": "socket", "options": obj{"address": enginetest.ClosedPort(t)}}).refused(400, "unable to reach")
	r.put(rootID, "sys/audit/c", obj{"type": "file", "options": obj{"file_path": "discard", "format": "jsonx"}}).refused(400, "jsonx")
	for _, name := range []string{"filter", "exclude"} {
		r.put(rootID, "sys/audit/c", obj{"type": "file", "options": obj{"file_path": "discard", name: "operation == read"}}).refused(400, `option "`+name+`" is not supported: every device gets every record`)
	}
	r.put(rootID, "sys/audit/c", obj{"type": "file", "options": obj{"file_path": "discard"}, "description": strings.Repeat("x", 1<<16)}).refused(400, "bytes in all")
	l := r.get(rootID, "sys/audit").want(200)
	if got := fmt.Sprint(l.at("data")); got != `map[a/b/:map[description: local:false options:map[file_path:discard write_timeout:30s] path:a/b/ type:file]]` {
		t.Errorf("got %s", got)
	}
	r.post(rootID, "sys/audit-hash/a/b", obj{}).refused(400, `the "input" parameter is empty`)
	r.post(rootID, "sys/audit-hash/x", obj{"input": "x"}).refused(400, `unknown audit backend "x/"`)
	r.delete(rootID, "sys/audit/a/b").want(204)
	r.delete(rootID, "sys/audit/a/b").want(204)
	// no sudo
	r.get(r.tokenWithPolicy(`path "sys/audit*" { capabilities = ["read", "update", "delete"] }`), "sys/audit").want(403)
	newServer(t).put(rootID, "sys/audit/a", obj{"type": "file"}).refused(404, "unsupported path")
}

func TestAuditedHeaders(t *testing.T) {
	t.Parallel()
	const path = "sys/config/auditing/request-headers"
	r := newAuditedServer(t)
	r.put(rootID, path+"/X-Forwarded-For", obj{"hmac": true}).want(204)
	r.get(rootID, path+"/X-Forwarded-For").want(200).is("data.X-Forwarded-For.hmac", true)
	r.get(rootID, path).want(200).is("data.headers.x-forwarded-for.hmac", true)
	r.get(rootID, path+"/other").refused(400, "Could not find header in config")
	r.put(rootID, path+"/a:b", nil).refused(400, "not a valid header name")
	r.delete(rootID, path+"/x-forwarded-for").want(204)
	r.get(rootID, path+"/X-Forwarded-For").refused(400, "Could not find")
}

// deaths returns the dead tokens that are not audited yet.
func (r *auditedServer) deaths() (dead []fsm.TokenDeath) {
	r.store.View(func(m *fsm.Machine) { dead = m.Tokens().PendingDeaths(1 << 20).Dead })
	return dead
}

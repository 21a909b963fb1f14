package httpapi_test

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/fsm"
	table "github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/httpapi/apitest"
)

// TestAuditRecord checks the fields of one request and response pair.
func TestAuditRecord(t *testing.T) {
	t.Parallel()
	r := apitest.NewAuditedServer(t)
	r.Put(rootID, "sys/config/auditing/request-headers/x-trace", nil).Want(204)
	r.Enable("f", r.File)
	limited := r.Token(obj{"policies": "default", "num_uses": 5, "ttl": "1h"})
	hash := func(s string) string {
		return r.Post(rootID, "sys/audit-hash/f", obj{"input": s}).Want(200).Text("data.hash")
	}
	id, data := hash(limited), hash("soon")
	refusal := r.Call("POST", limited, "auth/token/renew-self", obj{"increment": "soon"}, "X-Trace", "abc").Want(400).At("errors").(arr)[0].(string)
	q, p := r.Last()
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
func TestAuditNamesEachGrantingPolicyAtAConstantCost(t *testing.T) {
	t.Parallel()
	r := apitest.NewAuditedServer(t)
	write := func(name, path, capability string) string {
		r.Put(rootID, "sys/policies/acl/"+name, obj{"policy": fmt.Sprintf("path %q { capabilities = [%q] }", path, capability)}).Want(204)
		return name
	}
	few := []string{write("exact", "sys/mounts", "read"), write("other", "sys/+", "update"), write("wide", "sys/*", "read")}
	many := slices.Clone(few)
	for i := range 50 {
		many = append(many, write(fmt.Sprint("p", i), fmt.Sprint("app/", i), "read"))
	}
	r.Enable("f", r.File)
	for _, path := range []string{"sys/mounts", apitest.AuthorizePath + "?capability=read&path=sys/mounts"} {
		var views [2]int
		for i, policies := range [][]string{few, many} {
			id := r.Token(obj{"policies": policies})
			r.Get(id, path).Want(200)
			r.Store.BeforeView = func() { views[i]++ }
			r.Get(id, path).Want(200)
			r.Store.BeforeView = nil
			record, _ := r.Last()
			want := "[map[name:exact namespace_id:root type:acl] map[name:wide namespace_id:root type:acl]]"
			if got := fmt.Sprint(record["auth.policy_results.granting_policies"]); got != want {
				t.Errorf("%s: got the granting policies %s, want %s", path, got, want)
			}
		}
		if views[0] != views[1] {
			t.Errorf("%s: got %d views of the state for many policies, want %d as for a few", path, views[1], views[0])
		}
	}
}

func TestAuditDenial(t *testing.T) {
	t.Parallel()
	r := apitest.NewAuditedServer(t)
	r.Enable("f", r.File)
	limited := r.Token(obj{"policies": "default", "num_uses": 5})
	r.Get(limited, "sys/mounts").Want(403)
	q, p := r.Last()
	if q["auth.policy_results.allowed"] != false || q["error"] == nil || p["error"] != q["error"] || q["auth.remaining_uses"] != 5.0 {
		t.Errorf("request %v\nresponse %v", q, p)
	}
	r.Get("", "sys/mounts").Want(403)
	if q, _ := r.Last(); q["error"] == nil || q["request.client_token"] != nil {
		t.Errorf("without a token: %v", q)
	}
}

// TestStatusRoutesAreNotAudited: status routes are not audited and need no working device.
func TestStatusRoutesAreNotAudited(t *testing.T) {
	t.Parallel()
	r := apitest.NewAuditedServer(t)
	r.Enable("f", r.File)
	before := len(r.Lines())
	for _, path := range []string{"sys/health", "sys/init", "sys/seal-status", "sys/leader"} {
		r.Get("", path).Want(200)
	}
	if n := len(r.Lines()); n != before {
		t.Errorf("%d more records", n-before)
	}
}

// TestAuditFailureRefusesRequests: a request has an effect only if at least one device works.
func TestAuditFailureRefusesRequests(t *testing.T) {
	t.Parallel()
	if _, err := os.Stat("/dev/full"); err != nil {
		t.Skip("no /dev/full")
	}
	r := apitest.NewAuditedServer(t)
	limited := r.Token(obj{"policies": "default", "num_uses": 5})
	r.Apply(&fsm.EnableAudit{Device: table.Device{Path: "full/", Type: "file", Options: map[string]string{"file_path": "/dev/full"}}})
	commands := len(r.Store.Log)
	for range 2 {
		r.Post(rootID, "auth/token/create", obj{}).Refused(500, "1 error occurred:\n\t* internal error\n\n").HasHeader("X-Grove-No-Effect", "true")
		r.Get(rootID, "auth/token/lookup-self").Refused(500, "internal error").HasHeader("X-Grove-No-Effect", "true")
		r.Get(rootID, apitest.ReadOrder).Refused(500, "internal error")
		r.Get(limited, apitest.ReadOrder+"&charge=true").Refused(500, "internal error")
		r.Get(limited, "auth/token/lookup-self").Refused(500, "internal error")
		r.Get(limited, "sys/mounts").Refused(500, "internal error")
		r.Delete(rootID, "sys/audit/full").Refused(500, "internal error")
		r.Post("", "auth/userpass/login/alice", obj{"password": "x"}).Want(500)
		r.Get(rootID, "sys/metrics").Want(200)
		r.Get(limited, "sys/metrics").Refused(500, "internal error")
		r.Get("", "sys/metrics").Refused(500, "internal error")
		r.Call("GET", rootID, "sys/metrics", nil, apitest.WrapHeader, "60").Refused(500, "internal error")
	}
	combined := r.Post("", "sys/grove/requests", obj{"requests": []obj{{"path": "auth/token/create", "token": rootID}}})
	if want := `{"status":500,"headers":{"X-Grove-No-Effect":["true"]}`; !strings.Contains(string(combined.Raw), want) {
		t.Errorf("got %s, want a part with %s", combined.Raw, want)
	}
	for _, c := range r.Store.Log[commands:] {
		t.Errorf("%T was proposed by a request that nobody could record", c)
	}
	r.Apply(&fsm.EnableAudit{Device: r.Device()})
	r.Post(rootID, "auth/token/create", obj{}).Want(200)
	r.WantUses(limited, 5) // a request that is refused with 500 is not charged
	r.Delete(rootID, "sys/audit/full").Want(204)
	r.Get(limited, "auth/token/lookup-self").Want(200)
}

// TestAuditOnLaggingReplica: a node that has not seen a new device evaluates the request again
// before it takes effect.
func TestAuditOnLaggingReplica(t *testing.T) {
	t.Parallel()
	r := apitest.NewAuditedServer(t)
	r.Store.Lagging = true
	r.Apply(&fsm.EnableAudit{Device: r.Device()})
	r.Post(rootID, "auth/token/create", obj{}).Want(200)
	q, _ := r.Last()
	if q["request.path"] != "auth/token/create" {
		t.Errorf("recorded %v", q)
	}
}

// TestAuditLoginOnLaggingReplica: a login is audited even if the node has not seen the device yet.
func TestAuditLoginOnLaggingReplica(t *testing.T) {
	t.Parallel()
	r := apitest.NewAuditedServer(t)
	r.CreateBob("userpass")
	r.Store.Lagging = true
	r.Apply(&fsm.EnableAudit{Device: r.Device()})
	r.Login("userpass", "pw").Want(200)
	if q, p := r.Last(); q["request.path"] != "auth/userpass/login/bob" || p["response.auth.client_token"] == nil {
		t.Errorf("recorded %v, %v", q, p)
	}
}

func TestSysAudit(t *testing.T) {
	t.Parallel()
	r := apitest.NewAuditedServer(t)
	r.Get(rootID, "sys/audit").Want(200)
	r.Enable("a/b", "discard")
	r.Put(rootID, "sys/audit/a/b", obj{"type": "file", "options": obj{"file_path": "discard"}}).Refused(400, "path already in use: invalid configuration")
	r.Put(rootID, "sys/audit/a", obj{"type": "file", "options": obj{"file_path": "discard"}}).Refused(400, "path already in use")
	r.Put(rootID, "sys/audit/c", obj{"type": "file", "options": obj{"file_path": filepath.Dir(r.File)}}).Refused(400, "sanity check failed; unable to open")
	r.Put(rootID, "sys/audit/c", obj{"type": "tape"}).Refused(400, `unknown backend type: "tape"`)
	r.Put(rootID, "sys/audit/c", obj{"type": "socket", "options": obj{"address": enginetest.ClosedPort(t)}}).Refused(400, "unable to reach")
	r.Put(rootID, "sys/audit/c", obj{"type": "file", "options": obj{"file_path": "discard", "format": "jsonx"}}).Refused(400, "jsonx")
	r.Put(rootID, "sys/audit/odd", obj{"type": "file", "options": obj{"file_path": "discard", "rotate": "1"}}).Want(204).Advises(`"rotate"`)
	r.Get(rootID, "sys/audit").Is("data.odd/.options", obj{"file_path": "discard"})
	r.Delete(rootID, "sys/audit/odd").Want(204)
	for _, name := range []string{"filter", "exclude"} {
		r.Put(rootID, "sys/audit/c", obj{"type": "file", "options": obj{"file_path": "discard", name: "operation == read"}}).Refused(400, `option "`+name+`" is not supported: every device gets every record`)
	}
	r.Put(rootID, "sys/audit/c", obj{"type": "file", "options": obj{"file_path": "discard"}, "description": strings.Repeat("x", 1<<16)}).Refused(400, "bytes in all")
	l := r.Get(rootID, "sys/audit").Want(200)
	if got := fmt.Sprint(l.At("data")); got != `map[a/b/:map[description: local:false options:map[file_path:discard write_timeout:30s] path:a/b/ type:file]]` {
		t.Errorf("got %s", got)
	}
	r.Post(rootID, "sys/audit-hash/a/b", obj{}).Refused(400, `the "input" parameter is empty`)
	r.Post(rootID, "sys/audit-hash/x", obj{"input": "x"}).Refused(400, `unknown audit backend "x/"`)
	r.Delete(rootID, "sys/audit/a/b").Want(204)
	r.Delete(rootID, "sys/audit/a/b").Want(204)
	// no sudo
	r.Get(r.TokenWithPolicy(`path "sys/audit*" { capabilities = ["read", "update", "delete"] }`), "sys/audit").Want(403)
	apitest.NewServer(t).Put(rootID, "sys/audit/a", obj{"type": "file"}).Refused(404, "unsupported path")
}

func TestAuditedHeaders(t *testing.T) {
	t.Parallel()
	const path = "sys/config/auditing/request-headers"
	r := apitest.NewAuditedServer(t)
	r.Put(rootID, path+"/X-Forwarded-For", obj{"hmac": true}).Want(204)
	r.Get(rootID, path+"/X-Forwarded-For").Want(200).Is("data.X-Forwarded-For.hmac", true)
	r.Get(rootID, path).Want(200).Is("data.headers.x-forwarded-for.hmac", true)
	r.Get(rootID, path+"/other").Refused(400, "Could not find header in config")
	r.Put(rootID, path+"/a:b", nil).Refused(400, "not a valid header name")
	r.Delete(rootID, path+"/x-forwarded-for").Want(204)
	r.Get(rootID, path+"/X-Forwarded-For").Refused(400, "Could not find")
}

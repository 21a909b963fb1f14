package kvapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestValuesReturnExactly(t *testing.T) {
	s := newServer(t)
	const value = `{"big":123456789012345678901234567890,"html":"<&>","small":1e-7}`
	s.Post(root, "secret/data/a", `{"data":`+value+`}`).Want(200)
	s.Rotate() // older data keys stay usable
	s.patch(root, "secret/data/a", obj{"data": obj{"absent": nil}}).Want(200)
	s.Post(root, "plain/a", value).Want(204)
	for _, path := range []string{"secret/data/a?version=1", "secret/data/a", "plain/a"} {
		if got := s.Get(root, path).Want(200).Raw; !strings.Contains(got, value) {
			t.Errorf("%s: got %s, want it to contain %s", path, got, value)
		}
	}
}

func TestOvertakenWriteSucceeds(t *testing.T) {
	s := newServer(t)
	s.write("a")
	s.Store.BeforePropose = func() { s.write("a", "a", "a", "a", "a", "a") } // more than the first attempt has bindings for
	s.Post(root, "secret/data/a", obj{"data": obj{"last": true}}).Want(200).Is("data.version", 8)
	s.Get(root, "secret/data/a").Want(200).Is("data.data", obj{"last": true})
}

func TestCreateThatLosesARaceNeedsUpdate(t *testing.T) {
	s := newServer(t)
	creator := s.TokenWithPolicy(rule("secret/data/*", "create"))
	s.Store.BeforePropose = func() { s.write("a") }
	s.Post(creator, "secret/data/a", obj{"data": obj{}}).Want(403)
}

func TestOvertakenPatchKeepsTheOtherWrite(t *testing.T) {
	s := newServer(t)
	s.write("a")
	var overtake func()
	left := 30 // more than the attempts of the pipeline
	overtake = func() {
		s.Post(root, "secret/data/a", obj{"data": obj{"left": left}}).Want(200)
		if left--; left > 0 {
			s.Store.BeforePropose = overtake
		}
	}
	s.Store.BeforePropose = overtake
	s.patch(root, "secret/data/a", obj{"data": obj{"patched": true}}).Want(200).Is("data.version", 32)
	s.Get(root, "secret/data/a").Is("data.data", obj{"left": 1, "patched": true})

	s.Store.BeforePropose = func() { s.Post(root, "secret/metadata/a", obj{"custom_metadata": obj{"x": "1"}}).Want(204) }
	s.patch(root, "secret/metadata/a", obj{"custom_metadata": obj{"y": 2}}).Want(204)
	s.Get(root, "secret/metadata/a").Is("data.custom_metadata", obj{"x": "1", "y": "2"})

	s.Store.BeforePropose = func() { s.Delete(root, "secret/data/a").Want(204) }
	s.patch(root, "secret/data/a", obj{"data": obj{}}).Want(404).Is("data.version", 32)
	s.patch(root, "secret/data/a", obj{"data": obj{}, "options": obj{"cas": 1}}).Refused(400, "did not match")
	s.patch(root, "secret/metadata/a", obj{"custom_metadata": nil}).Want(204)
	s.Get(root, "secret/metadata/a").Is("data.custom_metadata", nil)
}

func TestLaggingReplica(t *testing.T) {
	s := newServer(t)
	s.Store.Lagging = true
	s.write("a", "a", "a", "a", "a", "a", "a")
	s.patch(root, "secret/data/a", obj{"data": obj{"b": 1}}).Want(200).Is("data.version", 8)
	s.Get(root, "secret/data/a").Want(200).Is("data.metadata.version", 8)
	s.Post(root, "sys/mounts/plain/tune", obj{"options": obj{"version": "2"}}).Want(200)
	s.Post(root, "plain/a", obj{"a": "b"}).Want(404) // the replica still had version 1
}

func TestValueIsBoundToItsPlace(t *testing.T) {
	s := newServer(t)
	s.Post(root, "sys/mounts/other", obj{"type": "kv-v2"}).Want(204)
	s.write("a")
	original := *s.Store.Log[len(s.Store.Log)-1].(*fsm.WriteSecret)
	other, _ := s.Store.Leader.MountTable().Get("other/")
	for path, misplace := range map[string]func(*fsm.WriteSecret){
		"secret/data/b": func(c *fsm.WriteSecret) { c.Path.Name = "b" },
		"other/data/a":  func(c *fsm.WriteSecret) { c.Path.Mount, c.Path.UUID = other.Path, other.UUID },
		"secret/data/a": func(c *fsm.WriteSecret) { c.First, c.Exists = 2, true },
	} {
		c := original
		misplace(&c)
		s.Apply(&c)
		s.Get(root, path).Refused(500, "internal error")
	}
	s.Get(root, "secret/data/a?version=1").Want(200)
}

func TestLogAndAuditHoldNoValue(t *testing.T) {
	t.Parallel()
	a := apitest.NewAuditedServer(t)
	s := mountKV(a.Server)
	a.Enable("f", a.File)
	s.Post(root, "plain/a", obj{"password": "value-one", "pin": 987654321}).Want(204)
	s.Post(root, "secret/data/a", obj{"data": obj{"deep": arr{obj{"password": "value-two"}}}}).Want(200)
	s.patch(root, "secret/data/a", obj{"data": obj{"more": "value-three"}}).Want(200)
	s.Post(root, "secret/metadata/a", obj{"custom_metadata": obj{"note": "value-four"}}).Want(204)
	s.Post(root, "secret/data/a", obj{"data": "value-five"}).Want(400)
	s.Get(root, "plain/a").Want(200)
	s.Get(root, "secret/data/a").Want(200)
	if _, response := a.Last(); !strings.HasPrefix(response["response.data.data.more"].(string), "hmac-sha256:") {
		t.Errorf("the record of a read is %v, want the HMAC of each value", response)
	}
	s.Post(root, "sys/grove/kv/move", obj{"from": "secret/a", "to": "secret/b"}).Want(200)
	if request, _ := a.Last(); request["request.data.from"] != "secret/a" || request["request.data.to"] != "secret/b" {
		t.Errorf("the record of a move is %v, want both paths in clear", request)
	}
	s.WantNotInLog("value-", "987654321")
	if records := fmt.Sprint(a.Lines()); strings.Contains(records, "value-") || strings.Contains(records, "987654321") {
		t.Errorf("the audit records contain a value: %s", records)
	}
}

func TestIdempotencyKeyAddsOneVersion(t *testing.T) {
	s := newServer(t)
	s.Post(root, "secret/metadata/a", obj{"custom_metadata": obj{"owner": "o"}, "delete_version_after": "1h"}).Want(204)
	s.CallTwice("POST", root, "secret/data/a", obj{"data": obj{}}, "write").Want(200).Is("data.custom_metadata.owner", "o")
	for range 2 {
		s.Call("PATCH", root, "secret/data/a", obj{"data": obj{"a": 1}}, "Content-Type", "application/merge-patch+json", "Idempotency-Key", "patch").Want(200).Is("data.version", 2)
	}
	s.CallTwice("POST", root, "sys/grove/kv/move", obj{"from": "secret/a", "to": "secret/b"}, "move").Want(200).Is("data.versions", 2)
}

func TestLimitedTokenPaysOnceForEachRequest(t *testing.T) {
	s := newServer(t)
	id := s.TokenWithPolicy(rule("secret/*", "create", "read", "update", "patch", "list", "delete"), obj{"num_uses": 10})
	s.Post(id, "secret/data/a", obj{"data": obj{}}).Want(200)
	s.Post(id, "secret/data/a", obj{"data": obj{}, "options": obj{"cas": 7}}).Refused(400, "did not match")
	s.patch(id, "secret/data/a", obj{"data": obj{}}).Want(200)
	s.Get(id, "secret/data/a?after_version=1").Want(200)
	s.Get(id, "secret/data/none").Want(404)
	s.Post(id, "sys/grove/kv/delete", obj{"path": "secret/a", "dry_run": true}).Want(200)
	s.Post(id, "sys/grove/kv/delete", obj{"path": "secret/a"}).Want(200)
	s.WantUses(id, 3)
}

func TestWrappedWrite(t *testing.T) {
	s := newServer(t)
	wrapping := s.Wrapped("POST", root, "secret/data/a", obj{"data": obj{}}).Text("wrap_info.token")
	s.Unwrap(root, wrapping).Want(200).Is("data.version", 1)
}

func TestVersionNamesItsWriter(t *testing.T) {
	s := newServer(t)
	id := s.TokenWithPolicy(rule("secret/data/*", "create"), obj{"display_name": "ci"})
	s.Post(id, "secret/data/a", obj{"data": obj{}}).Want(200)
	s.Post(root, "sys/policies/acl/writer", obj{"policy": rule("secret/data/*", "update")}).Want(204)
	s.Post(s.Batch(root, obj{"policies": "writer", "display_name": "job"}), "secret/data/a", obj{"data": obj{}}).Want(200)
	accessor := s.Post(root, "auth/token/lookup", obj{"token": id}).Text("data.accessor")
	s.Get(root, "secret/metadata/a").
		Is("data.versions.1.created_by", obj{"accessor": accessor, "actor": "token-ci"}).
		Is("data.versions.2.created_by", obj{"accessor": "", "actor": "token-job"})
}

func TestBadRequests(t *testing.T) {
	s := newServer(t)
	s.write("a")
	large := strings.Repeat("x", kv.MaxValue/2)
	for _, tc := range []struct {
		path string
		body obj
		want string
	}{
		{"secret/data/a", obj{"data": nil}, "no data provided"},
		{"secret/data/a", obj{"data": obj{"a": large, "b": large}}, "at most 2097152"},
		{"secret/data/a", obj{"data": obj{}, "options": obj{"cas": "x"}}, "whole number"},
		{"secret/data/a", obj{"data": obj{}, "options": obj{"cas": -1}}, "did not match"},
		{"secret/data/a%2F%2Fb", obj{"data": obj{}}, "no empty segment"},
		{"plain/" + strings.Repeat("n", kv.MaxName+1), obj{"a": 1}, "1 to 2048 bytes"},
		{"secret/config", obj{"max_versions": -1}, "between 0"},
		{"secret/metadata/a", obj{"delete_version_after": "2000000h"}, "at most 876000h"},
		{"secret/metadata/a", obj{"max_versions": 1, "metadata_cas": 3}, "does not match"},
		{"secret/destroy/a", obj{"versions": arr{"x"}}, "not a whole number"},
		{"secret/destroy/a", obj{"versions": arr{1}, "dry_run": true}, "no dry run"},
		{"sys/mounts/new", obj{"type": "kv", "options": obj{"version": "3"}}, "versions 1 and 2"},
		{"sys/mounts/secret/tune", obj{"options": obj{"version": "1"}}, "cannot downgrade"},
		{"sys/mounts/secret/tune", obj{"options": obj{"version": ""}}, "cannot downgrade"},
	} {
		s.Post(root, tc.path, tc.body).Refused(400, tc.want)
	}
	s.Post(root, "secret/destroy/a", obj{"versions": arr{0, -1}}).Want(204)
	s.Delete(root, "secret/metadata/").Want(204)
	s.Get(root, "secret/data/a").Want(200).Is("data.metadata.version", 1)
}

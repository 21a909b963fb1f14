package ui

import (
	"net/url"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

// TestUnchangedInputsKeepStoredValues uses values that a browser or trimming would alter.
func TestUnchangedInputsKeepStoredValues(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	u := s.signIn(s.Root)
	certFile, _ := cmdtest.WriteCert(t, t.TempDir(), 1)
	entity := s.api("POST", "identity/entity", obj{"name": " bob "}).Text("data", "id")
	s.api("POST", "secret/data/db", obj{"data": obj{"a": "b"}})
	schedule := func(retain int) obj {
		return obj{
			"interval": "1000h", "retain": retain, "storage_type": "aws-s3", "path_prefix": "nightly ",
			"aws_s3_bucket":   "bucket",
			"aws_s3_endpoint": "https://127.0.0.1:1", "aws_s3_ca_cert": cmdtest.ReadFile(t, certFile),
			"aws_access_key_id": "id", "aws_secret_access_key": "key",
		}
	}
	for _, tc := range []struct {
		page, path string
		// Another operator writes meanwhile while the form is open.
		shown, meanwhile obj
	}{
		{
			"/ui/entities/" + entity + "/edit", "identity/entity/id/" + entity,
			obj{"policies": "admin"}, obj{"policies": "web"},
		},
		{
			"/ui/quotas/rate-limit/edit?name=q", "sys/quotas/rate-limit/q",
			obj{"path": "secret/data/a ", "rate": 5, "group_by": "meta_then_ip", "meta_key": " k"}, obj{"rate": 2.5},
		},
		{
			"/ui/quotas/config", "sys/quotas/config",
			obj{"rate_limit_exempt_paths": "a,b"}, obj{"enable_rate_limit_audit_logging": true},
		},
		{"/ui/backups/edit?name=b", "sys/storage/raft/snapshot-auto/config/b", schedule(3), schedule(4)},
		{
			"/ui/secrets/settings?path=secret/db", "secret/metadata/db",
			obj{"cas_required": true, "custom_metadata": obj{"a": "b"}}, obj{"max_versions": 20},
		},
	} {
		read := func() string {
			data := s.api("GET", tc.path, nil).Body["data"].(obj)
			delete(data, "last_update_time")
			return jsLiteral(data)
		}
		s.api("POST", tc.path, tc.shown)
		_, values := u.get(tc.page).want(200).form()
		for _, texts := range values {
			texts[0] = strings.ReplaceAll(texts[0], "\n", "\r\n") // as a browser does
		}
		s.api("POST", tc.path, tc.meanwhile)
		want := read()
		u.post(tc.page, values).want(200)
		if got := read(); got != want {
			t.Errorf("%s:\n got %s\nwant %s", tc.page, got, want)
		}
	}

	// A write replaces a schedule, so the form must repeat the other values exactly.
	const path = "sys/storage/raft/snapshot-auto/config/b"
	want := strings.Replace(s.stored(path), `"retain":4`, `"retain":9`, 1)
	u.submit(u.get("/ui/backups/edit?name=b"), entries{"retain": "9"}).want(200, "Saved the schedule")
	if got := s.stored(path); got != want {
		t.Errorf("after one change:\n got %s\nwant %s", got, want)
	}
}

func TestTypedNameSelectsItsExactObject(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	u := s.signIn(s.Root)
	group := s.api("POST", "identity/group", obj{"name": "admins"}).Text("data", "id")
	for _, name := range []string{"bob", "bob "} {
		s.api("POST", "secret/data/"+url.PathEscape(name), obj{"data": obj{"a": "b"}})
		s.api("POST", "identity/entity", obj{"name": name})
	}
	for typed, name := range map[string]string{"bob ": "bob ", "bob  ": "bob"} {
		s.api("POST", "identity/group/id/"+group, obj{"member_entity_ids": []string{}})
		u.post("/ui/groups/"+group, url.Values{"action": {"add-entity"}, "entity": {typed}}).want(200)
		if got := s.stored("identity/entity/name/" + url.PathEscape(name)); !strings.Contains(got, group) {
			t.Errorf("%q: got %s, want a member of %s", typed, got, group)
		}
		opened, _ := url.Parse(u.post("/ui/secrets", url.Values{"path": {"secret/" + typed}}).want(200).Path)
		if got := opened.Query().Get("path"); got != "secret/"+name {
			t.Errorf("%q opens %q, want %q", typed, got, "secret/"+name)
		}
	}
}

func TestFlashShowsTheAdviceOfAChange(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	form := url.Values{"name": {"ops"}, "type": {"internal"}, "policies": {"typo"}}
	s.signIn(s.Root).post("/ui/groups/new", form).want(200, "Saved ops", `Policy "typo" does not exist`)
}
